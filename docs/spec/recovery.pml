/* The recovery of a lost store, and the loss mark (reconfiguration.md, "An old
   or lost store" and "The loss mark").

   One shard on three servers, of which Q must take part in a change and in a
   write. A log is an epoch and a length. The shard may be declared lost. The
   store is lost, with any pools; the others decide how the shard continues. A
   volume has stored the mark at some moment. A server that is left out may
   still run as the primary of its epoch. Every other #ifdef is a rule broken on
   purpose. */
#define N 3
#ifndef Q
#define Q 2
#endif
#define WRITES 2
#define CHANGES 2
#define RECOVERIES 2
#define SKIPPED 8
#define IN(i, set) (((set) >> (i)) & 1)
#define COUNT(set) (IN(0, set) + IN(1, set) + IN(2, set))
#define EACH for (r : 0 .. N - 1)

/* The pools. */
byte epoch[N], has[N], kept_mark[N];
byte writers[N]; /* the servers whose writes land in this pool */
/* The store. */
byte members = 7, stored_epoch = 1, lost_epoch, base;
#define MARK (base + lost_epoch)
/* What is true. */
byte acknowledged, volume_mark, highest_mark;
bit volume_has_lost;
byte changes, recoveries;
bit declared;
byte r, set, newest, longest, known;

/* The servers of `set` end their epochs, and revoke those that are not in
   `set`. A change knows them from its stored configuration, but a rebuilt or
   emptied one lists only `set`. */
#ifdef RECOVERY_REVOKES_LISTED
#define ABSENT_AT_RECOVERY 0
#else
#define ABSENT_AT_RECOVERY (7 & ~set)
#endif
#ifdef EMPTYING_REVOKES_LISTED
#define ABSENT_AT_EMPTYING 0
#else
#define ABSENT_AT_EMPTYING (7 & ~set)
#endif
inline seal(revoked) {
  EACH {
    if
    :: IN(r, set & members) -> writers[r] = writers[r] & ~set & ~(revoked)
    :: else -> writers[r] = 0 /* a learner revokes everybody */
    fi }
}

/* The servers of `members` begin `stored_epoch` with a log of this length. */
inline adopt(length) {
  if
  :: length < acknowledged -> volume_has_lost = 1
  :: else
  fi;
  acknowledged = length;
  EACH {
    if
    :: IN(r, members) ->
       /* No primary of an earlier epoch can write into the new log. */
       assert(writers[r] == 0);
       writers[r] = members;
       epoch[r] = stored_epoch; has[r] = length;
#ifdef MARK_AFTER_ADOPTION
       if :: kept_mark[r] = MARK :: skip fi
#else
       kept_mark[r] = MARK
#endif
    :: else
    fi }
  /* Lost data is an error, and the mark never falls. */
  assert(!volume_has_lost || MARK > volume_mark);
  assert(MARK >= highest_mark);
  highest_mark = MARK
}

/* `set`: the pools that are there. */
inline recover() {
  newest = 0; longest = 0; known = 0;
  EACH {
    if
    :: IN(r, set) ->
       if :: epoch[r] > newest -> newest = epoch[r]; longest = 0 :: else fi;
       if :: epoch[r] == newest && has[r] > longest -> longest = has[r] :: else fi;
       if :: kept_mark[r] > known -> known = kept_mark[r] :: else fi
    :: else -> epoch[r] = 0; has[r] = 0; kept_mark[r] = 0
    fi }
#ifdef MARK_FORGOTTEN
  known = 0;
#endif
  base = known; lost_epoch = 0;
  stored_epoch = newest + 1 + (set == 7 -> 0 : SKIPPED);
#if defined(LOSS_INVENTED)
  if :: set != 7 -> lost_epoch = stored_epoch :: else fi;
#elif defined(ONE_POOL_MORE)
  if :: N - COUNT(set) > Q -> lost_epoch = stored_epoch :: else fi;
#else
  if :: N - COUNT(set) >= Q -> lost_epoch = stored_epoch :: else fi;
#endif
  /* One pool of three and the store are no loss. */
  assert(Q < 2 || COUNT(set) < 2 || MARK == highest_mark);
  seal(ABSENT_AT_RECOVERY);
  members = 7;
  adopt(longest);
  newest = 0; longest = 0; known = 0
}

active proctype World() {
  atomic { adopt(0) }
  do
  :: d_step { acknowledged < WRITES ->
       acknowledged++;
       EACH { if :: IN(r, members) -> has[r] = acknowledged :: else fi };
       r = 0 }
  :: atomic { changes < CHANGES -> /* members leave or join */
       select(set : 1 .. 7);
       if
       :: COUNT(set & members) >= Q ->
          changes++; stored_epoch++; seal(members & ~set);
          members = set; adopt(acknowledged)
       :: else
       fi;
       set = 0 }
  :: atomic { !declared && acknowledged > 0 ->
       select(set : 1 .. 7);
       if
       :: COUNT(set) >= Q ->
          declared = 1; stored_epoch++; lost_epoch = stored_epoch;
          seal(ABSENT_AT_EMPTYING); members = set; adopt(0)
       :: else
       fi;
       set = 0 }
  :: d_step { volume_mark = MARK; volume_has_lost = 0 } /* a new volume */
  :: atomic { recoveries < RECOVERIES ->
       recoveries++; select(set : 1 .. 7); recover(); set = 0 }
  od
}
