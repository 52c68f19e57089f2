/* Holds (requests.md, "Elements"): the primary keeps a key's edits waiting for
   a conditional writer that has lost.

   An editor sends SENDS requests, and replaces its connection once. Any request
   may be the retry of an earlier one, and may get the reply "no effect", which
   leaves no record. So no request may be decided after a later one: it could
   take effect although its client has heard otherwise (retry.pml).

   A writer reads the key's version and writes on that condition, up to TRIES
   times. It may also repeat an old version, or never return. Timers end at any
   time, which covers the short hold of a first try and one that a retry has
   prolonged. Commits take no time. Checked besides the order:
   - a writer that reads and writes within one hold wins;
   - a hold that ends by time is followed by a time without one;
   - no edit waits without a timer that will release it.

   Every #ifdef is a rule broken on purpose. */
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
bit is_protected, owes_pause; /* only for the checks */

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
}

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

inline choose_loser() {
  if
  :: is_losers = 0
  :: is_losers = 1
  fi
}

inline lose() {
  assert(!is_protected);
  if
  :: hold == NONE -> assert(!owes_pause); hold = HOLDS; choose_loser()
#ifdef LOSER_REPLACED
  :: hold == HOLDS -> choose_loser()
#endif
  :: else
  fi
}

inline win() {
  version++;
#ifndef WIN_FORGETS_EDITS
  release();
#endif
  hold = NONE; is_protected = 0; owes_pause = 0
}

active proctype primary() {
  do
  :: atomic { sent < SENDS -> arrive() }
  :: atomic { released ? edit -> decide(edit); edit = 0 }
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
