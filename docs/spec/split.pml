/* Splitting a shard (control/core/split/README.md).

   One key lies in the half that moves. A client writes it, with or without a
   TTL, and retries. The parent commits, replicates, cleans, fails over and
   loses power; a value can go missing, come back, expire or be declared lost.
   The child copies, fails over, and drops tombstones whenever it likes. An
   excluded backup keeps its lease, and a client lists all shards.

   At the takeover the child has what the parent has. No write counts twice, no
   version goes back, no reader sees an old value, and no list misses a key
   that was always there. Each mistake breaks one rule:
     DOUBT_REROUTED   a write in doubt goes to the child
     MOVED_FIRST      "moved" is the reply before the session is asked
     UNREPLICATED     records are copied before they are replicated
     ENDS_AT_A        the copy ends at A
     POSITION_EARLY   a position is stored before its records are replicated
     RESTART_KEEPS    a restart keeps the child's contents
     NO_RESTART       the copy continues after the parent has lost writes
     DROPS_EARLY      the parent drops the key when it gives the range up
     TIME_LOW         the child does not take the parent's time
     FIRST_LSN_LOW    the child's first LSN is not checked
     LIST_ENDS_EARLY  the parent gives up before the last shard knows the child
     LEASE_IGNORED    the parent serves again while an old lease is valid
     MISSING_PASSED   the copy continues while a value is missing
     MISSING_SKIPPED  a missing value that has expired leaves no tombstone
     LOST_SKIPPED     lost records are not copied */
#ifndef WRITES
#define WRITES 2
#endif
#ifndef FAULTS
#define FAULTS 2
#endif
#define LOG (WRITES + 4)
#ifndef GAP
#define GAP (LOG + 1)  /* of the child's first LSN */
#endif

#define NONE 0
#define PUT 1
#define TTL 2  /* a put that expires when the time is 1 */
#define DEL 3
#define LOST 4
#define TIME 5
#define MISSING 6  /* only in views */

#define COPY 1
#define NAME 2
#define GIVE_UP 3
#define FINISH 4
#define TAKE_OVER 5
#define DONE 6

/* The parent's log. Record i has LSN i + 1, and a relocated or lost record has
   an older version. */
byte kind[LOG], version[LOG], request[LOG];
byte ordered, committed, replicated, floor, cut_a, cut_t;
byte missing;  /* LSN of a value that this primary lacks; 0: none */
bit active_epoch = 1, old_lease, dropped;
byte faults, step = COPY;

typedef Child {
  byte kind, version;
  bit time;
  bit begun, has_keys;  /* its position, with the next two */
  byte below, next
};
/* At the child's primary, at all its replicas, and in the store. */
Child child, safe, stored;
byte first_lsn = GAP;
bit is_final, child_wrote;

byte number = 1;  /* of the client's request */
bit in_doubt, to_child;
bit last_knows;   /* the shard before the child knows of it */
/* 0: before the parent; 1: before that shard; 2: before the child; 3: done. */
byte list;
bit listed, was_absent;

/* Valid within one step. */
byte i, seen, seen_version, seen_lsn, time, known;

inline Assign(to, from) {
  to.kind = from.kind; to.version = from.version; to.time = from.time;
  to.begun = from.begun; to.has_keys = from.has_keys;
  to.below = from.below; to.next = from.next
}

/* The parent's newest committed record of the key, and its time. */
inline View() {
  seen = NONE; seen_version = 0; seen_lsn = 0; time = 0;
  for (i : 0 .. LOG - 1) {
    if
    :: i < committed && kind[i] == TIME -> time = 1
    :: i < committed && kind[i] != TIME && version[i] >= seen_version ->
       seen = kind[i]; seen_version = version[i]; seen_lsn = i + 1
    :: else
    fi
  }
  if
  :: seen == TTL && time -> seen = DEL
  :: else
  fi;
  if
  :: missing != 0 && seen_lsn == missing && seen != DEL -> seen = MISSING
  :: else
  fi
}

inline Append(k, v, r) {
  kind[ordered] = k; version[ordered] = v; request[ordered] = r; ordered++
}

inline Cut(to) {
  for (i : 0 .. LOG - 1) {
    if
    :: i >= to -> kind[i] = NONE; version[i] = 0; request[i] = 0
    :: else
    fi
  }
  ordered = to; cut_a = committed; cut_t = to
}

inline Restart() {
#ifndef RESTART_KEEPS
  child.kind = NONE; child.version = 0; child.time = 0;
#endif
  child.begun = 0; child.has_keys = 0; child.below = 0; child.next = 0;
  Assign(safe, child); Assign(stored, child);
  first_lsn = (GAP > LOG -> GAP : ordered + GAP); is_final = 0;
  if
  :: step == TAKE_OVER -> step = FINISH
  :: else
  fi
}

inline Take(k, v) {
  if
  :: v > child.version || (v == child.version && k == LOST) ->
     child.kind = k; child.version = v
  :: else
  fi
}

inline LookUp() {
  known = 0;
  for (i : 0 .. LOG - 1) {
    if
    :: request[i] == number -> known = i + 1
    :: else
    fi
  }
}

#define EXISTS(k, t) (k == PUT || (k == TTL && !t))
#define COPIES (step < TAKE_OVER && active_epoch && !is_final)

#ifdef UNREPLICATED
#define COPYABLE ordered
#else
#define COPYABLE replicated
#endif

#ifdef MISSING_PASSED
#define MAY_COPY true
#else
#define MAY_COPY (seen != MISSING && committed >= cut_t)
#endif

#ifdef ENDS_AT_A
#define HAS_ALL (child.next >= cut_a && seen != MISSING)
#else
#define HAS_ALL \
  (committed >= cut_t && child.next >= committed && seen != MISSING)
#endif

inline Parent() {
  if
  :: active_epoch && committed < ordered ->
     committed++; View();
     was_absent = was_absent || (list > 0 && !EXISTS(seen, 0))
  :: replicated < committed -> replicated++
  :: floor < replicated && faults < FAULTS -> floor++; faults++
  :: active_epoch && step < FINISH && ordered < LOG - 1 ->
     View();
     if
     :: (seen == TTL || seen == MISSING) && kind[seen_lsn - 1] == TTL &&
        kind[ordered - 1] != TIME ->
        Append(TIME, 0, 0)
     :: else
     fi
  :: active_epoch && missing != 0 && ordered == committed && ordered < LOG ->
     View();
     if
     :: seen == MISSING -> Append(kind[missing - 1], missing, 0)
     :: seen == MISSING -> Append(LOST, missing, 0)
     :: else
     fi
  :: !active_epoch && !old_lease -> active_epoch = 1
#ifdef LEASE_IGNORED
  :: !active_epoch -> active_epoch = 1
#endif
  :: old_lease -> old_lease = 0
  fi
}

inline ParentFails() {
  faults++;
  if
  :: Cut(ordered)
  :: committed < ordered -> Cut(committed)
  :: replicated < committed && missing == 0 && request[committed - 1] != 0 &&
     kind[committed - 1] != DEL -> missing = committed; Cut(committed)
  :: missing != 0 && replicated <= missing ->  /* the next primary has it */
     missing = 0; Cut(ordered)
  :: replicated < committed && missing == 0 ->  /* all lose power */
     committed = replicated; Cut(replicated); was_absent = list > 0;
#ifndef NO_RESTART
     if
     :: step < DONE -> Restart()
     :: else
     fi
#endif
  fi
}

inline Copy() {
  View();
  if
  :: MAY_COPY && !child.begun && child.kind != NONE ->
#ifdef RESTART_KEEPS
     child.begun = 1; child.below = replicated; child.next = replicated
#else
     Restart()
#endif
  :: MAY_COPY && !child.begun && child.kind == NONE ->
     child.begun = 1; child.below = replicated; child.next = replicated
  :: MAY_COPY && child.begun && child.next < floor -> Restart()
  :: MAY_COPY && child.begun && !child.has_keys ->
     child.has_keys = 1;
     if
     :: !dropped && seen_lsn <= child.below && (seen == PUT || seen == TTL) ->
        Take(seen, seen_version)
#ifndef LOST_SKIPPED
     :: seen == LOST -> Take(LOST, seen_version)
#endif
     :: else
     fi
  :: MAY_COPY && child.begun && child.next >= floor && child.next < COPYABLE ->
     i = child.next; child.next++;
     if
     :: i + 1 == missing ->
#ifndef MISSING_SKIPPED
        if
        :: seen == DEL -> Take(DEL, missing)
        :: else
        fi
#else
        skip
#endif
     :: i + 1 != missing && kind[i] != TIME && kind[i] != LOST ->
        Take(kind[i], version[i])
#ifndef LOST_SKIPPED
     :: i + 1 != missing && kind[i] == LOST && seen == LOST ->
        Take(LOST, version[i])
#endif
     :: else
     fi
  :: step == FINISH && child.has_keys && HAS_ALL ->
#ifndef TIME_LOW
     child.time = time;
#endif
     is_final = 1
  :: else
  fi
}

inline ChildWorks() {
  if
  :: Assign(safe, child)
#ifdef POSITION_EARLY
  :: Assign(stored, child)
#else
  :: Assign(stored, safe)
#endif
  :: child.kind == DEL && safe.kind == DEL && safe.version == child.version ->
     child.kind = NONE; child.version = 0; safe.kind = NONE; safe.version = 0
  :: faults < FAULTS && step < TAKE_OVER ->
     faults++; is_final = 0;
     if
     :: Assign(child, safe)
     :: skip
     fi;
     child.begun = stored.begun; child.has_keys = stored.has_keys;
     child.below = stored.below; child.next = stored.next;
     Assign(safe, child)
  fi
}

inline Coordinator() {
  if
  :: step == COPY && child.has_keys -> step = NAME
  :: step >= NAME && !last_knows -> last_knows = 1
#ifdef LIST_ENDS_EARLY
  :: step == NAME -> step = GIVE_UP
#else
  :: step == NAME && last_knows -> step = GIVE_UP
#endif
  :: step == GIVE_UP ->
     step = FINISH; active_epoch = 0; Cut(ordered);
     if :: old_lease = 1 :: skip fi
#ifdef DROPS_EARLY
     ; dropped = 1
#endif
  :: step == FINISH && is_final && safe.version == child.version &&
     safe.kind == child.kind ->
#ifndef FIRST_LSN_LOW
     if
     :: first_lsn <= committed -> Restart()
     :: else -> step = TAKE_OVER
     fi
#else
     step = TAKE_OVER
#endif
  :: step == TAKE_OVER ->
     step = DONE; dropped = 1;
     View();
     if
     :: seen == NONE || seen == DEL ->
        assert(!EXISTS(child.kind, child.time) && child.kind != LOST)
     :: seen == MISSING -> skip  /* a later primary lacks what was copied */
     :: else -> assert(child.kind == seen && child.version == seen_version)
     fi;
     assert(first_lsn >= child.version)
  fi
}

inline Client() {
  LookUp();
  if
  :: !to_child && active_epoch && step < FINISH && known == 0 ->
     if
     :: Append(PUT, ordered + 1, number)
     :: Append(TTL, ordered + 1, number)
     :: Append(DEL, ordered + 1, number)
     fi;
     in_doubt = 1
  :: !to_child && known != 0 && known <= committed && known != missing ->
     number++; in_doubt = 0
#ifdef MOVED_FIRST
  :: !to_child && active_epoch && step >= FINISH -> to_child = 1
#else
  :: !to_child && active_epoch && step >= FINISH && known == 0 -> to_child = 1
#endif
#ifdef DOUBT_REROUTED
  :: !to_child && step >= FINISH -> to_child = 1
#else
  :: !to_child && step >= FINISH && !in_doubt -> to_child = 1
#endif
  :: to_child && step == DONE ->
     assert(known == 0);
     assert(!old_lease);  /* its holder would still reply with the old value */
     child_wrote = 1; number = WRITES + 1
  :: else
  fi
}

inline List() {
  View();
  if
  :: list == 0 && active_epoch && seen != MISSING ->
     list = 1; was_absent = !(seen == PUT || seen == TTL);
     listed = !was_absent && step < FINISH
  :: list == 1 && last_knows -> list = 2
  :: list == 1 && !last_knows -> list = 3
  :: list == 2 && step == DONE ->
     list = 3; listed = listed || EXISTS(child.kind, child.time)
  :: else
  fi;
  assert(list < 3 || listed || was_absent || child_wrote)
}

inline Forget() {
  i = 0; seen = 0; seen_version = 0; seen_lsn = 0; time = 0; known = 0
}

active proctype World() {
  do
  :: atomic { Parent(); Forget() }
  :: atomic { step < TAKE_OVER && faults < FAULTS -> ParentFails(); Forget() }
  :: atomic { COPIES -> Copy(); Forget() }
  :: atomic { ChildWorks(); Forget() }
  :: atomic { Coordinator(); Forget() }
  :: atomic { number <= WRITES && ordered < LOG -> Client(); Forget() }
#ifdef LISTS
  :: atomic { list < 3 -> List(); Forget() }
#endif
  od
}
