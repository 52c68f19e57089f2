/* A pool grows twice (formats.md, "Growth"), and the power fails at any time.

   Sizes are 0, 1 and 2. For each size, the file has a place for its header at
   its end, and the store a place for its tables. Each variable has a written and
   a durable value; a loss of power leaves either, or a torn structure. The two
   copies of header and superblock make each of them atomic in place.

   A start always finds a header. The file is never shorter than its store, and
   the superblock never names tables that are missing or that a log has
   overwritten.

   Each #ifdef is a rule broken on purpose. */
#define LENGTH 0
#define SUPERBLOCK 1
#define HEADER(size) (2 + size) /* 0: none, 1: whole, 2: announces size + 1 */
#define TABLES(size) (5 + size) /* 0: none, 1: whole */
#define PLACES 8

byte written[PLACES], durable[PLACES];
byte i, size, crashes;

inline sync() {
  d_step { for (i : 0 .. PLACES - 1) { durable[i] = written[i] }; i = 0 }
}

inline may_crash() {
  if
  :: skip
  :: crashes < 3 -> crashes++; goto start /* only the process */
  :: crashes < 3 ->
     atomic {
       crashes++;
       for (i : 0 .. PLACES - 1) {
         if :: durable[i] = written[i] :: written[i] = durable[i] fi
       };
       i = 0
     };
     goto start
  fi
}

inline persist() { may_crash(); sync(); may_crash() }

active proctype Server() {
  written[HEADER(0)] = 1; written[TABLES(0)] = 1; sync();
start:
  size = written[LENGTH];
  if
  :: written[HEADER(size)] == 0 ->
     assert(size > 0 && written[HEADER(size - 1)] == 2);
     size--
  :: else
  fi;
  if
  :: written[HEADER(size)] == 2 -> /* undo the growth */
     written[LENGTH] = size;
#ifndef UNDO_NOT_SYNCED
     persist();
#endif
     written[HEADER(size + 1)] = 0; durable[HEADER(size + 1)] = 0;
     written[HEADER(size)] = 1
  :: else
  fi;
  persist();
  assert(written[SUPERBLOCK] <= size && written[TABLES(written[SUPERBLOCK])]);
  do
  :: size < 2 && written[SUPERBLOCK] == size -> /* the file grows */
#ifndef UNANNOUNCED
     written[HEADER(size)] = 2; persist();
#endif
     written[LENGTH] = size + 1; persist();
     written[HEADER(size + 1)] = 1; persist();
     written[HEADER(size)] = 0; size++
  :: written[SUPERBLOCK] < size -> /* the store grows */
     written[TABLES(size)] = 1;
#ifndef SUPERBLOCK_BEFORE_TABLES
     persist();
#endif
     written[SUPERBLOCK] = size;
#ifndef SLOTS_BEFORE_SUPERBLOCK
     persist();
#endif
     /* The old tables are in a new slot, which a log takes. */
     if :: size == 2 -> written[TABLES(1)] = 0 :: else fi;
     may_crash()
  :: size == 2 && written[SUPERBLOCK] == 2 -> break
  od
}
