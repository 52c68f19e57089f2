/* Two copies of a client resume from one memory snapshot (protocol.md, section 9).

   Both have session 0 open, and each sends two writes, one after the other. A
   request may be lost, as on the dead connection of a snapshot, and so may its
   reply. A client may give a write up. The primary may end a session, a cut may
   undo the last record, and the next primary may know the sessions only from
   notes. A copy may have been in the middle of opening session 0.

   Each write takes effect at most once, an acknowledged one exactly once, and
   only an attempt without a reply leaves a client in doubt. The model assumes
   that random bits which are drawn after the snapshot differ.

   STAMP_IGNORED breaks the rule that a retry needs the stamp of the outcome.
   FIRST_ATTEMPTS_MARKED has only a mark on first attempts instead of stamps.
   NOTES_FORGET_OLDEST breaks the rule that notes say which numbers are forgotten.
   OPEN_REPEATED breaks the rule that each attempt opens another session. */
#define SESSIONS 3  /* that of the snapshot, and one for each copy */
#define write (me * 2 + done)
#define At(s, n) outcome[(s) * 2 + (n)]

byte outcome[6];                 /* the stamp: 1 + the write's index; 0: none */
byte oldest[SESSIONS];
bit is_open[SESSIONS];
byte effects[4];
bit has_tail;                    /* a record that a cut may undo */
byte tail_at, tail_oldest;

inline Finish() { done++; number++; in_doubt = 0 }
inline Commit() { has_tail = 0; tail_at = 0; tail_oldest = 0 }
inline Order() {
  has_tail = 1; tail_at = session * 2 + number; tail_oldest = oldest[session];
  At(session, number) = write + 1;
  oldest[session] = number;      /* it waits for no earlier write */
  effects[write]++;
  assert(effects[write] == 1)
}

#define IsRefused (!is_open[session] || number < oldest[session])
#if defined(STAMP_IGNORED)
#define IsRetry (At(session, number) != 0)
#elif defined(FIRST_ATTEMPTS_MARKED)
#define IsRetry (At(session, number) != 0 && in_doubt)
#else
#define IsRetry (At(session, number) == write + 1)
#endif

proctype Copy(byte me) {
  byte session, number, done;
  bit in_doubt;
#ifdef OPEN_REPEATED
  if
  :: atomic {
       !is_open[0] -> is_open[0] = 1; At(0, 0) = 0; At(0, 1) = 0; oldest[0] = 0;
       Commit()
     }
  :: true
  fi;
#endif
end:
  do
  :: atomic { done < 2 -> in_doubt = 1 }  /* the request is lost */
  :: atomic { done < 2 -> Finish() }      /* it is given up, or has no effect */
  :: atomic {
       done < 2 ->
       if
       :: !IsRefused && IsRetry ->
          Commit(); assert(effects[write] == 1); Finish()
       :: !IsRefused && At(session, number) == 0 ->
          Order();
          if
          :: Commit(); Finish()
          :: in_doubt = 1                 /* the reply is lost */
          fi
       :: else ->
          if
          :: in_doubt || session != 0 -> Finish()
          :: else -> assert(effects[write] == 0)
          fi;
          if
          :: session == 0 -> session = me + 1; is_open[session] = 1; number = 0
          :: else
          fi
       fi
     }
  od
}

init {
  byte s;
  atomic { is_open[0] = 1; run Copy(0); run Copy(1) }
  do
  :: atomic { Commit() }
  :: atomic { Commit(); is_open[0] = 0 }
  :: atomic {
       has_tail -> effects[outcome[tail_at] - 1]--; outcome[tail_at] = 0;
       if
       :: oldest[tail_at / 2] = tail_oldest  /* this replica never had the record */
       :: true
       fi;
       Commit()
     }
  :: atomic {                                /* a replica reads its notes */
       for (s : 0 .. SESSIONS - 1) {
         if
         :: oldest[s] == 1 && !has_tail ->
            At(s, 0) = 0;
#ifdef NOTES_FORGET_OLDEST
            oldest[s] = 0
#endif
         :: else
         fi
       }
       s = 0
     }
  od
}
