/* Two histories of a shard never merge unnoticed (reconfiguration.md, "Branches").

   Four pools hold a shard with `min_replicas` 2. A log is a set of writes. The coordinator
   sees any of the pools at any time. A change has two survivors, or one that has kept
   running and refills another pool. One copy is made of all pools and of the store, and
   parts of it are put back. So an epoch's number may be used twice. The first epochs may
   have no ids, as in pools that were written below version 15.

   1. The members of a configuration have equal logs.
   2. A pool gives up an acknowledged write only if an operator has rejected its branch.
   3. The shard stops only after an old copy was put back, and not for a rejected branch.
   4. A marked store loses no write while no pool is an old copy, and a current store
      none while at most one is.

   1 and 2 hold for epochs that have ids.

   NUMBERS_ONLY     compares epochs by their numbers.
   CUT_UNCHECKED    takes each pool of an ancestor epoch for a prefix of the log.
   MISSING_ID_STOPS takes an epoch without an id for another branch.
   REJECTED_STOPS   forgets what the operator has rejected.
   REJECTED_KEPT    lets a learner keep the log of a rejected branch.
   MARK_NEEDS_TWO   lets two members confirm a marked store. */
#define N 4
#ifndef CHANGES
#define CHANGES 3
#endif
#ifndef WRITES
#define WRITES 1
#endif
#define SKIPPED 10
#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define EACH(rule) :: rule(0) :: rule(1) :: rule(2) :: rule(3)
#define WITH(rule, a, b, c, d) :: rule(a, b) :: rule(a, c) :: rule(a, d)
#define EACH_PAIR(rule) \
  WITH(rule, 0, 1, 2, 3) WITH(rule, 1, 0, 2, 3) WITH(rule, 2, 0, 1, 3) WITH(rule, 3, 0, 1, 2)

/* Configurations. The index stands for the id. `lineage`: itself and its ancestors;
   `first`: the first epoch that its lineage covers; `base`: the writes below its cut. */
byte number[CHANGES + 1], members[CHANGES + 1], lineage[CHANGES + 1], first[CHANGES + 1];
byte base[CHANGES + 1], with_id, changes;
/* Pools, the store, and their copies. */
byte at[N], writes[N], running = 7, store;
byte old_at[N], old_writes[N], old_store;
byte acknowledged, written, old_pools;
bool raised, copied, store_is_old, marked, was_marked, stopped, chosen;

#define COVERS(c, e) (HAS(with_id, c) && first[c] <= number[e] && number[e] <= number[c])
#ifdef MISSING_ID_STOPS
#define OTHER_ID(c, e) \
  (HAS(with_id, c) && number[e] <= number[c] && !HAS(lineage[c] & with_id, e))
#elif defined(NUMBERS_ONLY)
#define OTHER_ID(c, e) false
#else
#define OTHER_ID(c, e) (COVERS(c, e) && HAS(with_id, e) && !HAS(lineage[c], e))
#endif
#ifdef CUT_UNCHECKED
#define WAS_CUT(p) false
#else
#define WAS_CUT(p) (at[p] != store && COVERS(store, at[p]) && \
  HAS(lineage[store] & with_id, at[p]) && (writes[p] & ~base[store]) != 0)
#endif
#define FORKED(p) (OTHER_ID(store, at[p]) || OTHER_ID(at[p], store) || WAS_CUT(p))
#define REJECTED(p) (number[store] >= SKIPPED && number[at[p]] < SKIPPED)
#ifdef REJECTED_KEPT
#define COPIES_ALL(p) false
#else
#define COPIES_ALL(p) (HAS(with_id, at[p]) != COVERS(store, at[p]))
#endif
/* A newer epoch stops a leader that has an old store. */
#define FITS(p) (!FORKED(p) && number[at[p]] <= number[store])
#define SURVIVOR(p) (HAS(members[store], p) && FITS(p) && number[at[p]] == number[store])
#define MAY_CHANGE (changes < CHANGES && !stopped && !marked)
#define SERVES(p) (!HAS(members[store], p) || (HAS(running, p) && at[p] == store))
#define CONFIRMS(p) (HAS(members[store], p) && FITS(p))
#define CONFIRMED (CONFIRMS(0) + CONFIRMS(1) + CONFIRMS(2) + CONFIRMS(3))
#ifdef MARK_NEEDS_TWO
#define NEEDED 2
#else
#define NEEDED (members[store] == 7 -> 3 : 2)
#endif

inline Begin(a, b, epoch) {
  changes++;
  number[changes] = epoch;
  members[changes] = BIT(a) | BIT(b);
  lineage[changes] = lineage[store] | BIT(changes);
  first[changes] = (HAS(with_id, store) -> first[store] : number[changes]);
  base[changes] = writes[a];
  with_id = with_id | (raised << changes);
  store = changes;
  at[a] = store;
  at[b] = store;
  running = members[store]
}
#define KEEPS_ALL(a) assert((old_pools & (old_pools - 1)) || \
  (store_is_old && (old_pools || !was_marked)) || writes[a] == acknowledged)

#define CHANGE(a, b) d_step { \
  a < b && MAY_CHANGE && SURVIVOR(a) && SURVIVOR(b) -> \
  assert(at[a] == at[b] || !HAS(with_id, at[a]) || !HAS(with_id, at[b]) || !HAS(with_id, store)); \
  writes[a] = writes[a] | writes[b]; writes[b] = writes[a]; KEEPS_ALL(a); \
  Begin(a, b, number[store] + 1) }
/* A learner keeps its log, unless it must copy everything. */
#define REFILL(a, b) d_step { \
  MAY_CHANGE && SURVIVOR(a) && HAS(running, a) && !HAS(members[store], b) && FITS(b) -> \
  assert((writes[b] & ~writes[a]) == 0 || (REJECTED(b) && COPIES_ALL(b)) || \
         !HAS(with_id, at[b]) || (!COVERS(store, at[b]) && COPIES_ALL(b))); \
  writes[b] = writes[a]; KEEPS_ALL(a); \
  Begin(a, b, number[store] + 1) }
#define MEET(p) d_step { \
  !stopped && FORKED(p) -> assert((store_is_old || old_pools) && !REJECTED(p)); \
  stopped = true; running = 0 }
#ifdef REJECTED_STOPS
#define BEGIN_ANEW skip
#else
#define BEGIN_ANEW first[store] = SKIPPED
#endif
#define CHOOSE(p) d_step { \
  stopped && !chosen && changes < CHANGES -> \
  stopped = false; chosen = true; marked = false; store = at[p]; Begin(p, p, SKIPPED); BEGIN_ANEW }
#define OLD_POOL(p) d_step { \
  copied && !chosen && (at[p] != old_at[p] || writes[p] != old_writes[p]) -> \
  old_pools = old_pools | BIT(p); at[p] = old_at[p]; writes[p] = old_writes[p]; \
  running = running & ~BIT(p) }
#define OLD_STORE(mark) d_step { \
  copied && !store_is_old && !chosen && store != old_store -> \
  store_is_old = true; marked = mark; was_marked = mark; store = old_store; stopped = false }

active proctype World() {
  byte i;
  atomic {
    members[0] = 7;
    lineage[0] = 1;
    if
    :: raised = true; with_id = 1
    :: skip
    fi
  }
end:
  do
  EACH_PAIR(CHANGE)
  EACH_PAIR(REFILL)
  EACH(MEET)
  EACH(CHOOSE)
  EACH(OLD_POOL)
  :: OLD_STORE(false)
  :: OLD_STORE(true)
  :: d_step { !raised -> raised = true }
  :: d_step { marked && CONFIRMED >= NEEDED -> marked = false }
  :: d_step {
       written < WRITES && SERVES(0) && SERVES(1) && SERVES(2) && SERVES(3) ->
       for (i : 0 .. N - 1) { writes[i] = writes[i] | (HAS(members[store], i) << written) }
       acknowledged = acknowledged | BIT(written); written++; i = 0
     }
  :: d_step {
       !copied ->
       for (i : 0 .. N - 1) { old_at[i] = at[i]; old_writes[i] = writes[i] }
       old_store = store; copied = true; i = 0
     }
  od
}
