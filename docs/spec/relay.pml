/* Relayed records (protocol.md, section 5).

   Backup 0 is the mirror, 1 and 2 are chain backups. The primary opens and
   closes a relayed range at any time. Its deliveries, the chain and the
   backups' turns interleave freely.

   A committed record is durable at every backup, and a read there finds it. So
   every survivor of a change has announced it, and no cut removes it. No record
   is announced before it has landed or is written twice, and all commit in the
   end. Each mistake breaks one rule:
     NOT_AWAITED    relayed records commit once the mirror has them
     NOT_PERSISTED  a chain backup acknowledges them from memory
     PASSES_GAP     it takes them before the deliveries that precede them
     ENDS_EARLY     the range is forgotten before it has committed */

#ifndef RECORDS
#define RECORDS 3
#endif
#define RANGES 2
#define NONE 9
#define MIN(a, b) ((a) < (b) -> (a) : (b))
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define IN(i, set) (((set) >> (i)) & 1)

/* The primary. */
byte ordered, committed, ranges, begin = NONE, end = NONE;
byte posted[3], acked[3];
byte on_the_way[3];       /* set of records */
byte cell_from[RECORDS];  /* in the mirror's cell after each record */
/* Each backup. */
byte written[3], landed[3], durable[3]; /* sets of records */
byte delivered[3], announced[3], forwarded[3];
byte known_begin[3], known_end[3];      /* the relayed range */
byte chain_from[3], chain_upto[3];      /* its chain cell */

#define SENT MIN(ordered, end)
#define IS_RELAYED(b, i) (known_begin[b] <= (i) && (i) < known_end[b])
#ifdef NOT_AWAITED
#define ACKNOWLEDGED(b) SENT
#else
#define ACKNOWLEDGED(b) MIN(announced[b], SENT)
#endif
#ifdef PASSES_GAP
#define HAS_ALL_BEFORE(b) true
#else
#define HAS_ALL_BEFORE(b) (delivered[b] >= chain_from[b])
#endif
#ifdef ENDS_EARLY
#define MAY_END true
#else
#define MAY_END (committed >= end)
#endif
#ifdef NOT_PERSISTED
#define PERSISTS 0
#else
#define PERSISTS 1
#endif

inline Write(b, i) {
  assert(!IN(i, written[b]));
  written[b] = written[b] | 1 << i
}

inline Backup(b) {
  if
  :: d_step {  /* the primary posts a delivery */
       posted[b] < (b == 0 -> SENT : MIN(ordered, begin)) ->
       Write(b, posted[b]);
       on_the_way[b] = on_the_way[b] | 1 << posted[b];
       if :: b == 0 -> cell_from[posted[b]] = begin :: else fi;
       posted[b]++
     }
  :: d_step {  /* it lands with its cell, is flushed, and completes */
       on_the_way[b] != 0 ->
       do :: !IN(i, on_the_way[b]) -> i++ :: else -> break od;
       on_the_way[b] = on_the_way[b] ^ 1 << i;
       landed[b] = landed[b] | 1 << i;
       durable[b] = durable[b] | 1 << i;
       delivered[b] = MAX(delivered[b], i + 1);
       acked[b] = MAX(acked[b], i + 1);
       if
       :: b == 0 && cell_from[i] != NONE ->
          known_begin[b] = cell_from[i]; known_end[b] = i + 1
       :: else
       fi;
       i = 0
     }
  :: d_step {
       chain_upto[b] > delivered[b] && HAS_ALL_BEFORE(b) ->
       delivered[b] = chain_upto[b];
       known_begin[b] = chain_from[b]; known_end[b] = chain_upto[b]
     }
  :: d_step {
       announced[b] < delivered[b] ->
       assert(IN(announced[b], landed[b]));
       if
       :: IS_RELAYED(b, announced[b]) && PERSISTS ->
          durable[b] = durable[b] | 1 << announced[b]
       :: else
       fi;
       announced[b]++
     }
  :: d_step {
       b < 2 && forwarded[b] < announced[b] ->
       if
       :: IS_RELAYED(b, forwarded[b]) ->
          Write((b + 1) % 3, forwarded[b]);
          landed[(b + 1) % 3] = landed[(b + 1) % 3] | 1 << forwarded[b];
          chain_from[(b + 1) % 3] = known_begin[b];
          chain_upto[(b + 1) % 3] = forwarded[b] + 1
       :: else
       fi;
       forwarded[b]++
     }
  :: d_step {  /* the primary reads its progress */
       b > 0 && acked[b] >= begin && ACKNOWLEDGED(b) > posted[b] ->
       posted[b] = ACKNOWLEDGED(b); acked[b] = posted[b]
     }
  fi
}

active proctype World() {
  byte i;
  do
  :: d_step { ordered < RECORDS -> ordered++ }
  :: d_step { begin == NONE && ranges < RANGES -> ranges++; begin = ordered }
  :: d_step { begin != NONE && end == NONE -> end = ordered }
  :: d_step { end != NONE && MAY_END -> begin = NONE; end = NONE }
  :: Backup(0)
  :: Backup(1)
  :: Backup(2)
  :: d_step {
       committed < MIN(acked[0], MIN(acked[1], acked[2])) ->
       assert(IN(committed, durable[0] & durable[1] & durable[2]));
       assert(committed < MIN(delivered[0], MIN(delivered[1], delivered[2])));
       committed++
     }
  :: timeout -> break
  od;
  assert(committed == RECORDS)
}
