/* Holds (node/README.md, "Elements"): the primary keeps a key's edits waiting for
   a conditional writer that has lost. An edit is any write of one key that
   cannot lose, such as a put or an increment.

   An editor sends SENDS requests, and replaces its connection once. Any request
   may be the retry of an earlier one, and may get the reply "no effect", which
   leaves no record. So no request may be decided after a later one: it could
   take effect although its client has heard otherwise (retry.pml).

   A writer reads the key's version and writes on that condition, up to TRIES
   times. It may also repeat an old version, or never return. Timers end at any
   time, which covers the short hold of a first try and one that a retry has
   prolonged. Commits take no time. At any time, a reader's batch has a condition
   on the key, which holds or fails, and writes only other keys. A reader that
   starves counts as a writer whose success leaves the key as it is. Checked
   besides the order:
   - only the loss of a writer makes edits wait;
   - a writer that reads and writes within one hold wins;
   - a hold that ends by time is followed by a time without one;
   - no edit waits without a timer that will release it.

   With BATCH, the editor instead repeats one batch, which also writes a second
   key. Holds of that key begin and end at any time. A released batch waits
   again if its key has a new hold, but it never moves to another key's hold:
   two busy keys could pass it back and forth for ever.

   Every other #ifdef is a rule broken on purpose. */
#define SENDS 4
#define TRIES 4

/* Edits that have no LSN yet, by the order in which they were sent. */
chan held = [SENDS] of { byte };
chan released = [SENDS] of { byte };

mtype = { NONE, HOLDS, PAUSES };
mtype hold = NONE;
byte version, seen, sent, decided, tries, edit;
bit has_reconnected, has_new_epoch;
bit is_losers; /* the editor's connection is that of the hold's loser */
#ifdef BATCH
chan held_at_other = [SENDS] of { byte };
bit other_holds;
bit is_others_loser; /* the editor's connection is a loser at some other key */
bit is_at_other;     /* the waiting copies came from the second key's hold */
#endif
bit is_protected, owes_pause, writer_has_lost; /* only for the checks */

inline decide(number) {
  assert(number > decided);
  decided = number;
  if
  :: version++
  :: skip /* no effect */
  fi
}

inline release() {
  do
  :: held ? edit -> released ! edit
  :: empty(held) -> edit = 0; break
  od
}

inline drop_all() {
  do
  :: held ? _
  :: released ? _
  :: empty(held) && empty(released) -> break
  od
#ifdef BATCH
  do
  :: held_at_other ? _
  :: empty(held_at_other) -> break
  od
#endif
}

#ifdef BATCH
inline arrive() {
  sent++;
  if
#ifndef RETRY_PASSES_BATCH
  :: len(held) > 0 -> held ! sent
  :: len(held_at_other) > 0 -> held_at_other ! sent
  :: len(released) > 0 -> released ! sent
#endif
  :: else ->
    if
    :: hold == HOLDS && !is_losers && !is_others_loser ->
      held ! sent; is_at_other = 0
    :: other_holds && !(hold == HOLDS && is_losers) && !is_others_loser ->
      held_at_other ! sent; is_at_other = 1
    /* Two losers must not wait for each other, so this one may be spoiled. */
    :: else -> decide(sent); is_protected = 0
    fi
  fi
}

#ifdef WAITS_AGAIN_BEFORE_RETRY
#define may_wait_again true
#else
#define may_wait_again (len(released) == 0)
#endif

inline pass_on() {
  if
  :: may_wait_again && !is_at_other && hold == HOLDS && !is_losers ->
    held ! edit
  :: may_wait_again && is_at_other && other_holds -> held_at_other ! edit
  :: else -> decide(edit); is_protected = 0
  fi
}
#else
inline pass_on() { decide(edit) }

inline arrive() {
  sent++;
  if
#ifndef NEVER_HELD
  :: hold == HOLDS && !is_losers -> held ! sent
#endif
  :: else ->
    if
#ifndef PASSES_RELEASED
    :: len(released) > 0 -> released ! sent
#endif
    :: else -> decide(sent)
    fi
  fi
}
#endif

inline choose_loser() {
  if
  :: is_losers = 0
  :: is_losers = 1
  fi
}

inline lose() {
  assert(!is_protected);
  writer_has_lost = 1;
  if
  :: hold == NONE -> assert(!owes_pause); hold = HOLDS; choose_loser()
#ifdef LOSER_REPLACED
  :: hold == HOLDS -> choose_loser()
#endif
  :: else
  fi
}

inline win() {
  if
  :: version++
  :: skip /* a starving reader */
  fi;
#ifndef WIN_FORGETS_EDITS
  release();
#endif
  hold = NONE; is_protected = 0; owes_pause = 0; writer_has_lost = 0
}

inline reader_loses() {
#ifdef READER_BEGINS_HOLD
  if
  :: hold == NONE -> hold = HOLDS; choose_loser()
  :: else
  fi;
#endif
  assert(hold != HOLDS || writer_has_lost)
}

inline reader_wins() {
#ifdef READER_ENDS_HOLD
  release(); hold = NONE; owes_pause = 0;
#endif
  assert(hold == HOLDS || !is_protected)
}

active proctype primary() {
  do
  :: atomic { sent < SENDS -> arrive() }
  :: atomic { released ? edit -> pass_on(); edit = 0 }
#ifdef BATCH
  :: atomic { is_others_loser = !is_others_loser }
  :: atomic { !other_holds -> other_holds = 1 }
  :: atomic {
      other_holds -> other_holds = 0;
      do
      :: held_at_other ? edit -> released ! edit
      :: empty(held_at_other) -> edit = 0; break
      od
    }
  :: atomic { len(held_at_other) > 0 && !other_holds -> assert(false) }
#endif
  /* Released edits are decided in the next turn, before a loser can read. A
     gateway sends no edit of a key while it has a draft of it. */
  :: atomic {
      seen = version;
      is_protected = (hold == HOLDS && !is_losers && len(released) == 0)
    }
  :: atomic {
      tries < TRIES -> tries++;
      if
      :: seen == version -> win()
      :: else -> lose()
      fi
    }
  :: atomic { reader_loses() }
  :: atomic { reader_wins() }
  :: atomic {
      hold == HOLDS -> release(); is_protected = 0; owes_pause = 1;
#ifdef NO_PAUSE
      hold = NONE
#else
      hold = PAUSES
#endif
    }
  :: atomic { hold == PAUSES -> hold = NONE; owes_pause = 0 }
  /* The gate after the holds keeps only the order within a connection, so the
     new one's first request may be decided at once. */
  :: atomic {
      !has_reconnected -> has_reconnected = 1; is_losers = 0; decided = sent;
#ifndef OUTLIVES_CONNECTION
      drop_all()
#endif
    }
  :: atomic {
      !has_new_epoch -> has_new_epoch = 1;
#ifndef OUTLIVES_EPOCH
      drop_all();
#endif
      hold = NONE; is_protected = 0; owes_pause = 0
    }
  :: atomic { len(held) > 0 && hold != HOLDS -> assert(false) }
  od
}
