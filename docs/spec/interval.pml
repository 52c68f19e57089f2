/* Disks that may lag (protocol.md, section 7): commits do not wait for disks, and
   what a replica has after a loss of power is an earlier state of its log.

   Positions are versions. Replicas that were away join again as learners.
   A member that is there stays a member, however much of a gap it lacks.

   Each #ifdef is a rule broken on purpose. */
#define N 3
#define WINDOW 1
#ifndef WRITES
#define WRITES 3
#endif
#ifndef POWERS
#define POWERS 3
#endif
#ifndef CHANGES
#define CHANGES 3
#endif
byte end = 1;      /* of the log; all versions below are used */
byte acked = 1;    /* writes below were acknowledged */
byte start = 1;    /* T: where the epoch began */
byte whole = 1;    /* A: a member that lacks something below it does not count */
byte has[N] = 1;   /* end of each log in memory */
byte disk[N] = 1;  /* and in its image */
bit member[N] = 1;
bit restored[N];   /* the memory came from the image */
bit away[N];
bit cut_off[N];    /* has records that are not of the log any more */
bit broken;        /* a member has restarted: nothing commits before a change */
byte writes = WRITES, powers = POWERS, changes = CHANGES;
byte r, least, best, lead;
bit kept, kept_away, anybody_away;

#define COUNTS(i) (member[i] && has[i] >= whole)
#define EACH for (r : 0 .. N - 1)

/* What is on the disk, or in the memory, of every member. */
#define FIND_LEAST(where) least = 255; \
  EACH { if :: member[r] && where[r] < least -> least = where[r] :: else fi }

inline change() {
  kept = 0; kept_away = 0; anybody_away = 0; best = 0;
  EACH {
    if :: COUNTS(r) && !restored[r] ->
            if :: away[r] -> kept_away = 1 :: else -> kept = 1 fi
       :: else fi;
    if :: member[r] && away[r] -> anybody_away = 1 :: else fi }
  /* the longest of those that count leads */
  EACH {
    if :: COUNTS(r) && !away[r] && has[r] > best &&
#ifdef RESTORED_COUNTS
          true
#else
          (!kept || !restored[r])
#endif
          -> best = has[r]; lead = r
       :: else fi }
#ifdef RESTORED_COUNTS
  /* the shortest one may lead as well */
  EACH { if :: COUNTS(r) && !away[r] && has[r] < best -> best = has[r]; lead = r :: else fi }
#endif
  if
  :: kept && best > 0 -> assert(best >= acked); end = best
  :: !kept && best > 0 &&
#ifdef ABSENT_IGNORED
     true
#else
     !anybody_away
#endif
     -> /* all have lost power: the log ends where any of those that count does */
     EACH { if :: COUNTS(r) -> best = has[r]; lead = r :: skip fi }
     assert(!kept_away || best >= acked);
     FIND_LEAST(disk);
     assert(best >= least); /* at most the interval is lost */
     EACH { if :: !member[r] && has[r] > best -> cut_off[r] = 1 :: else fi };
#ifdef VERSIONS_AGAIN
     least = best;
#else
     least = (best > start -> best : start) + WINDOW + 1;
#endif
     assert(least >= end); /* no version is used twice */
     end = least; acked = best /* the log has a gap */
  :: else -> assert(anybody_away); best = 0 /* the shard waits */
  fi;
  if
  :: best > 0 ->
     whole = best; start = end; broken = 0; changes--;
     EACH {
       if :: member[r] && away[r] -> member[r] = 0
          :: member[r] && !away[r] ->
             if :: has[r] > best -> has[r] = best :: else fi;
             disk[r] = has[r]; restored[r] = 0
          :: else fi }
     has[lead] = end
  :: else fi;
  kept = 0; kept_away = 0; anybody_away = 0; best = 0; least = 0; lead = 0; r = 0
}

active proctype World() {
  do
  :: atomic { !broken && writes > 0 -> /* the window counts what disks have */
#ifdef WINDOW_IN_MEMORY
       FIND_LEAST(has);
#else
       FIND_LEAST(disk);
#endif
       if :: end - least <= WINDOW ->
               EACH { if :: member[r] && has[r] == end -> has[r] = end + 1; break :: else fi };
               end++; writes--
          :: else fi;
       least = 0; r = 0 }
  :: atomic { !broken -> FIND_LEAST(has);
       if :: least > acked -> acked = least :: else fi; least = 0; r = 0 }
  :: atomic { select(r : 0 .. N - 1);
       if :: member[r] && !away[r] && !restored[r] && has[r] < end -> has[r]++
          :: member[r] && !away[r] && disk[r] < has[r] -> disk[r]++
          :: !away[r] && powers > 0 && changes > 0 -> /* power */
               powers--; has[r] = disk[r]; restored[r] = 1;
               if :: member[r] -> broken = 1 :: else fi;
               if :: away[r] = 1 :: skip fi
          :: !away[r] && member[r] && changes > 0 -> /* the process restarts, or is cut off */
               broken = 1;
#ifdef RESTART_FORGETS
               restored[r] = 0;
#endif
               if :: away[r] = 1 :: skip fi
          :: away[r] -> away[r] = 0
          :: !member[r] && !away[r] && !broken -> /* it learns, and joins */
#ifndef LOST_WRITES_KEPT
               if :: cut_off[r] -> has[r] = 1; cut_off[r] = 0 :: else fi;
#endif
               assert(!cut_off[r]);
               if :: has[r] > acked -> has[r] = acked :: else fi;
               restored[r] = 0; member[r] = 1;
               EACH { disk[r] = has[r] }; /* all members end the epoch before */
               start = end; whole = acked /* it counts once it has all of this */
          :: else fi;
       r = 0 }
  :: atomic { broken && changes > 0 -> change() }
  od
}
