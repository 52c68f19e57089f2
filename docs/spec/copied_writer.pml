/* The writer of a volume is copied by a memory snapshot (volume/README.md, "Copies").

   Both copies have three acknowledged records for one page, and fold them in any
   portions. Record 1 sets the page's first half, and records 2 and 3 its second.
   The page always has all records that the head counts as folded.

   COPY_IGNORED breaks the rule that an unknown version with other bytes ends a
   writer. VERSION_ADOPTED breaks the rule that the same bytes are written again. */
#define PAGE 0
#define HEAD 1

/* The page has the last record of each half, as two digits. */
byte value[2], version[2];
#define Folded(old) \
  ((from == 0 -> 10 : (old) / 10 * 10) + (to >= 2 -> to : (old) % 10))

inline Update(key) {
  do
  :: atomic {
       seen = version[key];
       wanted = (key == HEAD -> to : Folded(value[PAGE]));
       is_same = (wanted == value[key])
     }
     atomic {
       if
#ifndef COPY_IGNORED
       :: seen != known[key] && !is_same -> goto ended
#endif
#ifdef VERSION_ADOPTED
       :: seen != known[key] && is_same -> known[key] = seen; break
#endif
       :: else ->
          if
          :: seen == version[key] ->
             value[key] = wanted; version[key]++; known[key] = version[key];
             assert(value[HEAD] < 1 || value[PAGE] >= 10);
             assert(value[HEAD] < 2 || value[PAGE] % 10 >= value[HEAD]);
             break
          :: else
          fi
       fi
     }
  od
}

active [2] proctype Writer() {
  byte known[2], from, to, seen, wanted;
  bit is_same;
  do
  :: from < 3 ->
     atomic { select (to : from + 1 .. 3) }
     Update(PAGE);
     Update(HEAD);
     from = to
  :: else -> break
  od;
ended:
  skip
}
