/* The primary may end a session at any time, also while its client waits for an
   answer (protocol.md, section 9; replica/README.md, section 10).

   The client sends one write. If the primary does not know the session, the
   client sends the write in a new session, unless an earlier attempt may have
   taken effect. A cut may undo the write and the end of its session. The write
   takes effect at most once.

   DOUBT_IGNORED breaks the client's rule. ENDED_IS_UNKNOWN breaks the rule that
   a reply leaves the client in doubt if its session has ended while it waited. */
#define SESSIONS 3

byte session, effects;
bit sent, in_doubt, done;               /* the client */
bit waiting;                            /* the primary has a reply for it */
bit ended[SESSIONS], outcome[SESSIONS]; /* the session table */
bit write_open, end_open;               /* records that a cut may undo */

inline HearUnknownSession() {
  sent = 0;
  if
#ifndef DOUBT_IGNORED
  :: in_doubt -> done = 1
#else
  :: false
#endif
  :: else ->
     if
     :: session + 1 < SESSIONS && !write_open && !end_open -> session++
     :: true -> done = 1
     fi
  fi
}

active proctype World() {
  do
  :: atomic { !sent && !done -> sent = 1 }
  :: atomic {
       sent && !waiting ->
       if
       :: ended[session] -> HearUnknownSession()
       :: !ended[session] && outcome[session] -> waiting = 1
       :: else -> effects++; outcome[session] = 1; write_open = 1; waiting = 1
       fi;
       assert(effects <= 1)
     }
  :: atomic { !ended[session] -> ended[session] = 1; end_open = 1 }
  :: atomic { write_open = 0 }                  /* commits */
  :: atomic { !write_open -> end_open = 0 }
  :: atomic {
       waiting && !write_open -> waiting = 0;
       if
       :: true -> sent = 0; done = 1
       :: ended[session] && !end_open ->        /* the answer is gone */
#ifdef ENDED_IS_UNKNOWN
          HearUnknownSession()
#else
          sent = 0; in_doubt = 1
#endif
       fi
     }
  :: atomic {                                   /* a connection or an epoch ends */
       in_doubt = in_doubt || sent; sent = 0; waiting = 0;
       if
       :: write_open -> effects--; outcome[session] = 0; write_open = 0;
          ended[session] = 0; end_open = 0
       :: end_open -> ended[session] = 0; end_open = 0
       :: true
       fi
     }
  od
}
