/* A volume's writer is copied by a memory snapshot (volume/README.md, "Copies").

   The first `shared` records were closed before the snapshot, and may be in
   flight. Each copy closes further ones at any time, and their puts land in any
   order. A put succeeds if its slot has what this copy last wrote there, or the
   same bytes. The model assumes that random numbers which are drawn after the
   snapshot differ. A discard has no link, and both copies make the same ones.

   The next open takes the records after the folded one, up to the first that is
   missing or whose link does not match. These are always the records of one
   copy, and include all that a copy has seen stored.

   LINK_IGNORED lets the open take any record with the right number. NO_BITS
   gives both copies the same links. UNLINKED_BURST sends a record without a
   link to its predecessor before that one is stored. SLOT_REUSED overwrites the
   last folded record. FOLD_DROPS_LINK shortens a slot without its link. */
#define RECORDS 5
#define SLOTS 3
#ifdef SLOT_REUSED
#define UNFOLDED SLOTS
#else
#define UNFOLDED (SLOTS - 1)
#endif
#define DISCARD 0
#define SHARED 3

typedef Record { byte number, data, own, previous }
Record slot[SLOTS];             /* number 0: the seal, or blank */
Record record[2 * (RECORDS + 1)];
byte shared, folded, stored[2];

#define Of(copy, n) record[(copy) * (RECORDS + 1) + (n)]
#define Mine(n) Of(me, n)
#define Slot(n) slot[(n) % SLOTS]
#define Is(a, b) (a.number == b.number && a.data == b.data && a.own == b.own)
/* The records of `copy` include all that `other` has seen stored. */
#define Agrees(copy, other, n) (stored[other] < n || Is(Of(copy, n), Of(other, n)))
#define HasStored(copy, other) \
  (Agrees(copy, other, 1) && Agrees(copy, other, 2) && Agrees(copy, other, 3) && \
   Agrees(copy, other, 4) && Agrees(copy, other, 5))
#ifdef LINK_IGNORED
#define Follows(n) true
#else
#define Follows(n) \
  (Slot(n).previous == 0 || Slot(n - 1).number != n - 1 || Slot(n).previous == Slot(n - 1).own)
#endif
#ifdef UNLINKED_BURST
#define MAY_SEND true
#else
#define MAY_SEND (stored[me] == sent || Mine(sent + 1).previous != 0)
#endif

inline Close(copy, n, kind) {
  Of(copy, n).number = n;
  Of(copy, n).data = kind;
#ifdef NO_BITS
  Of(copy, n).own = (kind == DISCARD -> 0 : 1);
#else
  Of(copy, n).own = kind;
#endif
  Of(copy, n).previous = (kind == DISCARD -> 0 : Of(copy, n - 1).own)
}

inline Open() {
  n = folded + 1;
  is_first = 1;
  is_second = 1;
  do
  :: n <= RECORDS && Slot(n).number == n && Follows(n) ->
     is_first = is_first && Is(Slot(n), Of(0, n));
     is_second = is_second && Is(Slot(n), Of(1, n));
     n++
  :: else -> break
  od;
  assert(n > stored[0] && n > stored[1]);
  assert(is_first && HasStored(0, 1) || is_second && HasStored(1, 0));
  n = 0; is_first = 0; is_second = 0
}

proctype Writer(bit me) {
  byte closed = shared, sent, my_folded, n;
  bit is_stored[RECORDS + 1], is_first, is_second;
end:
  do
  :: atomic {
       closed < RECORDS ->
       closed++;
       if
       :: Close(me, closed, DISCARD)
       :: Close(me, closed, (me + 1))
       fi
     }
  :: atomic {
       sent < closed && sent - my_folded < UNFOLDED && MAY_SEND -> sent++
     }
  :: atomic {
       stored[me] < sent ->
       select (n : stored[me] + 1 .. sent);
       if
       :: Is(Slot(n), Mine(n)) || n <= SLOTS && Slot(n).number == 0 ||
          n > SLOTS && Is(Slot(n), Mine(n - SLOTS)) ->
          Slot(n).number = n;
          Slot(n).data = Mine(n).data;
          Slot(n).own = Mine(n).own;
          Slot(n).previous = Mine(n).previous;
          is_stored[n] = 1
       :: else
       fi;
       Open()
     }
  :: atomic { stored[me] < sent && is_stored[stored[me] + 1] -> stored[me]++; Open() }
  :: atomic {
       my_folded < stored[me] ->
       my_folded = stored[me];
       folded = (my_folded > folded -> my_folded : folded);
#ifdef FOLD_DROPS_LINK
       Slot(my_folded).own = 0;
#endif
       Open()
     }
  od
}

init {
  byte n;
  atomic {
    select (shared : 0 .. 2);
    for (n : 1 .. shared) {
      if
      :: Close(0, n, DISCARD); Close(1, n, DISCARD)
      :: Close(0, n, SHARED); Close(1, n, SHARED)
      fi
    }
    run Writer(0);
    run Writer(1)
  }
}
