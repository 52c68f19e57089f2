/* An idle writer of a volume is copied by a memory snapshot (volume/README.md, "Copies").

   Each copy closes records at any time, and their puts land in any order. A put
   succeeds if its slot is free, or has the same bytes. Both copies begin with the
   same data. The model assumes that random bits which are drawn after the
   snapshot differ. The next open takes all records up to the first free slot,
   and these are always the records of one copy.

   BURST breaks the rule that later records wait for the one with random bits.
   NO_BITS breaks the rule that this record has such bits. DISCARD_DECIDES lets
   later records wait only for a discard, which has no space for them.
   IN_FLIGHT is the exception: the snapshot comes after the bits were drawn. */
#define RECORDS 4
#define DATA 1
#define DISCARD 2
#define UNDECIDED 255
#define Mine(number) record[_pid * RECORDS + (number)]

byte slot[RECORDS];       /* 0: free */
byte record[2 * RECORDS]; /* the content, plus random bits */
#ifdef NO_BITS
#define BITS 10
#else
#define BITS (10 * (_pid + 1))
#endif

#define Has(copy, n) (slot[n] == record[(copy) * RECORDS + (n)])
#define IsOf(copy) \
  (slot[0] == 0 || Has(copy, 0) && (slot[1] == 0 || Has(copy, 1) && \
  (slot[2] == 0 || Has(copy, 2) && (slot[3] == 0 || Has(copy, 3)))))

inline Close(bytes) { Mine(closed) = bytes; closed++ }

active [2] proctype Writer() {
  byte closed, sent, stored, alone, i;
  bit is_stored[RECORDS];
#ifdef IN_FLIGHT
  atomic { Close(11); sent = 1; alone = 1 }
#endif
end:
  do
  :: atomic {
       closed < RECORDS ->
       if
       :: stored == closed -> alone = UNDECIDED
       :: else
       fi;
       select (i : DATA .. DISCARD);
       if
       :: alone != UNDECIDED -> Close(DATA + 2 * _pid)
       :: alone == UNDECIDED && i != DISCARD -> Close(i + BITS); alone = closed
       :: alone == UNDECIDED && i == DISCARD && stored == closed ->
          Close(i);
#ifdef DISCARD_DECIDES
          alone = closed
#endif
       :: else -> Close(BITS); alone = closed  /* the discard follows it */
       fi;
#ifdef BURST
       alone = 0;
#endif
       i = 0
     }
  :: atomic { sent < closed && (stored == sent || stored >= alone) -> sent++ }
  :: atomic {
       stored < sent ->
       select (i : stored .. sent - 1);
       if
       :: slot[i] == 0 || slot[i] == Mine(i) -> slot[i] = Mine(i); is_stored[i] = 1
       :: else
       fi;
       assert(IsOf(0) || IsOf(1));
       i = 0
     }
  :: atomic { stored < sent && is_stored[stored] -> stored++ }
  od
}
