/* A survivor refills a second member (reconfiguration.md, "Refilling a second member").

   Three servers hold a shard with `min_replicas` 2. A log is a set of writes. Servers
   restart, perhaps with an old copy of their pool or with an empty one. The coordinator
   may take any of them for absent at any time. It may be replaced, also with an old copy
   of its store. An ordinary change needs two survivors. A refill seals one, lets another
   server copy its log, and then stores the configuration of both.

   1. Each member of a new configuration has every acknowledged write. So the members
      that it excludes are needed no longer.
   2. No read misses an acknowledged write.

   A server reads on the coordinator's lease if each ordinary change includes itself or a
   member whose cell it checks. The times of peer leases are in peer_lease.pml.

   RESTARTED_SOURCE   lets a restarted survivor be the source.
   STORED_BEFORE_COPY stores the configuration before the copy is complete.
   REFILLED_IN_QUORUM counts the refilled server as a survivor, so no lease is waited for.
   NO_WITNESS         needs no second pool to confirm the store.
   NEW_POOL_WITNESS   counts a pool that the store has accepted, but that never was a member. */
#define N 3
#define NONE 255
#ifndef WRITES
#define WRITES 1
#endif
#ifndef CHANGES
#define CHANGES 3
#endif
#define BIT(server) (1 << (server))
#define HAS(set, server) (((set) >> (server)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))
#define EACH(rule) :: rule(0, 1, 2) :: rule(1, 2, 0) :: rule(2, 0, 1)
#define EACH_PAIR(rule) EACH(rule) :: rule(0, 2, 1) :: rule(1, 0, 2) :: rule(2, 1, 0)

/* Servers. `view`: the members of the epoch in which it is active; 0: it is in none. */
byte writes[N], adopted[N], view[N] = 7;
byte kept_running = 7, leased = 7, new_pool;
/* The store, and its old copy. `known_new`: servers whose new pool has been a member. */
byte epoch, members = 7, known_new;
byte old_epoch = NONE, old_members, old_known_new;
/* The leader. */
byte heard, source = NONE;
byte acknowledged, written, changes;
bool pool_failed, store_replaced;

#define KNOWN(s) (HAS(new_pool, s) == HAS(known_new, s))
#define IN_EPOCH_OF(s, other) (view[other] != 0 && adopted[other] == adopted[s])
#define CONFIRMS(s, other) (!HAS(view[s], other) || IN_EPOCH_OF(s, other))
/* A report of a newer epoch stops a leader that has an old store. */
#define REPORTS(s) (adopted[s] <= epoch)
#define SURVIVOR(s) (HAS(members, s) && KNOWN(s) && REPORTS(s))

#ifdef NEW_POOL_WITNESS
#define WITNESS(s) (KNOWN(s) || !HAS(members, s))
#else
#define WITNESS(s) KNOWN(s)
#endif
#ifdef NO_WITNESS
#define STORE_IS_CONFIRMED true
#else
#define STORE_IS_CONFIRMED (COUNT(heard) >= 2)
#endif
#ifdef RESTARTED_SOURCE
#define MAY_BE_SOURCE(s) true
#else
#define MAY_BE_SOURCE(s) HAS(kept_running, s)
#endif
#ifdef STORED_BEFORE_COPY
#define HAS_ALL(s) true
#else
#define HAS_ALL(s) (writes[s] == writes[source])
#endif
#ifdef REFILLED_IN_QUORUM
#define LEASE_IS_OVER(s) true
#else
#define LEASE_IS_OVER(s) (!HAS(leased, s))
#endif

inline Begin(set) {
  changes++;
  epoch = changes;
  members = set;
  known_new = known_new | (new_pool & members);
  kept_running = kept_running | members;
  leased = leased | members;
  source = NONE;
  for (i : 0 .. N - 1) {
    if
    :: HAS(members, i) ->
       assert((writes[i] & acknowledged) == acknowledged);
       adopted[i] = epoch;
       view[i] = members
    :: else
    fi
  }
  i = 0
}

inline Restart(s) {
  view[s] = 0;
  kept_running = kept_running & ~BIT(s);
  leased = leased & ~BIT(s);
  source = (source == s -> NONE : source)
}

#define WRITE(a, b, c) atomic { \
  written < WRITES && view[a] != 0 && CONFIRMS(a, b) && CONFIRMS(a, c) -> \
  writes[a] = writes[a] | BIT(written); \
  writes[b] = writes[b] | (HAS(view[a], b) << written); \
  writes[c] = writes[c] | (HAS(view[a], c) << written); \
  acknowledged = acknowledged | BIT(written); written++ }
#define READ(a, b, c) atomic { \
  view[a] != 0 && HAS(leased, a) && (view[a] != 7 || IN_EPOCH_OF(a, b) || IN_EPOCH_OF(a, c)) -> \
  assert((writes[a] & acknowledged) == acknowledged) }
#define EXPIRE(a, b, c) atomic { HAS(leased, a) -> leased = leased & ~BIT(a) }
#define EMPTY_POOL(a, b, c) atomic { \
  !pool_failed -> pool_failed = true; Restart(a); writes[a] = 0; adopted[a] = 0; new_pool = BIT(a) }
#define OLD_POOL(a, b, c) atomic { !pool_failed -> pool_failed = true; Restart(a); writes[a] = 0 }
#define HEAR(a, b, c) atomic { !HAS(heard, a) && REPORTS(a) && WITNESS(a) -> heard = heard | BIT(a) }
/* Of `a` and `b`; `c` joins or is excluded. */
#define CHANGE(a, b, c) atomic { \
  changes < CHANGES && SURVIVOR(a) && SURVIVOR(b) -> \
  writes[a] = writes[a] | writes[b]; writes[b] = writes[a]; \
  if \
  :: REPORTS(c) -> writes[c] = writes[a]; Begin(7) \
  :: Begin(7 - BIT(c)) \
  fi }
#define SEAL(a, b, c) atomic { \
  source != a && SURVIVOR(a) && MAY_BE_SOURCE(a) && STORE_IS_CONFIRMED -> source = a; view[a] = 0 }
#define TARGET(s) (REPORTS(s) && (!HAS(members, s) || !KNOWN(s)))
#define COPY(a, b, c) atomic { source == a && TARGET(b) -> view[b] = 0; writes[b] = writes[a] }
#define REFILL(a, b, c) atomic { \
  changes < CHANGES && source == a && TARGET(b) && HAS_ALL(b) && LEASE_IS_OVER(c) -> \
  Begin(7 - BIT(c)) }

active proctype World() {
  byte i;
end:
  do
  EACH(WRITE)
  EACH(READ)
  EACH(EXPIRE)
  EACH(EMPTY_POOL)
  EACH(OLD_POOL)
  EACH(HEAR)
  EACH(CHANGE)
  EACH(SEAL)
  EACH_PAIR(COPY)
  EACH_PAIR(REFILL)
  :: atomic { heard != 0 -> heard = 0; source = NONE }
  :: atomic {
       old_epoch == NONE ->
       old_epoch = epoch; old_members = members; old_known_new = known_new
     }
  :: atomic {
       old_epoch != NONE && !store_replaced ->
       store_replaced = true; heard = 0; source = NONE;
       epoch = old_epoch; members = old_members; known_new = old_known_new
     }
  od
}
