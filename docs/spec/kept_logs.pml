/* A pool keeps commits that the shard has lost (reconfiguration.md, "Kept logs").

   Three pools hold a shard. A log is a set of writes, and its length is their number. A lineage
   is a set of entries, of which the store remembers the newest ENTRIES. A recovery continues
   from any pool, names a loss, and begins the lineage anew. It may have lost the store, with
   the earlier losses and verdicts.

   1. A log with a write that the shard lacks is overwritten only after its release.
   2. A log is kept only if the shard lacks one of its writes, or if the store has forgotten
      an entry or was lost.

   UNCOVERED_IS_FREE   overwrites a log that has no entry in common with the store.
   LOSS_PROVES         overwrites such a log if it ends below the start of the last loss.
   LOSS_FORGETS        lets the store forget the entries from before a loss.
   RELEASE_COVERS_ALL  lets the release of one log count for all logs that are no newer. */
#define N 3
#ifndef CHANGES
#define CHANGES 4
#endif
#define WRITES 3
#define ENTRIES 3
#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4) + HAS(set, 5))
#define EACH(rule) :: rule(0) :: rule(1) :: rule(2)

/* Entries. The index stands for the id. */
byte start[CHANGES + 1], changes;
/* Pools. `at`: the newest entry of the pool. */
byte writes[N], lineage[N] = 1, at[N];
/* The store, and the shard's log. `all` includes the entries from before losses. */
byte members = 7, own = 1, all = 1, log, written, loss_start, released, released_at;
bool has_lost, has_forgotten;
hidden byte i, proven, common;

inline Install() {
  for (i : 0 .. N - 1) {
    if
    :: HAS(members, i) -> writes[i] = log; lineage[i] = own; at[i] = changes
    :: else
    fi
  }
  i = 0
}

inline AddEntry() {
  changes++;
  start[changes] = SIZE(log);
  own = own | BIT(changes);
  all = all | BIT(changes);
  if
  :: SIZE(all) > ENTRIES -> all = all & (all - 1); own = own & all; has_forgotten = true
  :: else
  fi;
  Install()
}

/* Sets `proven` to the length below which the log of `p` is the shard's. */
inline Compare(p) {
  common = 255;
  for (i : 0 .. CHANGES) { common = (HAS(lineage[p] & all, i) -> i : common) }
  proven = (common == 255 -> 0 : WRITES);
  for (i : 0 .. CHANGES) {
    proven = (i > common && HAS(lineage[p] | all, i) && start[i] < proven -> start[i] : proven)
  }
#ifdef UNCOVERED_IS_FREE
  proven = (common == 255 -> WRITES : proven)
#elif defined(LOSS_PROVES)
  proven = (common == 255 && has_lost -> loss_start : proven)
#endif
}

#ifdef RELEASE_COVERS_ALL
#define IS_RELEASED(p) (released != 0 && at[p] <= released_at)
#else
#define IS_RELEASED(p) HAS(released, p)
#endif
#define LACKS(p) ((writes[p] & ~log) != 0)

#define RETURN(p) d_step { \
  !HAS(members, p) -> Compare(p); \
  if \
  :: SIZE(writes[p]) <= proven || IS_RELEASED(p) -> \
     assert(!LACKS(p) || HAS(released, p)); \
     members = members | BIT(p); released = released & ~BIT(p); Install() \
  :: else -> assert(LACKS(p) || has_forgotten) \
  fi }
#define RELEASE(p) d_step { \
  !HAS(members, p) && LACKS(p) -> released = released | BIT(p); released_at = at[p] }
#define LEAVE(p) d_step { HAS(members, p) && members != BIT(p) -> members = members & ~BIT(p) }
inline Recover(p, loses_store) {
  /* A store that survives knows only its own past, which may not be that of the pool. */
  has_forgotten = has_forgotten || loses_store || (all & ~lineage[p]) != 0 ||
                  (lineage[p] & ~all) != 0;
#ifdef LOSS_FORGETS
  all = 0;
#else
  all = lineage[p];
#endif
  released = (loses_store -> 0 : released);
  members = BIT(p); log = writes[p]; own = 0;
  has_lost = true; loss_start = SIZE(log);
  AddEntry()
}
#define RECOVER(p) d_step { changes < CHANGES -> Recover(p, false) }
#define RECOVER_WITHOUT_STORE(p) d_step { changes < CHANGES -> Recover(p, true) }

active proctype World() {
end:
  do
  EACH(RETURN)
  EACH(RELEASE)
  EACH(LEAVE)
  EACH(RECOVER)
  EACH(RECOVER_WITHOUT_STORE)
  :: d_step { changes < CHANGES -> AddEntry() }
  :: d_step { written < WRITES -> log = log | BIT(written); written++; Install() }
  od
}
