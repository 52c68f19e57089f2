/* The chain sends values that its successor has already (protocol.md, section 5).

   A new epoch begins at a backup that has any of RECORDS values, but not the
   first. The primary delivers each record again, by value or by metadata. The
   predecessor WRITEs those that go by metadata, in order, and each is followed by
   a cell. The cleaner may use the room of all records that the backup has
   reported and the primary has delivered. No WRITE may land there. In the end,
   the backup must report all records.

   With PIECES, the last two records are of the new epoch. The predecessor may
   write a part of them ahead, unchecked and without a cell or a completion. No
   piece may replace a good value, or land once the predecessor has stopped.

   OLD_IN_PIECES cuts a record of an earlier epoch.
   PIECE_HAS_CELL lets a cell cover a piece.
   PIECE_NOT_DRAINED stops without a READ after the last piece.
   RESENT_COUNTED reports a value although the chain still sends it.
   UNANNOUNCED_COUNTED reports a value before the backup knows how it comes. */
#define RECORDS 4
#define MIN(a, b) ((a) < (b) -> (a) : (b))

bit has[RECORDS], by_chain[RECORDS];
byte delivered, announced; /* records below, in this epoch */
byte landed;               /* the chain has passed the records below */
byte written, cell;        /* behind its last WRITE; what the backup read of that */
byte resent_end;           /* behind the last announced record by metadata */
byte durable, reported;
byte piece;   /* 1 + the record of which a part is in flight; 0: none */
bit unchecked[RECORDS], stopped;

#ifdef PIECES
#define OLD 2
#else
#define OLD RECORDS
#endif
#ifdef OLD_IN_PIECES
#define FIRST_CUT 0
#else
#define FIRST_CUT OLD
#endif

#define REUSED MIN(reported, delivered)
#ifdef UNANNOUNCED_COUNTED
#define KNOWN durable
#else
#define KNOWN MIN(durable, announced)
#endif
#ifdef RESENT_COUNTED
#define PROGRESS KNOWN
#else
#define PROGRESS (cell < resent_end -> MIN(KNOWN, cell) : KNOWN)
#endif

active proctype World() {
  byte i;
  atomic {
    for (i : 0 .. RECORDS - 1) {
      if :: i > 0 && i < OLD -> has[i] = 1 :: skip fi;
      if :: by_chain[i] = 1 :: skip fi
    }
  }
  do
  :: atomic { delivered < RECORDS -> delivered++ }
  :: atomic {
       announced < delivered ->
       if
       :: by_chain[announced] -> resent_end = announced + 1
       :: else -> has[announced] = 1
       fi;
       announced++
     }
  :: atomic {
       !stopped && piece == 0 && landed >= FIRST_CUT && landed < RECORDS &&
       by_chain[landed] && !unchecked[landed] -> piece = landed + 1
     }
  :: atomic {
       piece > 0 ->
       assert(!stopped && !has[piece - 1] && piece - 1 >= REUSED);
       unchecked[piece - 1] = 1;
#ifdef PIECE_HAS_CELL
       written = piece;
#endif
       piece = 0
     }
#ifdef PIECE_NOT_DRAINED
  :: atomic { !stopped -> stopped = 1 }
#else
  :: atomic { !stopped && piece == 0 -> stopped = 1 }
#endif
  :: atomic { /* on the connection of the pieces */
       !stopped && piece == 0 && landed < RECORDS ->
       unchecked[landed] = 0;
       if
       :: by_chain[landed] -> assert(landed >= REUSED); written = landed + 1
       :: else
       fi;
       landed++
     }
  :: atomic { cell < written -> cell = written }
  :: atomic {
       durable < RECORDS &&
       (has[durable] || (by_chain[durable] && durable < MIN(cell, announced))) ->
       assert(!unchecked[durable]);
       durable++
     }
  :: atomic { reported < PROGRESS -> reported = PROGRESS }
  :: timeout -> break
  od;
  assert(landed < RECORDS || reported == RECORDS)
}
