/* The cut after restarts (reconfiguration.md, section 8, "Short logs"): a log may come
   back shorter than it was, and its server cannot tell.

   Replica 0 is the primary, 1 the mirror, 2 the chain backup. The log has L
   records, each small (by value to all) or large (metadata to the chain). One
   epoch runs to any point. Then each replica continues, restarts or stays
   away; up to SHORTENED of the restarted logs are corrupt or old; and one cut is
   made. With GAP, one more log may have a corrupt record below its durable floor.
   That log keeps its end, and counts once it has repaired itself. A repair that
   is possible ends within the time limit. All records are puts of one key, and
   the operator keeps its previous value if the newest is missing ("Previous
   values"). With VOLATILE cells, a cell in the pool claims the log only up to its
   last large record. Every other #ifdef is a rule broken on purpose. */
#define N 3
#define L 2
#ifndef SHORTENED
#define SHORTENED 2
#endif
#define IN(i, set) (((set) >> (i)) & 1)
#define EACH for (r : 0 .. N - 1)

byte large;      /* set of records */
byte has[N];     /* end of each log in memory */
byte durable[N]; /* and after a loss of power */
byte chained;    /* the chain backup has all values below this */
byte committed;
bit restarted[N], away[N];
byte claimed[N]; /* by the newest delivery cell, if the log ends earlier */
byte shortened;
byte intact[N];  /* end of the intact records after a corrupt one */
bit torn, old;
byte gapped = N; /* the log with a gap, which is `away` until its repair; N: none */
byte gap;        /* its corrupt record */
/* Versions count from 0, which all replicas have; record i writes i + 1. */
byte cleaned;    /* the chain backup has dropped the versions below this */
byte saved;      /* its durable floor */
byte previous, opinion;
#define ABSENT 254
#define DATA_LOSS 255
/* One is what the guarantees allow. A power loss, torn or not, is none. */
#define FAULTY (away[0] + away[1] + away[2] + shortened)
byte r, at, from, least, longest, bound, reach, A;

#define VALUE(r, i) \
  (has[r] > (i) && ((r) != 2 || !IN(i, large) || (i) < chained))
#define SOME_VALUE(i) \
  (!away[0] && VALUE(0, i) || !away[1] && VALUE(1, i) || !away[2] && VALUE(2, i))

#define REPORTS(r) (!away[r] || gapped == (r))
#define REPAIRABLE (gapped < N && SOME_VALUE(gap))
#define KEPT_RUNNING(r) (!away[r] && !restarted[r])
#ifdef CUT_BEFORE_REPAIR
#define WAITS_FOR_REPAIR false
#else
#define WAITS_FOR_REPAIR \
  (gapped < N && has[gapped] > A && \
   !KEPT_RUNNING(0) && !KEPT_RUNNING(1) && !KEPT_RUNNING(2))
#endif

/* Replica r has the value after its corrupt record. */
#define HIDES(r, i) (has[r] < (i) && (i) < intact[r])
/* It is excluded, and so offers such values before it overwrites them. */
#ifdef HIDDEN_OVERWRITTEN
#define OFFERS(r) false
#else
#define OFFERS(r) (has[r] < A && ((r) == 0 || claimed[r] > has[r]))
#endif

inline epoch() {
  do
  :: has[0] < L -> has[0]++
  :: has[1] < has[0] -> has[1]++
     /* metadata waits for the primary's disk */
  :: has[2] < has[0] && (!IN(has[2], large) || has[2] < durable[0]) -> has[2]++
  :: chained < has[2] && chained < has[1] -> chained++
  :: durable[0] < has[0] -> durable[0]++
  :: durable[1] < has[1] -> durable[1]++
  :: durable[2] < has[2] -> durable[2]++
  :: committed < durable[0] && committed < durable[1] && committed < durable[2] ->
     committed++
  :: break
  od
}

inline clean() {
  do
  :: cleaned < committed && VALUE(2, cleaned) -> cleaned++
  :: break
  od;
#ifndef CLEANED_ABOVE_FLOOR
  saved = cleaned;
#endif
  skip
}

inline claim() {
  claimed[r] = has[r];
#ifdef VOLATILE
  do
  :: claimed[r] > 0 && !IN(claimed[r] - 1, large) -> claimed[r]--
  :: else -> break
  od;
#endif
  skip
}

inline restart() {
  restarted[r] = 1;
  if
  :: skip /* only the process */
  :: has[r] > durable[r] -> has[r] = durable[r] /* the power */
  :: has[r] > durable[r] && r > 0 -> /* a cell survives without its records */
     claim(); has[r] = durable[r]; torn = 1
  :: shortened < SHORTENED && has[r] > 0 -> /* a corrupt record */
     shortened++;
     intact[r] = has[r];
     if :: r > 0 -> claim() :: else fi;
     has[r]--;
     do :: has[r] > 0 -> has[r]-- :: break od
  :: shortened < SHORTENED && r == 2 && chained > 0 && IN(chained - 1, large) ->
     shortened++; chained-- /* a corrupt value, whose metadata is intact */
  :: shortened < SHORTENED && has[r] > 0 -> /* an old copy, which claims nothing */
     shortened++; old = 1;
     if :: r == 2 -> cleaned = 0; saved = 0 :: else fi;
     has[r]--;
     do :: has[r] > 0 -> has[r]-- :: break od
  fi;
  /* Corruption below the floor is noticed, and such a log does not count. */
  if
  :: r == 2 && (saved > 0 && !VALUE(2, 0) || saved > 1 && !VALUE(2, 1)) ->
     shortened--; away[2] = 1
  :: else
  fi;
#ifdef GAP
  if
  :: gapped == N && !away[r] && has[r] > 0 && durable[r] > 0 ->
     gapped = r; away[r] = 1;
     do :: gap + 1 < has[r] && gap + 1 < durable[r] -> gap++ :: break od
  :: skip
  fi;
#endif
  skip
}

/* Only the chain backup can have led the cut to a missing value. Another member
   may lead by now, and may have been copied from a server that had that value. */
inline keep_previous() {
  opinion = (cleaned > previous -> ABSENT : previous);
  if
  :: skip
  :: previous < committed -> /* to such a member, the key seems new */
#ifdef PREVIOUS_UNCONFIRMED
     opinion = ABSENT
#else
     if :: opinion != ABSENT -> assert(FAULTY > 1); goto done :: else fi
#endif
  fi;
#ifdef DECLARED_LOST
  opinion = DATA_LOSS;
#endif
  skip
}

inline cut() {
  least = L; bound = L;
  EACH {
    if
    :: !away[r] ->
       if :: has[r] < least -> least = has[r] :: else fi;
       if :: has[r] > longest -> longest = has[r] :: else fi;
       /* Nothing has committed beyond what a running member knows. */
       if
       :: !restarted[r] && r == 0 -> bound = committed
       :: !restarted[r] && r > 0 && has[r] < bound -> bound = has[r]
       :: else
       fi
    :: else
    fi }
  reach = least;
#ifndef CLAIM_IGNORED
  EACH { if :: REPORTS(r) && claimed[r] > reach -> reach = claimed[r] :: else fi }
#endif
#ifdef RUN_FROM_SHORTEST
  from = least;
#else
  from = reach;
#endif
  EACH {
    if
    :: !away[r] ->
       at = from;
       do :: at < L && VALUE(r, at) -> at++ :: else -> break od;
       if :: at > reach -> reach = at :: else fi
    :: else
    fi }
#ifdef METADATA_ALWAYS_COUNTS
  reach = L;
#endif
#ifndef PRIMARY_PROVES_NOTHING
  if :: REPORTS(0) -> reach = L :: else fi;
#endif
  A = (reach < longest -> reach : longest);
  if :: bound < A -> A = bound :: else fi;
#ifdef SHORT_LOG_COUNTS
  A = least;
#endif
  if :: A < least -> A = least :: else fi
}

active proctype World() {
  select(large : 0 .. 3);
  epoch();
  atomic {
    clean();
    EACH { if :: skip :: away[r] = 1 :: restart() fi }
    if :: away[0] && away[1] && away[2] -> goto done :: else fi;
    cut();
    if
    :: WAITS_FOR_REPAIR && REPAIRABLE -> away[gapped] = 0; gapped = N; cut()
    :: else
    fi;
    /* No acknowledged record goes that a repair would have saved. */
    assert(A >= committed || !REPAIRABLE || A >= has[gapped] || old);
    /* No acknowledged record goes. With more faults, none that a survivor has,
       unless an old copy hides that it was delivered. */
    assert(A >= committed || FAULTY > 1 && (A == longest || old));
    /* A key waits for the operator only if the primary's copy is gone, and a
       second log cannot rule out a commit. */
    for (at : 0 .. L - 1) {
      assert(at >= A || SOME_VALUE(at) || shortened > 0 || gapped < N ||
             (away[0] && (away[1] || torn))) }
    /* With all three present, one corrupt record takes no other value. */
    for (at : 0 .. L - 1) {
      for (r : 0 .. 1) {
        assert(at >= A || SOME_VALUE(at) || !HIDES(r, at) || OFFERS(r) ||
               shortened > 1 || away[0] || away[1] || away[2]) } }
    previous = A;
    do :: previous > 0 && !SOME_VALUE(previous - 1) -> previous-- :: else -> break od;
    if :: previous < A -> keep_previous() :: else -> opinion = A fi;
    /* Then no acknowledged value is lost. */
    assert(FAULTY > 1 || committed <= opinion && opinion <= A);
    /* With any faults, the key gets what it had before the missing writes. */
    assert(opinion == previous || opinion == DATA_LOSS)
  }
done:
  skip
}
