/* Keys with a lifetime (node/README.md, section 14): when an expired key is absent,
   at every replica, while clocks differ, records are cleaned and a primary fails.

   Replica 0 leads, 1 and 2 are backups. When 0 dies, 1 leads from what it has.
   The log has puts of one key, some with an expiry time, and time records.
   Record 1 is a put without a lifetime. A replica answers from what is in its
   pool, so each state is also one after a restart.

   Each answer must fit a point in the order of the records: not before a point
   that an earlier answer has shown, and not above the commit watermark.

   The primary never serves a key that has expired by its clock. A full log stands
   for a time record that finds no room.

   FETCH: a backup may have to READ the value from the primary. LENGTH: checks
   that no key has more than its TTL of 1 left, although the clock of the second
   primary may be behind. Each other #ifdef is a rule broken on purpose. */
#ifndef RECORDS
#define RECORDS 4
#endif
#define CLOCK 2 /* the last time that a clock shows */
#define PUT 1   /* arg: expiry time, 0: none */
#define TIME 2  /* arg: the time */
#define ABSENT 0

byte kind[RECORDS + 1], arg[RECORDS + 1];
byte holds[RECORDS + 1]; /* what the key holds once these records took effect */
byte end = 1;           /* of the primary's log */
byte committed = 1;
byte got[3] = 1;        /* delivered up to there; the primary's own is `end` */
byte known[3] = 1;      /* commit watermark as the replica has heard it */
byte has[3] = 2;        /* bit i: record i is in the pool */
byte note[3];           /* the shard's time as noted for cleaning */
byte clock[2];          /* of the two that lead */
byte lead;              /* of the shard's clock over that of the primary */
byte primary;
byte shown = 1;         /* no answer may be from before this point */
byte waits;             /* LSN of the time record that a get waits for; 0: none */
byte since;             /* `shown` when that get came */
byte fetches;           /* LSN of the value that a get at 2 READs; 0: none */
byte fetches_since;     /* `shown` when that get came */
byte lifetimes;         /* puts with one, so far */

#define NOW (clock[primary] + lead)
#define IS_PUT(r, k) (has[r] >> k & 1 && kind[k] == PUT)
#define HIDES(r, n) \
  (IS_PUT(r, 1) || (n > 2 && IS_PUT(r, 2)) || (n > 3 && IS_PUT(r, 3)) || \
   (n > 4 && IS_PUT(r, 4)))

/* Results of look(). */
byte i, found, expiry, time;

/* The newest put and the time among the first `upto` records in r's pool. */
inline look(r, upto) { d_step {
  found = ABSENT; expiry = 0; time = note[r]; i = 1;
  do
  :: i <= upto ->
     if
     :: (has[r] >> i & 1) && kind[i] == PUT -> found = i; expiry = arg[i]
     :: (has[r] >> i & 1) && kind[i] == TIME && arg[i] > time -> time = arg[i]
     :: else
     fi;
     i++
  :: else -> break
  od;
  i = 0
} }
#define EXPIRED (expiry && expiry <= time)

/* A client is told `what`; it asked when `from` was shown. */
byte at;
inline answer(what, from) { d_step {
  at = from;
  do
  :: at <= committed && holds[at] != what -> at++
  :: else -> break
  od;
  assert(at <= committed);
  if :: at > shown -> shown = at :: else fi;
  at = 0
} }

inline append(what, with) { d_step {
  end++; kind[end] = what; arg[end] = with;
  has[primary] = has[primary] | (1 << end); got[primary] = end;
  found = ABSENT; expiry = 0; time = 0; i = 1;
  do
  :: i <= end ->
     if
     :: kind[i] == PUT -> found = i; expiry = arg[i]
     :: kind[i] == TIME && arg[i] > time -> time = arg[i]
     :: else
     fi;
     i++
  :: else -> break
  od;
  holds[end] = (EXPIRED -> ABSENT : found);
  i = 0; found = 0; expiry = 0; time = 0
} }

inline forget() { found = 0; expiry = 0; time = 0 }

/* At the primary, by all records that are ordered. A key that has expired by its
   clock is absent once a time record is ordered. */
inline decide() {
  look(primary, end);
  if
  :: expiry && !EXPIRED && expiry <= NOW && end < RECORDS ->
#ifndef CONDITION_BY_CLOCK
     append(TIME, NOW);
#endif
     found = ABSENT
  :: EXPIRED -> found = ABSENT
  :: else
  fi
}

inline put_with_lifetime() {
  look(primary, end);
#if defined(LENGTH) && !defined(TTL_WITHOUT_TIME)
  if :: time < NOW -> append(TIME, NOW) :: else fi;
#endif
#ifdef EXPIRY_BY_CLOCK_ONLY
  time = 0;
#endif
  if :: NOW > time -> time = NOW :: else fi;
  if
  :: end < RECORDS ->
     append(PUT, time + 1); lifetimes++;
     assert(holds[end] == end) /* it lives when it begins */
  :: else -> forget()
  fi
}

active proctype World() {
  byte r, j;
  kind[1] = PUT; holds[1] = 1;
  do
  :: atomic { clock[0] < CLOCK -> clock[0]++ }
  :: atomic { clock[1] < CLOCK -> clock[1]++ }
  /* writes */
  :: atomic { end < RECORDS -> append(PUT, 0) }
  :: atomic { end < RECORDS && lifetimes < 2 -> put_with_lifetime() }
  :: atomic { end < RECORDS -> /* a put if the key is absent */
       decide();
       if
       :: found == ABSENT && end < RECORDS ->
          assert(holds[end] == ABSENT);
          append(PUT, 0)
       :: else
       fi;
       forget() }
#ifdef LENGTH
  :: atomic { look(primary, end); assert(expiry <= NOW + 1); forget() }
#endif
  /* delivery and commit */
  :: atomic { got[1] < end && primary == 0 -> got[1]++; has[1] = has[1] | (1 << got[1]) }
  :: atomic { got[2] < end -> got[2]++; has[2] = has[2] | (1 << got[2]) }
  :: atomic { committed < got[1] && committed < got[2] ->
       committed++; known[primary] = committed }
  :: atomic { known[1] < committed -> known[1] = committed }
  :: atomic { known[2] < committed -> known[2] = committed }
  /* a get at the primary: first the time is ordered, where the key has expired */
  :: atomic { !waits ->
       look(primary, committed);
       if
       :: EXPIRED -> answer(ABSENT, shown)
       :: !EXPIRED && expiry && expiry <= NOW && end < RECORDS ->
          append(TIME, NOW); waits = end; since = shown
#ifndef SERVED_WITHOUT_ROOM
       :: !EXPIRED && expiry && expiry <= NOW && end == RECORDS /* try again */
#endif
       :: else -> assert(!expiry || expiry > NOW); answer(found, shown)
       fi;
       forget() }
  :: atomic { waits && waits <= committed ->
#ifdef ABSENT_WITHOUT_LOOKING_AGAIN
       found = ABSENT;
#else
       look(primary, committed);
       if :: EXPIRED -> found = ABSENT :: else fi;
#endif
       answer(found, since); waits = 0; since = 0; forget() }
  /* a get at a backup: it reads the commit cell if something that matters to the
     key is announced and not known to be committed */
  :: atomic {
       select(r : 1 .. 2);
       if
       :: r != primary ->
          look(r, got[r]);
          at = time;
          look(r, known[r]);
          i = known[r] + 1;
          do
          :: i <= got[r] && kind[i] != PUT -> i++
          :: else -> break
          od;
          if
          ::
#ifndef TIME_IS_NOT_PENDING
             (expiry && expiry > time && expiry <= at) ||
#endif
             i <= got[r] -> known[r] = committed; look(r, known[r])
          :: else
          fi;
#ifdef UNCOMMITTED_TIME
          time = at;
#endif
#ifdef BY_ITS_OWN_CLOCK
          time = CLOCK;
#endif
          if :: EXPIRED -> found = ABSENT :: else fi;
          i = 0; at = 0;
          if
          :: answer(found, shown)
#ifdef FETCH
          :: r == 2 && found && !fetches -> fetches = found; fetches_since = shown
#endif
          fi
       :: else
       fi;
       forget(); r = 0 }
  /* the value comes from the primary, and the time may have moved on */
  :: atomic { fetches ->
       look(2, known[2]);
       expiry = arg[fetches];
#ifdef RENEWAL_MISSED
       found = fetches;
#endif
       if
       :: !EXPIRED -> answer(fetches, fetches_since)
       :: EXPIRED && found == fetches -> answer(ABSENT, fetches_since)
       :: else /* the get starts again */
       fi;
       fetches = 0; fetches_since = 0; forget() }
  /* cleaning: any record that the replica knows to be committed */
  :: atomic {
       select(r : 1 .. 2);
       look(r, known[r]);
#ifdef CLEANED_BY_ORDERED_TIME
       at = found; look(r, got[r]); found = at; at = 0;
       if :: found -> expiry = arg[found] :: else fi;
#endif
       select(j : 1 .. RECORDS);
       if
       :: j > known[r] || !(has[r] >> j & 1) -> skip
       :: else ->
          if
          :: kind[j] == TIME ->
#ifndef TIME_LOST_BY_CLEANING
             note[r] = time;
#endif
             has[r] = has[r] & ~(1 << j)
          :: kind[j] == PUT && j < found -> has[r] = has[r] & ~(1 << j)
          :: kind[j] == PUT && j == found && EXPIRED &&
#ifndef EXPIRED_DROPPED_TOO_EARLY
             !HIDES(r, j) && /* it hides older puts, like a tombstone */
#endif
             true -> has[r] = has[r] & ~(1 << j)
          :: else
          fi
       fi;
       forget(); r = 0; j = 0 }
  /* the primary dies: 1 leads, and cuts the log where its own ends */
  :: atomic { primary == 0 ->
       primary = 1; waits = 0; since = 0; fetches = 0; fetches_since = 0;
       end = got[1];
       if :: got[2] > end -> got[2] = end :: else fi;
       committed = got[2]; known[1] = committed;
       has[2] = has[2] & ((1 << (end + 1)) - 1);
       i = end + 1;
       do :: i <= RECORDS -> kind[i] = 0; arg[i] = 0; holds[i] = 0; i++ :: else -> break od;
       i = 0;
#if !defined(CLOCK_WAITS) && !defined(EXPIRY_BY_CLOCK_ONLY)
       look(1, end);
       if :: time > clock[1] -> lead = time - clock[1] :: else fi;
       forget();
#endif
       clock[0] = CLOCK; got[0] = 0; has[0] = 0; known[0] = 0; note[0] = 0 }
  od
}
