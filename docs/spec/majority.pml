/* `--syncs majority` (protocol.md, section 7): a record commits when all members have it in
   memory, and all but the spare ones have it on their disks.

   Each log is a prefix of the shard's log, so it is a number. A restart leaves a server what
   its disk has. A disk can be lost, a record on it can become corrupt, and any members can
   be absent from a change. With SWITCHES, the operator turns the policy on and off at any
   time. With INTERVAL, replica 0 confirms records that are only in its memory. With COPIES,
   disks go back to earlier states of the present epoch, and restarted logs fetch their ends
   from each other; to save states, nothing is then written or synced after the first fault.
   Restarts and changes are not bounded.

   The first block sets the world. Every other #ifdef is a rule broken on purpose. */
#ifndef N
#define N 3
#endif
#ifndef Q /* min_replicas */
#define Q 2
#endif
#ifndef WRITES
#define WRITES 2
#endif
#ifndef LOSSES
#define LOSSES 0
#endif
#ifndef CORRUPTIONS
#define CORRUPTIONS 0
#endif
#ifndef COPIES
#define COPIES 0
#endif
#ifndef SWITCHES
#define SWITCHES 0
#endif
#ifndef INTERVAL
#define INTERVAL 0
#endif
#ifndef ONE_CHANGE /* 1: the run ends with the first cut */
#define ONE_CHANGE 0
#endif
#define WINDOW 2

#define EACH for (r : 0 .. N - 1)
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define MIN(a, b) ((a) < (b) -> (a) : (b))
#define IS_AWAY(i) ((away >> i) & 1)
#define IS_INTACT(i) (member[i] && !IS_AWAY(i) && !unusable[i])
#define TELLS(i) (restarted[i] && may_lag[i] -> MIN(replicated[i], has[i]) : 0)
#ifdef OLD_COPY_COUNTS
#define IS_SOURCE(i) IS_INTACT(i)
#else
#define IS_SOURCE(i) (IS_INTACT(i) && !(restarted[i] && has[i] < on_all_disks))
#endif
#define UNKNOWN 255
#define RUNS(i) (!restarted[i] && !sealed[i])
#define MAY_WRITE (!COPIES || RUNS(0) && RUNS(1) && RUNS(2))
#if defined(PLAIN_MAJORITY)
#define NEEDED(count) ((count) / 2 + 1)
#elif defined(ONE_SYNC)
#define NEEDED(count) 1
#else
#define NEEDED(count) MIN(count, MAX(Q, (count) - MIN(Q, count) + 1))
#endif
#ifdef MEMORY_COUNTS
#define SPARE(count) (policy -> (count) - NEEDED(count) : 0)
#else
#define SPARE(count) (policy && !(INTERVAL && member[0]) -> (count) - NEEDED(count) : 0)
#endif

byte end, acked;     /* of the primary's log, and of what was acknowledged */
byte whole;          /* A of the stored configuration */
byte spare;          /* stored with the configuration */
bit policy = 1;      /* as the operator wants it */
byte has[N], disk[N];
byte floor[N];       /* on the disk: a bad record below it is known to be corrupt */
byte last_sync[N];   /* where the newest sync began; the protocol does not see this */
byte sync_end[N];    /* in the commit cell on the disk, or UNKNOWN if that is corrupt */
byte replicated[N];  /* in that cell: what all disks had */
/* The protocol does not see these two. A copy is stale if it is missing something that each
   original disk knows to be replicated. */
bit is_copy[N], is_stale[N];
bit member[N] = 1, restarted[N], unusable[N];
bit sealed[N];       /* takes no further record in this epoch */
bit may_lag[N];      /* on the disk */
byte members = N;
bit undecidable;     /* a record of a disk's last sync has become corrupt */
bit over;
byte writes, losses, corruptions, copies, switches;
hidden byte r, n, synced, best, sources, lagging, complete, absent, assumed;
hidden byte on_all_disks, unused_from, copied, recent;

inline commit() {
  n = 0; synced = 0;
  EACH { n = n + (member[r] && has[r] > acked && !restarted[r]);
         synced = synced + (member[r] && (disk[r] > acked || INTERVAL && r == 0 && has[r] > acked)) }
#ifdef RECEIPT_NOT_AWAITED
  n = members;
#endif
  if :: n == members && synced >= members - spare ->
        acked++; n = 0;
        EACH { n = n + (member[r] && disk[r] >= acked);
               /* Each member serves reads, so it must know of the write. */
               assert(!member[r] || has[r] >= acked) }
        assert(n >= MIN(Q, members - (INTERVAL && member[0])))
     :: else fi
}

/* The watermark comes with a request to sync, which a sync need not wait for. */
inline sync(has_watermark) {
  if :: has_watermark -> n = disk[i];
        EACH { n = (member[r] -> MIN(n, disk[r]) : n) }
        replicated[i] = MAX(replicated[i], n)
     :: else fi;
  last_sync[i] = disk[i];
#ifndef FLOOR_TRAILS
  floor[i] = disk[i];
#endif
#ifdef UNSYNCED_IN_FLOOR
  floor[i] = MAX(floor[i], MIN(acked, has[i]));
#endif
#ifdef END_OF_SYNC_BEFORE
  sync_end[i] = disk[i];
  disk[i]++;
#else
  disk[i]++;
  sync_end[i] = disk[i];
#endif
  /* Otherwise a restart would call an intact log corrupt. */
  assert(floor[i] <= disk[i])
}

/* In a change, or at a graceful shutdown. */
inline seal() {
  disk[i] = has[i]; floor[i] = has[i]; last_sync[i] = has[i];
#ifdef MARK_BEFORE_REVOKE
  sealed[i] = restarted[i];
#else
  sealed[i] = 1;
#endif
#ifdef RESTARTED_IS_CLEAN
  may_lag[i] = 0
#else
  may_lag[i] = may_lag[i] && restarted[i]
#endif
}

inline restart() { has[i] = disk[i]; restarted[i] = member[i]; sealed[i] = 0 }

/* The disk has gone back to `disk[i]`, with the cell of that time. */
inline put_back() {
  floor[i] = MIN(floor[i], disk[i]); last_sync[i] = disk[i]; sync_end[i] = disk[i];
  replicated[i] = MIN(replicated[i], disk[i]); may_lag[i] = 1; is_copy[i] = 1; n = 1;
  EACH { n = n && (!member[r] || is_copy[r] || unusable[r] || disk[i] < replicated[r]) }
  is_stale[i] = n;
  restart()
}

/* A log of the epoch that has restarted fetches its end from `j`, and syncs it. */
#ifdef OLD_COPY_FETCHES
#define MAY_FETCH true
#else
#define MAY_FETCH (has[i] >= TELLS(j))
#endif
inline fetch() {
  has[i] = has[j]; disk[i] = has[j];
  if :: is_copy[j] -> is_stale[i] = is_stale[i] && is_stale[j] :: else fi
}

/* The bits of `away` say who takes no part. */
inline change(consent) {
  sources = 0; lagging = 0; complete = 0; best = 0; n = 0;
  on_all_disks = 0; unused_from = 0; copied = 0; recent = 0;
  EACH { on_all_disks = (IS_INTACT(r) -> MAX(on_all_disks, TELLS(r)) : on_all_disks) }
  EACH {
    if :: IS_SOURCE(r) ->
            unused_from = MAX(unused_from, sync_end[r]);
            copied = copied + is_copy[r]; recent = recent + (is_copy[r] && !is_stale[r]);
            sources++; lagging = lagging + may_lag[r]; n = n + (disk[r] < has[r] || !sealed[r]);
            if :: has[r] >= whole -> best = MAX(best, has[r]); complete++ :: else fi
       :: else fi }
  absent = members - sources;
  /* No log rules itself out. */
  assert(sources > 0 || on_all_disks == 0);
#ifdef WANTED_POLICY_DECIDES
  assumed = SPARE(members);
#else
  assumed = spare;
#endif
#define ALL_MAY_LAG (assumed > 0 && lagging == sources)
#ifdef LAGGING_LOG_DECIDES
#define NAMES_LOSS false
#else
#define NAMES_LOSS (ALL_MAY_LAG && sources <= assumed)
#endif
#ifdef NOT_SKIPPED
#define SKIPS NAMES_LOSS
#else
#define SKIPS (ALL_MAY_LAG && absent > 0)
#endif
  unused_from = (NAMES_LOSS -> best + WINDOW : (SKIPS -> MIN(unused_from, best + WINDOW) : 0));
/* Nobody can notice these copies: no original is there, or they have all that one knows of. */
#define UNNOTICED_COPY (recent > 0 || copied == sources)
  if
  :: n == 0 && complete > 0 && (consent || (sources >= MIN(Q, members) && !NAMES_LOSS)) ->
     /* An unnamed loss takes a corrupt last sync, and a member that is missing. */
     assert(best >= acked || NAMES_LOSS || (undecidable && absent > 0) || UNNOTICED_COPY);
     /* No version of an acknowledged write is used again. Without spare syncs, one
        corrupt survivor is the known exception (lone_source.pml). */
     assert(best >= acked || unused_from >= acked || (spare == 0 && sources == 1) || UNNOTICED_COPY);
     /* A power loss alone skips nothing. */
     assert(unused_from <= best || NAMES_LOSS || corruptions > 0);
     end = best; whole = best; acked = MIN(acked, best); members = sources;
     EACH { member[r] = IS_SOURCE(r) }
     spare = SPARE(members);
     EACH {
       /* Short logs have fetched their ends (tail_fetch.pml). */
       has[r] = (member[r] -> best : 0); disk[r] = has[r]; floor[r] = has[r]; last_sync[r] = has[r];
       sync_end[r] = has[r]; replicated[r] = 0; is_copy[r] = 0; is_stale[r] = 0;
#ifndef CLEAN_MARK_KEPT
       may_lag[r] = member[r] && spare > 0;
#endif
       restarted[r] = 0; unusable[r] = 0; sealed[r] = 0 }
     undecidable = 0; over = ONE_CHANGE
  /* With all servers back, one faulty disk never needs an operator. */
  :: else -> assert(n > 0 || away != 0 || losses + corruptions + copies > 1 || members < N)
  fi
}

active proctype World() {
  byte i, j, away;
  d_step { spare = SPARE(N); EACH { may_lag[r] = spare > 0 }; skip }
  do
  :: over -> break
  :: d_step { !over && writes < WRITES && MAY_WRITE -> n = end;
       EACH { n = (member[r] -> MIN(n, disk[r]) : n) }
       if :: end < n + WINDOW -> writes++; end++;
#if COPIES
               EACH { has[r] = (member[r] -> end : 0) }; skip
#endif
          :: else fi }
  :: d_step { !over && acked < end -> commit() }
  :: d_step { !over && switches < SWITCHES -> switches++; policy = !policy }
  :: atomic { !over -> select(i : 0 .. N - 1);
       if :: member[i] && !restarted[i] && !sealed[i] && has[i] < end -> has[i]++
          :: d_step { disk[i] < has[i] && MAY_WRITE -> sync(false) }
#if COPIES
          :: d_step { disk[i] < has[i] && MAY_WRITE -> sync(true) }
          :: copies < COPIES && member[i] && !is_copy[i] && disk[i] > whole -> copies++;
               do :: disk[i] > whole + 1 -> disk[i]-- :: disk[i]--; break od; skip;
               d_step { put_back() }
          :: member[i] && restarted[i] && !unusable[i] -> select(j : 0 .. N - 1);
               if :: d_step { member[j] && sealed[j] && !unusable[j] && has[i] < has[j] && MAY_FETCH ->
                              fetch() }
                  :: skip fi; j = 0
#endif
          :: d_step { member[i] && !sealed[i] -> seal() }
          :: d_step { member[i] && !(INTERVAL && i == 0) -> restart() }
          :: d_step { losses < LOSSES && member[i] -> losses++; disk[i] = 0; floor[i] = 0;
               last_sync[i] = 0; sync_end[i] = 0; replicated[i] = 0; unusable[i] = 1; restart() }
          :: corruptions < CORRUPTIONS && disk[i] > 0 -> corruptions++;
               do :: disk[i] > 1 -> disk[i]-- :: disk[i]--; break od;
#ifdef OLDER_CELL_COUNTS
               if :: sync_end[i] = last_sync[i] :: skip fi;
#else
               if :: sync_end[i] = UNKNOWN :: skip fi;
#endif
               d_step { unusable[i] = unusable[i] || disk[i] < floor[i];
                        undecidable = undecidable || disk[i] >= last_sync[i]; restart() }
          :: d_step { !member[i] -> /* It learns, and joins by a change that seals all. */
               n = 0; EACH { n = n + (member[r] && (restarted[r] || has[r] < end)) }
               if :: n == 0 -> member[i] = 1; members++; whole = end; spare = SPARE(members);
                       EACH { has[r] = (member[r] -> end : 0); disk[r] = has[r]; floor[r] = has[r];
                              last_sync[r] = has[r]; sync_end[r] = has[r]; replicated[r] = 0;
                              sealed[r] = 0; may_lag[r] = member[r] && spare > 0 };
                       skip
                  :: else fi }
          :: skip
       fi; i = 0 }
  :: atomic { !over -> select(i : 0 .. (1 << N) - 1); away = i; i = 0;
       if :: d_step { change(0) } :: d_step { change(1) } fi;
       away = 0 }
  od
}
