/* Commands with --standby on one volume (volume/README.md).

   A command looks at the beat and the head, claims the beat by compare-and-put,
   and opens the volume if the head still has the owner that it saw. It may claim
   at any time, which covers every wrong suspicion, and may die between any two
   steps. One writer without --standby may open the volume at any time.

   That writer is never fenced. And the standbys never take one of their own for
   such a writer, which would leave the volume without a writer for ever.

   OPENS_ANY opens whatever the head has by then. NO_TAG knows the owners of
   standbys only from the beat. */
#define COMMANDS 3
#define PLAIN 255

byte head_owner; /* 0: nobody has opened the volume */
byte beat_owner, beat_replaces, beat_version;

#ifdef NO_TAG
#define IS_STANDBY(owner) false
#else
#define IS_STANDBY(owner) (owner != PLAIN)
#endif
#define IS_FOREIGN(head, owner, replaces) \
  (head != 0 && !IS_STANDBY(head) && head != owner && head != replaces)

proctype Command(byte me) {
  byte owner, replaces, version, head;
  d_step { owner = beat_owner; replaces = beat_replaces; version = beat_version }
  head = head_owner;
  if
  :: IS_FOREIGN(head, owner, replaces) -> goto done
  :: else
  fi;
  atomic {
    if
    :: version != beat_version -> goto done
    :: else -> beat_owner = me; beat_replaces = head; beat_version++
    fi
  }
  atomic {
#ifndef OPENS_ANY
    if
    :: head_owner != head -> goto done
    :: else
    fi;
#endif
    assert(head_owner != PLAIN);
    head_owner = me
  }
done:
  assert(head_owner == PLAIN ||
         !IS_FOREIGN(head_owner, beat_owner, beat_replaces))
}

init {
  byte i;
  atomic { for (i : 1 .. COMMANDS) { run Command(i) } }
  if
  :: head_owner = PLAIN
  :: skip
  fi
}
