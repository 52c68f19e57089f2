/* A learner copies from backups (replica/README.md, "Learners").

   The log has puts of two keys. Two backups announce and apply it at their own
   pace. The learner gets the newest record of each key below a limit from an
   index, and the run from there on, each piece from either backup. One cut may
   replace records that are not committed.

   In the end the learner has the newest record of each key. Each mistake breaks
   one rule:
     UNAPPLIED    a backup hands over keys before it has applied all below the limit
     UNCOMMITTED  the learner copies all that a backup has */

#define RECORDS 3

byte key[RECORDS], epoch[RECORDS];  /* of each record; epoch 0: there is none */
byte ordered, committed, current = 1;
byte announced[2], applied[2];
/* The learner. Positions count from 1, so that 0 is "absent". */
bit copies;
byte below, settled_keys, copied;
byte has[2], has_epoch[2];
byte newest, i;

#ifdef UNAPPLIED
#define MAY_HAND_OVER(b) true
#else
#define MAY_HAND_OVER(b) (applied[b] >= below)
#endif
#ifdef UNCOMMITTED
#define END_AT(b) announced[b]
#else
#define END_AT(b) (announced[b] < committed -> announced[b] : committed)
#endif

inline Newest(k, upto) {
  newest = 0;
  for (i : 1 .. upto) { if :: key[i - 1] == k -> newest = i :: else fi }
}

inline Take(k, position) {
  if
  :: position > has[k] -> has[k] = position; has_epoch[k] = epoch[position - 1]
  :: else
  fi
}

inline Source(b) {
  if
  :: d_step { announced[b] < ordered -> announced[b]++ }
  :: d_step { applied[b] < committed -> applied[b]++ }
  :: d_step {  /* a newer record comes with the run */
       copies && settled_keys < 2 && MAY_HAND_OVER(b) ->
       Newest(settled_keys, applied[b]);
       if :: newest <= below -> Take(settled_keys, newest) :: else fi;
       settled_keys++; newest = 0; i = 0
     }
  :: d_step { copies && copied < END_AT(b) -> copied++; Take(key[copied - 1], copied) }
  fi
}

active proctype World() {
  do
  :: atomic {
       ordered < RECORDS ->
       if :: key[ordered] = 0 :: key[ordered] = 1 fi;
       epoch[ordered] = current; ordered++
     }
  :: d_step { committed < announced[0] && committed < announced[1] -> committed++ }
  :: d_step {
       current == 1 -> current = 2;
       ordered = committed; announced[0] = committed; announced[1] = committed
     }
  :: d_step { !copies && below < committed -> below++ }  /* the rest is history */
  :: d_step { !copies -> copies = 1; copied = below }
  :: Source(0)
  :: Source(1)
  :: timeout -> break
  od;
  atomic {
    Newest(0, RECORDS);
    assert(has[0] == newest && (newest == 0 || has_epoch[0] == epoch[newest - 1]));
    Newest(1, RECORDS);
    assert(has[1] == newest && (newest == 0 || has_epoch[1] == epoch[newest - 1]))
  }
}
