/* Writers of one volume (volume/README.md).

   Each writer opens the volume, commits transactions of one record, and folds
   them when it likes. It may stall between any two steps, which also covers its
   death and puts that arrive late. A record replaces the one page, by data or
   by zeros.

   No record is acknowledged at a number that another record has had. Whenever
   all records are folded, the page has the last one.

   SLOTS_DELETED deletes folded records. PAGES_UNCOMPARED writes the page by a
   plain put. SEAL_OVERWRITES seals without a compare. ZERO_SKIPPED leaves an
   absent page absent although the zeros replace data. */
#ifndef WRITERS
#define WRITERS 2
#endif
#ifndef COMMITS
#define COMMITS 2
#endif
#define SLOTS 3

#define NOTHING 0 /* a seal */
#define ZEROS 255

/* A version is 0 while the key is absent. */
byte head_generation, head_folded, head_origin;
byte slot_generation[SLOTS], slot_number[SLOTS], slot_data[SLOTS];
byte slot_version[SLOTS] = 1;
byte page_generation, page_data, page_version;
byte versions = 1;

/* Ghosts: the number of the newest record, and what the volume has after it. */
byte newest, expected;

#define SLOT(number) ((number) % SLOTS)
#ifdef PAGES_UNCOMPARED
#define PAGE_DIFFERS false
#else
#define PAGE_DIFFERS (page_version != seen)
#endif
#ifdef SEAL_OVERWRITES
#define SLOT_DIFFERS false
#else
#define SLOT_DIFFERS (slot_version[SLOT(next)] != seen)
#endif

/* Ends at `fenced`, or with the records up to `last` in the page. */
inline fold(last) {
  d_step {
    data = NOTHING; had_data = 0;
    for (i : folded + 1 .. last) {
      if
      :: records[SLOT(i)] == NOTHING
      :: records[SLOT(i)] == ZEROS -> data = ZEROS
      :: else -> data = records[SLOT(i)]; had_data = 1
      fi
    }
#ifdef ZERO_SKIPPED
    had_data = 0;
#endif
    i = 0
  }
  do
  :: data == NOTHING -> break
  :: else ->
     atomic {
       if
       :: page_generation > generation -> goto fenced
       :: page_generation <= generation && data == ZEROS && page_data == 0 && !had_data -> break
       :: else -> seen = page_version
       fi
     }
     atomic {
       if
       :: PAGE_DIFFERS
       :: else ->
          versions++; page_version = versions; page_generation = generation;
          page_data = (data == ZEROS -> 0 : data);
          break
       fi
     }
  od;
  atomic {
    seen = 0; data = 0; had_data = 0;
    if
    :: head_generation > generation -> goto fenced
    :: else -> head_folded = last; head_origin = origin
    fi
  }
#ifdef SLOTS_DELETED
  atomic {
    for (i : folded + 1 .. last) {
      slot_version[SLOT(i)] = 0; slot_generation[SLOT(i)] = 0; slot_number[SLOT(i)] = 0;
      known[SLOT(i)] = 0
    }
  }
#endif
  folded = last
}

inline store(content) {
  assert(next == newest + 1); newest = next;
  if
  :: content == NOTHING
  :: else -> expected = (content == ZEROS -> 0 : content)
  fi;
  versions++; slot_version[SLOT(next)] = versions; known[SLOT(next)] = versions;
  slot_generation[SLOT(next)] = generation; slot_number[SLOT(next)] = next;
  slot_data[SLOT(next)] = content; records[SLOT(next)] = content; origin = generation
}

active [WRITERS] proctype Writer() {
  byte generation, origin, folded, next, upto, seen, data, i, commits;
  byte records[SLOTS], known[SLOTS];
  bit had_data;

  atomic { /* 1: a compare-and-put that is repeated until it succeeds */
    head_generation++; generation = head_generation;
    folded = head_folded; origin = head_origin; next = folded + 1
  }
  do       /* 2 and 3 */
  :: next - folded > SLOTS -> fold(next - 1)
  :: else ->
     atomic {
       if
       :: slot_generation[SLOT(next)] > generation -> goto fenced
       :: else
       fi;
       seen = slot_version[SLOT(next)];
       if
       :: slot_number[SLOT(next)] == next && slot_generation[SLOT(next)] >= origin ->
          origin = slot_generation[SLOT(next)]; records[SLOT(next)] = slot_data[SLOT(next)];
          known[SLOT(next)] = seen; next++; seen = 255
       :: else
       fi
     }
     atomic {
       if
       :: seen == 255
       :: seen != 255 && SLOT_DIFFERS
       :: else ->
          store(NOTHING);
          break
       fi
     }
  od;
  fold(next); /* 4 */
  next++;

  do
  :: commits < COMMITS && next - folded <= SLOTS ->
     atomic {
       if
       :: slot_version[SLOT(next)] == known[SLOT(next)] ->
          if
          :: store(ZEROS)
          :: store(next)
          fi;
          next++; commits++
       :: else ->
          if
          :: slot_generation[SLOT(next)] > generation -> goto fenced
          :: else -> known[SLOT(next)] = slot_version[SLOT(next)]
          fi
       fi
     }
  :: next - 1 > folded ->
     /* Commits continue during a fold, so it may end before the newest. */
     atomic { select (upto : folded + 1 .. next - 1) }
     fold(upto); upto = 0
  :: break
  od;
fenced:
  skip
}

active proctype Check() {
end:
  atomic { head_folded == newest && page_data != expected -> assert(false) }
}
