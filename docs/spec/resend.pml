/* The chain sends values that its successor has already (protocol.md, section 5).

   A new epoch begins at a backup that has any of RECORDS values, but not the
   first. The primary delivers each record again, by value or by metadata. The
   predecessor WRITEs those that go by metadata, in order, and each is followed by
   a cell. The cleaner may use the room of all records that the backup has
   reported and the primary has delivered. No WRITE may land there. In the end,
   the backup must report all records.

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
      if :: i > 0 -> has[i] = 1 :: skip fi;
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
       landed < RECORDS ->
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
       durable++
     }
  :: atomic { reported < PROGRESS -> reported = PROGRESS }
  :: timeout -> break
  od;
  assert(reported == RECORDS)
}
