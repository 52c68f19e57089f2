/* Short logs fetch their ends before the cut is stored (reconfiguration.md, "Short logs").

   Each log is a prefix of the shard's log, so it is a number. A record commits when all
   members have it on their disks. The power can fail everywhere at any step, any number
   of times, and take a disk with it. A fetch can run into its deadline if GIVES_UP is 1.
   Every other #ifdef is a rule broken on purpose. */
#define N 3
#define WRITES 2
#ifndef GIVES_UP
#define GIVES_UP 0
#endif
#define EACH for (r : 0 .. N - 1)

mtype = { Serving, Restarted, Sealed };
mtype phase = Serving;
byte end, acked;  /* of the primary's log, and of what was acknowledged */
byte stored;      /* A of the stored configuration */
byte cut;         /* A of the change under way */
byte has[N], disk[N];
bit lost[N];
bit gave_up;
byte writes, losses;
hidden byte r, n;

#ifdef REPORTED_BEFORE_SYNC
#define REACHES(i) (has[i] >= cut)
#else
#define REACHES(i) (disk[i] >= cut)
#endif

/* A log that ends below the stored A counts for no cut. */
inline seal() {
  cut = 0; n = 0;
  EACH { if :: !lost[r] && disk[r] >= stored -> n++; cut = (disk[r] > cut -> disk[r] : cut)
            :: else fi }
  /* Each remaining disk has every acknowledged write, so the shard must continue. */
  assert(n > 0 || gave_up);
  assert(n == 0 || cut >= acked);
  phase = (n > 0 -> Sealed : Restarted)
}

inline store() {
  n = 0;
  EACH { if :: lost[r] || REACHES(r) -> n++ :: else fi }
#ifdef NOT_FETCHED
  n = N;
#endif
#ifdef ONE_COPY_MORE
  if :: n >= 2 -> n = N :: else fi;
#endif
  if :: n == N -> stored = cut; end = cut; phase = Serving
     :: else fi
}

active proctype World() {
  byte i;
  do
  :: d_step { phase == Serving && writes < WRITES -> writes++; end++ }
  :: d_step { phase == Serving && acked < end -> n = 0;
       EACH { if :: lost[r] || disk[r] > acked -> n++ :: else fi }
       acked = acked + (n == N) }
  :: d_step { phase == Restarted -> seal() }
  :: d_step { phase == Sealed -> store() }
  :: d_step { phase == Sealed && GIVES_UP -> gave_up = 1; stored = cut; end = cut; phase = Serving }
  :: atomic { select(i : 0 .. N - 1);
       if :: !lost[i] && phase == Serving && has[i] < end -> has[i]++
          :: !lost[i] && phase == Sealed && has[i] < cut -> has[i]++ /* the fetch */
          :: disk[i] < has[i] -> disk[i]++
          :: true ->
             if :: !lost[i] && losses < N - 1 -> losses++; lost[i] = 1; disk[i] = 0 :: skip fi;
             d_step { EACH { has[r] = disk[r] } phase = Restarted; cut = 0 }
       fi; i = 0 }
  od
}
