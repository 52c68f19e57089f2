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

   With MARKS, the last two records are of the new epoch, too. A mark before any
   record raises or lowers the by-value limit. The primary follows those of its own
   epoch, and the predecessor must choose the same route for each record.

   RAISE_IGNORED has a predecessor that ignores all marks.
   LOWER_IGNORED has one that misses the marks which lower the limit.
   OLD_MARK_COUNTS has one that follows the marks of an earlier epoch.
   PIECES_IGNORE_MARKS cuts what the policy alone would leave to the chain.
   OLD_IN_PIECES cuts a record of an earlier epoch.
   PIECE_HAS_CELL lets a cell cover a piece.
   PIECE_NOT_DRAINED stops without a READ after the last piece.
   RESENT_COUNTED reports a value although the chain still sends it.
   UNANNOUNCED_COUNTED reports a value before the backup knows how it comes. */
#define RECORDS 4
#define MIN(a, b) ((a) < (b) -> (a) : (b))

bit has[RECORDS], by_chain[RECORDS];
bit forwarded[RECORDS], cut[RECORDS]; /* what the predecessor takes for `by_chain` */
byte delivered, announced; /* records below, in this epoch */
byte landed;               /* the chain has passed the records below */
byte written, cell;        /* behind its last WRITE; what the backup read of that */
byte resent_end;           /* behind the last announced record by metadata */
byte durable, reported;
byte piece;   /* 1 + the record of which a part is in flight; 0: none */
bit unchecked[RECORDS], stopped;

#if defined(PIECES) || defined(MARKS)
#define OLD 2
#else
#define OLD RECORDS
#endif
#ifdef OLD_IN_PIECES
#define FIRST_CUT 0
#elif defined(PIECES)
#define FIRST_CUT OLD
#else
#define FIRST_CUT RECORDS
#endif

#if defined(RAISE_IGNORED)
#define FOLLOWS false
#elif defined(LOWER_IGNORED)
#define FOLLOWS (i >= OLD && mark)
#elif defined(OLD_MARK_COUNTS)
#define FOLLOWS true
#else
#define FOLLOWS (i >= OLD)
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
  bit large, mark, raised, raised_there;
  atomic {
    for (i : 0 .. RECORDS - 1) {
      if :: i > 0 && i < OLD -> has[i] = 1 :: skip fi;
#ifdef MARKS
      if :: mark = 0 :: mark = 1 fi;
      if
      :: raised = (i >= OLD -> mark : raised);
         raised_there = (FOLLOWS -> mark : raised_there)
      :: skip
      fi;
#endif
      if :: large = 1 :: large = 0 fi;
      by_chain[i] = large && !raised;
      forwarded[i] = large && !raised_there;
#ifdef PIECES_IGNORE_MARKS
      cut[i] = large
#else
      cut[i] = forwarded[i]
#endif
    }
    large = 0; mark = 0; raised = 0; raised_there = 0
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
       cut[landed] && !unchecked[landed] -> piece = landed + 1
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
       unchecked[landed] = by_chain[landed] && !forwarded[landed] && !has[landed];
       if
       :: forwarded[landed] -> assert(landed >= REUSED); written = landed + 1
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
