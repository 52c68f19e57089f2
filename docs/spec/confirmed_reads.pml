/* `--reads confirmed` (protocol.md, section 6).

   A member of three serves reads. Its clock may stop, so the model has no time, and a
   later epoch waits for no lease. That epoch may begin as soon as one other member has
   ended this one, as in a refill. Each read takes a ticket when it arrives, and each READ
   of an epoch cell carries the newest ticket at the time when it is posted.

   A read must not be served if the later epoch had a write before the read arrived.

   ROUND_UNDER_WAY lets a READ count for reads that arrived while it was in flight.
   ONE_CELL        needs the cell of only one other member. */
#define READS 3

bool ended[2], overwritten;
bool is_late[READS + 1]; /* by ticket */
byte tickets, served, confirmed[2];

active [2] proctype ReadCell() {
  byte ticket;
  bool confirms;
end:
  do
  :: atomic { confirmed[_pid] < tickets -> ticket = tickets };
     confirms = !ended[_pid];
#ifdef ROUND_UNDER_WAY
     ticket = tickets;
#endif
     if
     :: confirms -> confirmed[_pid] = ticket
     :: else -> break
     fi
  od
}

#ifdef ONE_CELL
#define MAY_SERVE (confirmed[0] > served || confirmed[1] > served)
#else
#define MAY_SERVE (confirmed[0] > served && confirmed[1] > served)
#endif

active proctype World() {
end:
  do
  :: atomic { !ended[0] -> ended[0] = true }
  :: atomic { !ended[1] -> ended[1] = true }
  :: atomic { !overwritten && (ended[0] || ended[1]) -> overwritten = true }
  :: atomic { tickets < READS -> tickets++; is_late[tickets] = overwritten }
  :: atomic { MAY_SERVE -> served++; assert(!is_late[served]) }
  od
}
