/* The recovery of a lost or old store while the number of replicas changes
   (reconfiguration.md, "The number of replicas").

   One shard on some of S servers. Writes may be acknowledged at any time and
   with any min_replicas, so only members have all of them. The operator changes
   the number without bound. In each state the store may be lost, or be found to
   be old, and any servers may be there. A recovery that needs no consent must
   then have a member. An old store with the current epochs is not recovered: it
   undoes the last request.

   Not in the model are the logs that the manual counts as old copies: those
   that a move leaves behind, and those of servers that the store has forgotten.

   LISTS: running servers remember the list of servers. Every other #ifdef is a
   rule broken on purpose. */
#ifndef S
#define S 3
#endif
#define ALL ((1 << S) - 1)
#define IN(i, set) (((set) >> (i)) & 1)
#define COUNT(set) (IN(0, set) + IN(1, set) + IN(2, set) + IN(3, set) + IN(4, set))
#define WITHIN(a, b) (((a) & ~(b)) == 0)
#define EACH for (r : 0 .. S - 1)

/* The servers: who has a log, each pool's number, and what processes remember. */
byte logs = 1, number[S], listed[S];
/* The store. `outgoing` may stand in, or are joining though they were dropped. */
byte members = 1, placed = 1, outgoing, known = 1;
#define REPLICAS COUNT(placed)
byte old_placed; /* before the last request, if no change has followed */
byte set;
hidden byte r, n, all_listed, some_list_fits;

#if defined(LOWERED_AT_ONCE)
#define MAY_LOWER(i) true
#elif defined(LOWERED_AMONG_FEW)
#define MAY_LOWER(i) (!IN(i, logs) || (IN(i, members) && COUNT(members) <= REPLICAS))
#elif defined(LOWERED_BESIDE_DROPPED)
#define MAY_LOWER(i) (members == placed && outgoing == 0 && !IN(i, logs & ~members))
#else
#define MAY_LOWER(i) (members == placed && outgoing == 0 && logs == members)
#endif

/* These servers get a directive. */
inline hear(servers) {
  EACH {
    if
    :: IN(r, servers) ->
#ifdef LISTS
       known = known | (1 << r);
       listed[r] = known;
#endif
       if
       :: number[r] < REPLICAS || MAY_LOWER(r) -> number[r] = REPLICAS
       :: else
       fi
    :: else
    fi }
}

inline place(candidates) {
  EACH {
    if
    :: IN(r, candidates) && REPLICAS < n -> placed = placed | (1 << r)
    :: else
    fi }
}

/* `set`: the servers that are there. */
inline recover() {
  n = 0; all_listed = 0; some_list_fits = 0;
  EACH {
    if
    :: IN(r, set) ->
       n = (number[r] > n -> number[r] : n);
       all_listed = all_listed | (listed[r] == 0 -> 255 : listed[r]);
       some_list_fits = some_list_fits || (listed[r] != 0 && WITHIN(listed[r], set))
    :: else
    fi }
#ifdef NUMBER_FROM_STORE
  n = 1; /* as the cluster was formed */
#endif
#ifdef ONE_LIST_TRUSTED
  all_listed = (some_list_fits -> set : 255); /* the others have restarted */
#endif
  if
  :: (set & logs) != 0 && (COUNT(set & logs) >= n || WITHIN(all_listed, set)) ->
     assert((set & members) != 0);
     assert(COUNT(set & members & placed) <= n); /* no wanted copy is dropped */
     logs = logs & set; members = members & set;
     placed = 0; outgoing = 0; old_placed = 0;
     place(members); place(logs); place(ALL);
     EACH { if :: !IN(r, set) -> number[r] = 0; listed[r] = 0 :: else fi };
     hear(members)
  :: else /* only with --accept-loss */
  fi
}

#ifdef GROWS_BESIDE_DROPPED
#define MAY_GROW true
#else
#define MAY_GROW WITHIN(logs | outgoing, set)
#endif
#ifdef SHRINKS_UNHEARD
#define MAY_SHRINK true
#else
#define HEARD(i) (!IN(i, set) || number[(i) % S] >= REPLICAS)
#define MAY_SHRINK (HEARD(0) && HEARD(1) && HEARD(2) && HEARD(3) && HEARD(4))
#endif

active proctype World() {
  d_step { hear(members); set = 0 }
  do
  :: atomic {
       select(set : 1 .. ALL);
       if
       :: d_step { COUNT(set) == 1 -> hear(set); set = 0 }
       :: d_step { COUNT(set) == 1 && WITHIN(set, placed | outgoing) -> /* learns */
            hear(set); logs = logs | set; set = 0 }
       :: d_step { COUNT(set) == 1 && (set & (placed | members)) == 0 -> /* frees */
            logs = logs & ~set; set = 0 }
       :: d_step { /* members fail, leave or join */
            (set & members) != 0 && WITHIN(set, members | (logs & (placed | outgoing))) ->
#ifndef RAISED_LATE
            hear(set);
#endif
            outgoing = (WITHIN(placed, set) -> 0 : (members | outgoing) & ~placed);
            members = set; old_placed = 0; set = 0 }
       :: d_step { set != placed && WITHIN(placed, set) && MAY_GROW -> /* grows */
            old_placed = placed; placed = set; outgoing = outgoing & ~set; set = 0 }
       :: d_step { set != placed && WITHIN(set, placed & members) && MAY_SHRINK -> /* shrinks */
            outgoing = (placed | outgoing) & logs & ~set;
            old_placed = placed; placed = set; set = 0 }
       :: d_step { set == old_placed -> /* an old store with the current epochs */
            placed = set; outgoing = outgoing & ~set; old_placed = 0; set = 0 }
       :: d_step { recover(); set = 0 }
       fi }
  od
}
