/* One clock for each shard (node/README.md, section 14): how long a TTL lasts
   through restarts, stopped clocks, late records, failovers, learners and a
   split. expiry.pml checks that replicas agree on what has expired.

   One put is watched, and its TTL may be any. It ends early if the primary's
   clock ever passes `allowed`: the clock at the put, plus the time since. A
   fast tick stands for the 200 in which a correction of 0.5 % gains one.

   There is one log, of which replica r has learned known[r] records. A restart
   is one step, and the outage is the time until the next epoch. A primary knows
   the wall clocks of all hosts without delay, and at least one of them is right.

   Bounds: N, TICKS, CHANGES, RESTARTS, PAUSES. SET_BACK: the cluster has
   started with a clock that is behind the log. AHEAD: the coordinator's clock
   has jumped forward. STEPS: so often the clock of host 0, which also runs the
   coordinator, steps, slews or is corrected. LEARNERS and SPLIT add those, and
   PLAIN a put without a TTL, which follows no time record and sets no clock.
   LEAPS: so often a replica finds that its machine's clock has leapt, either
   because it has slept, or because all clocks of host 0 have jumped.
   Every other #ifdef is a rule broken on purpose. */
#ifndef N
#define N 2
#endif
#ifndef TICKS
#define TICKS 3
#endif
#ifndef CHANGES
#define CHANGES 2
#endif
#ifndef RESTARTS
#define RESTARTS 2
#endif
#ifndef PAUSES
#define PAUSES 0
#endif
#ifndef STEPS
#define STEPS 0
#endif

#ifndef LEAPS
#define LEAPS 0
#endif

#define L (CHANGES + TICKS + 6)
#define NONE 255
#define RECENT 1 /* a put needs no time record if the last is no older */
#define MAXIMUM(a, b) ((a) > (b) -> (a) : (b))
#define MINIMUM(a, b) ((a) < (b) -> (a) : (b))
#define EACH(r) for (r : 0 .. N - 1)

/* The log: the ordered time and its lag, as of each record. */
byte ordered[L], lag[L], length;
byte put_at = NONE, plain_at = NONE;
byte start; /* T */
#define ORDERED ordered[length - 1]

byte told;      /* the coordinator's clock */
byte server[N]; /* follows it */
byte wall[N];   /* the wall clock of the replica's host */
byte count[N];  /* the shard's clock at this replica */
bit runs[N];    /* the replica has one */
byte doubted[N]; /* what the machine's clock has shown since before a leap */
byte before[N];  /* the latest clock before that leap */
bit member[N];
byte known[N];
byte primary;

mtype = { WHOLE, COPIES, HAS_TIME, SERVES };
mtype split = WHOLE; /* from COPIES on, the replicas are the child's */
byte parent;         /* the parent's clock */
#define IS_SERVING (primary != NONE && (split == WHOLE || split == SERVES))
#ifdef PUT_IN_DOUBT
#define MAY_ORDER IS_SERVING
#else
#define MAY_ORDER (IS_SERVING && doubted[primary] == 0)
#endif

byte ticks, changes, restarts, pauses, steps, leaps;
#define TRUE_TIME (10 + ticks)
bit has_put, has_plain, has_swept, was_fast;

/* Ghosts. `due` is the least that the primary's clock must show. */
byte allowed = NONE, due;
bit was_wrong; /* some clock, at some time */

hidden byte i, gain, lacking, any, earliest, latest;

inline read_clocks() {
  earliest = told;
  latest = server[primary]; /* with two hosts, the coordinator is left out */
  EACH(i) {
#if defined(OUTAGE_BY_TWO_CLOCKS)
    earliest = MINIMUM(earliest, wall[primary]);
#elif !defined(OUTAGE_BY_COORDINATOR)
    earliest = MINIMUM(earliest, wall[i]);
#endif
#if defined(LAG_BY_SERVER)
    latest = server[primary]
#elif defined(LAG_BY_TWO_CLOCKS)
    latest = MAXIMUM(MAXIMUM(latest, told), wall[primary])
#else
    latest = MAXIMUM(latest, wall[i])
#endif
  }
}
#define BEYOND(a, b) ((a) > (b) -> (a) - (b) : 0)

inline append(time) {
  assert(length == 0 || time >= ORDERED); /* no expired key returns */
  ordered[length] = time;
  read_clocks();
  lag[length] = BEYOND(latest, time);
  length++;
  known[primary] = length
}

inline append_put() {
  ordered[length] = ORDERED;
  lag[length] = lag[length - 1];
  length++;
  known[primary] = length
}

inline end_doubt(r) { doubted[r] = 0; before[r] = 0 }
inline forget(r) { runs[r] = 0; count[r] = 0; end_doubt(r) }

inline cut_at(end) {
  do
  :: length > end -> length--; ordered[length] = 0; lag[length] = 0
  :: else -> break
  od;
  plain_at = (plain_at < length -> plain_at : NONE);
  EACH(i) { known[i] = (known[i] > length -> length : known[i]) }
}

inline find_lacking() {
  lacking = 0;
  EACH(i) { /* a plain put that is late costs no time */
    lacking = lacking || (member[i] && known[i] + (known[i] == plain_at) < length)
  }
}

inline learn(r) {
  if
  /* A record of an earlier epoch may be days old. */
  :: known[r] != plain_at && (runs[r] || known[r] >= start) ->
     if
#ifdef ONLY_TIME_RECORDS
     :: known[r] == put_at
#endif
#ifdef OLD_BACKUP
     :: r == 1 && count[r] > ordered[known[r]]
#endif
     :: else -> count[r] = ordered[known[r]]; runs[r] = 1; end_doubt(r)
     fi
  :: else
  fi;
  known[r]++
}

/* The clocks of `stopped` stand still, and `deaf` misses its directives. */
inline tick(fast, stopped, deaf) {
  ticks++;
  told++;
  EACH(i) {
    if
    :: i != stopped ->
       wall[i]++;
       gain = fast && i != deaf && server[i] + 1 < told;
       server[i] = server[i] + 1 + gain;
#if defined(CORRECTIONS_ADD)
       gain = gain + (fast && count[i] + 1 + gain < server[i]);
#else
       gain = fast && count[i] + 1 < server[i];
#endif
       count[i] = (count[i] > 0 && doubted[i] == 0 -> count[i] + 1 + gain : count[i]);
       doubted[i] = doubted[i] + (doubted[i] > 0)
    :: else
    fi
  }
  parent = (split == COPIES -> parent + 1 : 0);
  allowed = (allowed == NONE -> NONE : allowed + 1 + fast);
  /* Time is lost only while a record is late, or a clock stands still. */
  find_lacking();
  due = (due > 0 && !lacking && stopped == NONE -> due + 1 : due)
}

inline take_clock(p) {
  any = 0;
  EACH(i) { any = any || (member[i] && runs[i]) }
  /* If all were down at once, only right clocks count the outage in full. */
  due = (!any && was_wrong -> 0 : due);
  /* A replica that is in doubt hands over its count without the leap. */
  EACH(i) { due = (doubted[i] > 0 -> 0 : due) }
#ifndef NO_ADVANCE
  EACH(i) {
    if
#ifdef ADVANCE_WITHOUT_LOG
    :: member[i] && runs[i] ->
#elif defined(SHORT_LOG_IGNORED)
    :: member[i] && runs[i] && known[i] == length ->
#else
    :: member[i] && runs[i] && (put_at == NONE || known[i] > put_at) ->
#endif
       if
       :: count[i] > count[p] + doubted[p] -> count[p] = count[i]; end_doubt(p)
       :: else
       fi
    :: else
    fi
  }
#endif
  read_clocks();
#if defined(LAG_FORGOTTEN)
  count[p] = (any -> count[p] : earliest);
#elif defined(OUTAGE_IGNORED)
  count[p] = (any -> count[p] : 0);
#else
  count[p] = (any -> count[p] : BEYOND(earliest, lag[length - 1]));
#endif
  count[p] = MAXIMUM(count[p], ORDERED);
  append(count[p]);
  runs[p] = 1
}

inline begin_epoch(p) {
  changes++;
  primary = p;
  find_lacking();
  if /* the child takes over once all of its members have the time */
  :: split == HAS_TIME && !lacking -> split = SERVES
  :: else
  fi;
  cut_at(known[p]);
  start = length;
  if
  :: put_at != NONE && put_at >= length -> put_at = NONE; allowed = NONE
  :: else
  fi;
  EACH(i) { /* learners join with their copy */
    known[i] = (member[i] -> known[i] : length);
    member[i] = 1
  }
  if
  :: IS_SERVING -> take_clock(p)
  :: else -> forget(p)
  fi
}

#define TIME_PASSES (ticks < TICKS)
#define MAY_LEAP(r) (leaps < LEAPS && primary != NONE && runs[r] && doubted[r] == 0)

inline begin_doubt(r) {
  leaps++;
  read_clocks();
  before[r] = latest;
  doubted[r] = 1
}

proctype Replica(byte r) {
  do
  :: d_step { member[r] && known[r] < length -> learn(r) }
  :: d_step { /* it starts with the time of a running server */
       restarts < RESTARTS ->
       restarts++;
       forget(r);
       server[r] = server[(r + 1) % N];
       primary = (member[r] -> NONE : primary)
     }
  :: d_step {
       changes < CHANGES && member[r] &&
       (split != HAS_TIME || known[r] == length) -> begin_epoch(r)
     }
  :: d_step {
       TIME_PASSES && pauses < PAUSES && (STEPS == 0 || r == 0) ->
       pauses++;
       was_wrong = 1;
       tick(0, r, NONE)
     }
  :: d_step { /* it sleeps while its clocks run */
       TIME_PASSES && MAY_LEAP(r) -> begin_doubt(r); tick(0, NONE, NONE); doubted[r] = 1
     }
  :: d_step {
       r == 0 && MAY_LEAP(r) ->
       begin_doubt(r);
       was_wrong = 1;
       doubted[r] = 3;
       wall[r] = wall[r] + 3;
       server[r] = server[r] + 3;
       told = wall[r]
     }
  :: d_step { /* it hears of the other hosts' clocks */
       doubted[r] > 0 && primary != NONE ->
       read_clocks();
#if defined(LEAP_COUNTS)
       count[r] = count[r] + doubted[r];
#elif defined(LEAP_BY_COORDINATOR)
       count[r] = count[r] + MINIMUM(doubted[r], BEYOND(told, before[r]));
#elif !defined(LEAP_IGNORED)
       count[r] = count[r] + MINIMUM(doubted[r], BEYOND(earliest, before[r]));
#endif
       due = (was_wrong -> 0 : due);
       end_doubt(r)
     }
#ifdef AHEAD
  :: d_step { TIME_PASSES && !was_fast -> was_fast = 1; tick(1, NONE, r) }
#endif
#ifdef LEARNERS
  :: d_step {
       member[r] && primary != NONE && primary != r ->
       member[r] = 0;
#ifndef LEARNER_KEEPS_CLOCK
       forget(r)
#endif
     }
#endif
  od
}

inline set_wall(time) {
  steps++;
  was_wrong = 1;
  wall[0] = time;
  told = wall[0]
}

proctype Shard() {
  do
  :: d_step { steps < STEPS -> set_wall(TRUE_TIME + 3) }
  :: d_step { steps < STEPS -> set_wall(TRUE_TIME - 3) }
  :: d_step { steps < STEPS && wall[0] != TRUE_TIME -> set_wall(TRUE_TIME) }
  :: d_step { /* a slew also moves the clock by which the server counts */
       steps < STEPS ->
       set_wall(wall[0] + 1);
#ifdef COUNT_SLEWS
       count[0] = count[0] + runs[0];
#endif
       server[0]++
     }
  :: d_step { TIME_PASSES -> tick(0, NONE, NONE) }
#ifdef AHEAD
  :: d_step { TIME_PASSES && !was_fast -> was_fast = 1; tick(1, NONE, NONE) }
#endif
  :: d_step {
       MAY_ORDER && !has_put ->
       has_put = 1;
       read_clocks();
       /* After a pause, a put may come before news of the other clocks. That
          must do no harm unless the paused clock is corrected in an outage. */
#if STEPS == 0 || defined(LAG_NOT_RENEWED)
       latest = 0;
#endif
       if
       :: count[primary] > ORDERED + RECENT ||
          latest > count[primary] + lag[length - 1] -> append(count[primary])
       :: else
       fi;
       put_at = length;
       allowed = count[primary];
       due = (due > ORDERED -> ORDERED : due);
       append_put()
     }
#ifdef PLAIN
  :: d_step {
       IS_SERVING && !has_plain ->
       has_plain = 1;
       plain_at = length;
       append_put()
     }
#endif
  :: d_step { /* another key is due */
       MAY_ORDER && !has_swept && count[primary] > ORDERED ->
       has_swept = 1;
       append(count[primary])
     }
#ifdef SPLIT
  :: d_step { /* the child has the key, and a time from the parent's log */
       IS_SERVING && split == WHOLE && put_at != NONE ->
       split = COPIES;
       parent = count[primary];
       ordered[0] = ORDERED;
       cut_at(1);
       start = 1;
       EACH(i) { count[i] = member[i] * server[i]; runs[i] = member[i] }
       put_at = 0
     }
#ifdef CHILD_ORDERS_TIME
  :: d_step {
       split == COPIES && primary != NONE && count[primary] > ORDERED ->
       append(count[primary])
     }
#endif
  :: d_step {
       split == COPIES && primary != NONE ->
       split = HAS_TIME;
#ifdef SPLIT_ONLY_FORWARD
       parent = MAXIMUM(parent, count[primary]);
#endif
       count[primary] = MAXIMUM(parent, ORDERED);
       runs[primary] = 1;
       parent = 0;
       append(count[primary])
     }
#endif
  :: IS_SERVING && count[primary] > allowed -> assert(false) /* ends early */
  :: IS_SERVING && doubted[primary] == 0 && count[primary] < due -> assert(false) /* ends too late */
  od
}

init {
  atomic {
    told = 10;
    ordered[0] = 10;
#ifdef SET_BACK
    ordered[0] = 20;
    was_wrong = 1;
#endif
    length = 1;
    due = ORDERED;
    EACH(i) {
      server[i] = told;
      wall[i] = told;
      count[i] = ORDERED;
      runs[i] = 1;
      member[i] = 1;
      known[i] = 1;
      run Replica(i)
    }
#ifdef AHEAD
    told = 30;
    was_wrong = 1;
#endif
    run Shard()
  }
}
