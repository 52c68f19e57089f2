/* The holder of a lock is copied by a memory snapshot (protocol.md, section 9).

   Each copy renews the lock. A renewal may have an unknown outcome, and land at
   any later time. Only one copy ever gets a renewal acknowledged, and a holder
   without a copy never loses its lock.

   VALUE_STAYS breaks the rule that a renewal writes a new value. DOUBT_IGNORED
   breaks the rule that a holder tries the value of an unknown renewal, too. */
#define RENEWALS 3

byte key = 1;
byte late_from[2], late_to[2];  /* a renewal that may still land */
bit has_sent[2], has_renewed[2];

active [2] proctype Holder() {
  byte value = 1, next, drawn;
  bit is_unsure;
end:
  do
  :: atomic {
       drawn < RENEWALS || next != 0 ->
       has_sent[_pid] = 1;
       is_unsure = (next != 0);
       if
       :: !is_unsure ->
          drawn++;
#ifdef VALUE_STAYS
          next = value
#else
          next = 10 * (_pid + 1) + drawn
#endif
       :: else
       fi;
       if
       :: late_from[_pid] = value; late_to[_pid] = next
       :: key == value ->
          key = next; value = next; next = 0; has_renewed[_pid] = 1;
          assert(!has_renewed[1 - _pid])
       :: key != value ->
          if
#ifndef DOUBT_IGNORED
          :: is_unsure -> value = next; next = 0
#else
          :: false
#endif
          :: else -> assert(has_sent[1 - _pid]); break
          fi
       fi
     }
  od
}

active proctype Network() {
end:
  do
  :: atomic { key == late_from[0] -> key = late_to[0] }
  :: atomic { key == late_from[1] -> key = late_to[1] }
  od
}
