/* Confirmed reads (protocol.md, section 6).

   One of N members serves reads. Any clocks may stop, so the model has no time, and a
   later epoch waits for no lease. Each read takes a ticket when it arrives, and each READ
   of an epoch cell carries the newest ticket at the time when it is posted. With LANES,
   several READs are in flight to one member, and they return in any order.

   A read must not be served if the later epoch had a write before the read arrived.

   An ordinary change needs Q survivors, which have ended the epoch. These need fewer:

   SPARE_SERVER  a survivor refills a server that is no member
   EMPTY_POOLS   a survivor refills a member that is back with an empty pool. The process
                 that had the old pool may be in a paused VM, and its cell is unchanged
   LOWERED       the operator lowers `min_replicas`, and absent members do not hear of it
   RECOVER       the operator recovers a lost store from the pools that are there

   QUORUM          needs the cells of only N - Q other members. That is safe for ordinary
                   changes. With any of the four above, the reader's server and the members
                   that it asks can be paused and excluded together.
   ROUND_UNDER_WAY lets a READ count for reads that arrived while it was in flight. */
#ifndef N
#define N 3
#endif
#ifndef Q
#define Q 2
#endif
#ifndef READS
#define READS 2
#endif
#ifndef LANES
#define LANES 1
#endif
#ifdef ALL_CHANGES
#define SPARE_SERVER
#define EMPTY_POOLS
#define LOWERED
#define RECOVER
#endif
#ifdef QUORUM
#define CELLS (N - Q)
#else
#define CELLS (N - 1)
#endif

#define PEERS (N - 1)
#define SELF PEERS

bool ended[N], has_new_pool[PEERS], spare_is_refilled, overwritten;
byte survivors, refilled, needed = Q;
bool is_late[READS + 1]; /* by ticket */
byte tickets, served, confirmed[PEERS];

#define PEER (_pid % PEERS)

active [PEERS * LANES] proctype ReadCell() {
  byte ticket;
end:
  do
  :: atomic { confirmed[PEER] < tickets -> ticket = tickets };
     if
     :: !ended[PEER]
     :: else -> break
     fi;
     d_step {
#ifdef ROUND_UNDER_WAY
       ticket = tickets;
#endif
       confirmed[PEER] = (ticket > confirmed[PEER] -> ticket : confirmed[PEER]);
       ticket = 0
     }
  od
}

active proctype World() {
  byte m, cells;
end:
  do
  :: atomic {
       !overwritten ->
       select (m : 0 .. SELF);
       if
       :: !ended[m] && (m == SELF || !has_new_pool[m]) -> ended[m] = true; survivors++
#ifdef EMPTY_POOLS
       :: m != SELF && !ended[m] && !has_new_pool[m] && survivors > 0 ->
          has_new_pool[m] = true; refilled++
#endif
       :: else
       fi;
       m = 0
     }
#ifdef SPARE_SERVER
  :: atomic { survivors > 0 && !spare_is_refilled -> spare_is_refilled = true; refilled++ }
#endif
#ifdef LOWERED
  :: atomic { needed > 1 -> needed-- }
#endif
#ifdef RECOVER
  :: atomic { needed > 1 -> needed = 1 }
#endif
  :: atomic { !overwritten && survivors > 0 && survivors + refilled >= needed -> overwritten = true }
  :: atomic { tickets < READS -> tickets++; is_late[tickets] = overwritten }
  :: atomic {
       !ended[SELF] && served < tickets ->
       for (m : 0 .. PEERS - 1) { cells = cells + (confirmed[m] > served) }
       if
       :: cells >= CELLS -> served++; assert(!is_late[served])
       :: else
       fi;
       m = 0; cells = 0
     }
  od
}
