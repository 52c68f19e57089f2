/* Tombstones at one replica that gathers its own records (replica/README.md, section
   10).

   A slot holds put(k), delete(k), and a put of another key, which stays for good.
   The put comes before the delete. Each slot is clean since an LSN: every record
   in it that was superseded before that LSN is marked as dead. A restart finds
   what is in the slots and not marked. With COPY the replica is a learner, which
   gets the put from the source, late. With MISSING the put's value is missing,
   and may come back as a new record.

   Each other #ifdef is a rule broken on purpose. */
#ifdef MISSING
#define SLOTS 4 /* one more, for the value that comes back */
#define END 3
#else
#define SLOTS 3
#define END 6 /* the last LSN */
#endif
#define PUT 1
#define DELETE 2
#define OTHER 4
byte now = 1;       /* applied watermark */
byte deleted;       /* LSN of the delete, once it is applied; 0: it is not */
byte holds[SLOTS], dead[SLOTS], clean[SLOTS];
byte used = 1;      /* bit i: slot i is in the segment table */
byte from = 255, to = 255;  /* gathering; `to` is not in the table yet */
byte taken;         /* what was copied so far */
bit may_drop;       /* as it was found when the slot was chosen */
byte marking = 255, since;
bit looked;         /* the slot's put was looked at */
#ifdef COPY
bit filling = 1;    /* settled records are still to come from the source */
bit sent;           /* the put is on its way: it was live when it was sent */
#else
#define filling 0
#endif
#ifdef MISSING
bit missing = 1;
#else
#define missing 0
#endif
#ifdef OPEN_SLOT_IGNORED
byte open = 255;    /* the slot that got the last copies */
#else
#define open 255
#endif
byte i, all;

#define LIVE(r) (r == OTHER || (r == PUT && !deleted) || (r == DELETE && deleted))

inline check_drop() {
  may_drop = !filling && !missing;
#ifdef TOMBSTONE_DROPPED_UNDER_MISSING
  may_drop = !filling;
#endif
#ifdef TOMBSTONE_DROPPED_WHILE_FILLING
  may_drop = 1;
#endif
#ifndef TOMBSTONE_TOO_EARLY
  i = 0;
  do
  :: i < SLOTS ->
     if
     :: (used >> i & 1) && i != from && i != open && clean[i] <= deleted -> may_drop = 0
     :: else
     fi;
     i++
  :: else -> break
  od;
#endif
  i = 0
}

active proctype Replica() {
#if defined(COPY) || defined(MISSING)
  holds[0] = OTHER;
#else
  holds[0] = PUT | OTHER;
#endif
  clean[0] = 1;
  do
  :: atomic { now < END -> now++ }
  :: atomic { /* the delete is appended to the run, and its segment settles */
       !deleted && now < END && !(used & 2) && to != 1 ->
       clean[1] = now; now++; deleted = now;
       holds[1] = DELETE; dead[1] = 0; used = used | 2
     }
#ifdef MISSING
  :: atomic { /* the value is appended to the run, and its segment settles */
#ifdef RETURNED_BEHIND_DELETE
       missing && !(used & 4) && to != 2 ->
#else
       missing && !(used & 4) && to != 2 && !deleted ->
#endif
       clean[2] = now; missing = 0;
       holds[2] = PUT; dead[2] = 0; used = used | 4
     }
#endif
  /* gathering: a slot is chosen, its live records are copied one by one, the
     copies are published, the slot is free */
  :: atomic {
       from == 255 && marking == 255 && used != (1 << SLOTS) - 1 ->
       select(from : 0 .. SLOTS - 1);
       if
       :: (used >> from & 1) ->
          to = 0;
          do :: (used >> to & 1) -> to++ :: else -> break od;
          taken = 0; check_drop()
       :: else -> from = 255
       fi
     }
  :: atomic { from < SLOTS && to < SLOTS && taken == 0 ->
#ifndef OLD_BYTES_BEHIND_COPIES
       holds[to] = 0;
#endif
       clean[to] = now; dead[to] = 0; taken = OTHER;
       holds[to] = holds[to] | (holds[from] & OTHER) }
  :: atomic { from < SLOTS && to < SLOTS && taken == OTHER -> taken = taken | PUT;
       if :: LIVE(PUT) && !(dead[from] & PUT) -> holds[to] = holds[to] | (holds[from] & PUT) :: else fi }
  :: atomic { from < SLOTS && to < SLOTS && taken == (OTHER | PUT) -> taken = 7;
       if :: (holds[from] & DELETE) && !(may_drop && deleted) ->
             holds[to] = holds[to] | DELETE
          :: else fi }
#ifdef FREED_BEFORE_PUBLISHED
  :: atomic { from < SLOTS && taken == 7 && (used >> from & 1) -> used = used & ~(1 << from) }
  :: atomic { from < SLOTS && taken == 7 && !(used >> from & 1) ->
       used = used | (1 << to); from = 255; to = 255; taken = 0 }
#else
  :: atomic { from < SLOTS && to < SLOTS && taken == 7 ->
#ifdef OPEN_SLOT_IGNORED
       open = to;
#endif
       used = used | (1 << to); to = 255 }
  :: atomic { from < SLOTS && to == 255 -> used = used & ~(1 << from); from = 255; taken = 0 }
#endif
#ifdef VICTIM_MARKED
  :: atomic { /* the index points to the copy, so the original looks dead */
       from < SLOTS && (taken & OTHER) -> dead[from] = dead[from] | OTHER }
#endif
  /* marking: the records of a slot are looked at one by one */
  :: atomic { marking == 255 && from == 255 ->
       select(marking : 0 .. SLOTS - 1);
       if :: (used >> marking & 1) -> since = now; looked = 0
          :: else -> marking = 255 fi }
  :: atomic { marking < SLOTS && !looked -> looked = 1;
       if :: !LIVE(PUT) -> dead[marking] = dead[marking] | PUT :: else fi }
  :: atomic { marking < SLOTS && looked ->
#ifdef CLEAN_SINCE_THE_END
       clean[marking] = now;
#else
       clean[marking] = since;
#endif
       marking = 255; since = 0; looked = 0 }
#ifdef COPY
  :: atomic { filling && !sent && !deleted -> sent = 1 }
  :: atomic { /* it arrives, and is taken unless something newer is known */
       filling && sent ->
       all = 0; i = 0;
       do
       :: i < SLOTS ->
          if :: (used >> i & 1) -> all = all | (holds[i] & ~dead[i]) :: else fi; i++
       :: else -> break
       od;
       if :: !(all & DELETE) && (used & 1) && from == 255 && marking == 255 ->
             holds[0] = holds[0] | PUT; dead[0] = dead[0] & ~PUT; filling = 0; sent = 0
          :: (all & DELETE) -> filling = 0; sent = 0
          :: else fi;
       all = 0; i = 0 }
#endif
  /* a restart, at any moment */
  :: atomic {
       all = 0; i = 0;
       do
       :: i < SLOTS ->
          if :: (used >> i & 1) -> all = all | (holds[i] & ~dead[i]) :: else fi; i++
       :: else -> break
       od;
       assert(all & OTHER);
#ifndef COPY
       assert(deleted || missing || (all & PUT));
#endif
       assert(!(deleted && (missing || (all & PUT)) && !(all & DELETE)));
       all = 0; i = 0 }
  od
}
