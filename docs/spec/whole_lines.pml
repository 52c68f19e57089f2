/* Rounds that end within a record (protocol.md, section 4, "Whole lines").

   Each record has two halves. A round ends after any half. The primary persists, and
   writes to the backup, only the halves that no earlier round had. They become durable
   in any order, and a round's flush covers only its own. Its cell names the records
   that are whole. Power may fail in any state, so in each:

   1. Both replicas have both halves of every acknowledged record.

   PART_DELIVERED counts a record whose first half ends the round.
   PART_NOT_FLUSHED flushes only up to the last whole record. */
#define HALVES 6
#define IN_FLIGHT 3

bool durable[2 * HALVES]; /* the primary's, then the backup's */
chan rounds[2] = [IN_FLIGHT] of { byte, byte };
byte written, done[2], acknowledged;

#ifdef PART_DELIVERED
#define RECORDS_BELOW(end) ((end + 1) / 2)
#else
#define RECORDS_BELOW(end) (end / 2)
#endif
#ifdef PART_NOT_FLUSHED
#define FLUSH_END(end) (end / 2 * 2)
#else
#define FLUSH_END(end) end
#endif

active [2] proctype Replica() {
  byte half, upto;
end:
  do
  :: atomic { /* by chance */
       written > 0 ->
       select (half : 0 .. written - 1);
       durable[_pid * HALVES + half] = true;
       half = 0
     }
  :: atomic { /* by the fence or the flush */
       rounds[_pid] ? half, upto;
       do
       :: half < FLUSH_END(upto) -> durable[_pid * HALVES + half] = true; half++
       :: else -> break
       od;
       done[_pid] = RECORDS_BELOW(upto);
       half = 0; upto = 0
     }
  od
}

active proctype Primary() {
  byte upto;
end:
  do
  :: atomic {
       written < HALVES && nfull(rounds[0]) && nfull(rounds[1]) ->
       select (upto : written / 2 * 2 + 2 .. HALVES);
       rounds[0] ! written, upto;
       rounds[1] ! written, upto;
       written = upto;
       upto = 0
     }
  :: atomic {
       acknowledged < done[0] && acknowledged < done[1] ->
       assert(durable[2 * acknowledged] && durable[2 * acknowledged + 1]);
       assert(durable[HALVES + 2 * acknowledged] && durable[HALVES + 2 * acknowledged + 1]);
       acknowledged++
     }
  od
}
