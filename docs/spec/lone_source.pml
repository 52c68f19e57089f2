/* A restarted member that would be the only source of a cut
   (reconfiguration.md, "A lone survivor").

   N members with a `min_replicas` of 1. A log is a length, and a write is
   acknowledged once all members have it. Servers crash and return. Once, one
   returns with an old copy of its pool, a corrupt pool or a new one, and
   another fault may follow only if FAULTS says so. An operator may consent
   while the shard waits. Every other #ifdef is a rule broken on purpose. */
#ifndef N
#define N 2
#endif
#ifndef FAULTS
#define FAULTS 1
#endif
#define WRITES 2
#define CRASHES 3
#define EACH for (r : 0 .. N - 1)
#define SURVIVES(i) (member[i] && up[i] && !blank[i])

byte has[N];
bit member[N], up[N], restarted[N], corrupt[N], blank[N];
bit serves = 1, consent, all_up;
byte acknowledged, crashes, faults, old_copies;
bit accepted; /* an operator has consented during this wait */
byte r, sources, running, away, longest;

inline fault(i) {
  if
  :: skip
  :: faults < FAULTS && has[i] > 0 && old_copies == 0 ->
     faults++; old_copies++; has[i]--
  :: faults < FAULTS -> faults++; corrupt[i] = 1
  :: faults < FAULTS -> faults++; blank[i] = 1; has[i] = 0
  fi
}

inline look() {
  sources = 0; running = 0; away = 0; longest = 0;
  EACH {
    if
    :: SURVIVES(r) && !corrupt[r] ->
       sources++;
       running = running + !restarted[r];
       if :: has[r] > longest -> longest = has[r] :: else fi
#ifdef CORRUPT_LOG_COUNTS
    :: SURVIVES(r) && corrupt[r] && longest > 0 -> sources++
#endif
#ifdef NEW_POOL_AWAITED
    :: member[r] && blank[r] -> away++
#endif
    :: member[r] && !up[r] -> away++
    :: else
    fi }
}

#ifdef OLD_COPY_WINS
#define MAY_CUT (sources > 0)
#else
#define MAY_CUT (sources > 1 || sources == 1 && (running || !away || consent))
#endif

inline cut() {
  /* No write goes that some member has, unless an operator has accepted that. */
  EACH {
    assert(!member[r] || corrupt[r] || has[r] <= longest || accepted) }
  EACH {
    member[r] = SURVIVES(r) && !corrupt[r];
    if :: member[r] -> has[r] = longest; restarted[r] = 0 :: else fi }
  acknowledged = longest;
  serves = 1;
  accepted = 0;
#ifndef CONSENT_KEPT
  consent = 0;
#endif
}

active proctype World() {
  byte i;
  atomic { EACH { member[r] = 1; up[r] = 1 }; r = 0 }
  do
  :: d_step { serves && acknowledged < WRITES ->
       acknowledged++;
       EACH { if :: member[r] -> has[r] = acknowledged :: else fi };
       r = 0 }
  :: atomic { select(i : 0 .. N - 1);
       if
       :: up[i] && crashes < CRASHES ->
          crashes++; up[i] = 0; restarted[i] = 1; serves = serves && !member[i]
       :: !up[i] -> up[i] = 1; fault(i)
       :: up[i] && !member[i] && serves -> /* learns, and joins */
          has[i] = acknowledged; member[i] = 1;
          restarted[i] = 0; corrupt[i] = 0; blank[i] = 0
       :: else
       fi;
       i = 0 }
  :: atomic { !serves -> consent = 1; accepted = 1 }
#ifdef CONSENT_WHILE_SERVING
  :: serves -> consent = 1
#endif
  :: d_step { !serves ->
       look();
       /* With all servers back, a shard that has a usable log continues. */
       all_up = 1;
       EACH { all_up = all_up && up[r] }
       assert(!all_up || sources == 0 || MAY_CUT);
       if :: MAY_CUT -> cut() :: else fi;
       sources = 0; running = 0; away = 0; longest = 0 }
  od
}
