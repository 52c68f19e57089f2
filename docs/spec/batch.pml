/* Batches (node/README.md, section 19).

   A log has two keys. One batch moves a token from key 0 to key 1, and another
   moves it back. Each is a head and two members, which land at a backup in any
   order. Commit, a cut and cleaning go on meanwhile. A client reads key 1 as
   absent, and later asks whether it has been absent since.

   There is always exactly one token, and "absent since" holds only if the key
   has not existed since. Each mistake breaks one rule:
     HEAD_ALONE         a head is valid without its members
     EARLIER_EPOCH      a member may be left over from a batch that was cut
     TOMBSTONE_IGNORED  "absent since" does not look at the newest record
     FLOOR_IGNORED      "absent since" accepts a watermark below the floor */
#define BATCHES 2

/* In batches: ends of the primary's log, of what the backup has accepted, of
   what is committed, and of what is settled. */
byte ordered, announced, committed, settled;
byte epoch = 1;
/* The backup's memory: the epoch of each head and member; 0: nothing. */
byte head[BATCHES], member[2 * BATCHES];
/* By batch, the epoch in which the primary's record was written. */
byte written[BATCHES];
/* What the backup has applied. */
bit token0 = 1, token1;
bit tombstone_dropped, has_read, existed_since;
byte watermark;

#ifdef HEAD_ALONE
#define HAS(i) true
#elif defined(EARLIER_EPOCH)
#define HAS(i) (member[i] != 0)
#else
#define HAS(i) (member[i] == head[announced])
#endif

#ifdef TOMBSTONE_IGNORED
#define NO_NEWER_RECORD true
#else
#define NO_NEWER_RECORD (ordered <= watermark || tombstone_dropped)
#endif

#ifdef FLOOR_IGNORED
#define ABOVE_FLOOR true
#else
#define ABOVE_FLOOR (watermark >= settled)
#endif

inline Land(b) {
  if
  :: head[b] = written[b]
  :: member[2 * b] = written[b]
  :: member[2 * b + 1] = written[b]
  fi
}

active proctype World() {
  do
  :: atomic {
       ordered < BATCHES ->
       written[ordered] = epoch;
       ordered++
     }
  :: atomic { ordered > 0 -> Land(0) }
  :: atomic { ordered > 1 -> Land(1) }
  :: atomic {
       announced < ordered && head[announced] == written[announced] &&
       HAS(2 * announced) && HAS(2 * announced + 1) -> announced++
     }
  :: atomic {  /* only members of this very batch have their effect */
       committed < announced ->
       if
       :: member[2 * committed] == written[committed] -> token0 = committed
       :: else
       fi;
       if
       :: member[2 * committed + 1] == written[committed] -> token1 = 1 - committed
       :: else
       fi;
       committed++;
       existed_since = existed_since || (has_read && token1);
       assert(token0 + token1 == 1)
     }
  :: atomic {  /* the cut leaves the bytes where they are */
       epoch == 1 -> epoch = 2; ordered = announced
     }
  :: atomic { settled < committed -> settled++ }
  :: atomic { settled == BATCHES -> tombstone_dropped = 1 }
  :: atomic { !has_read && !token1 -> has_read = 1; watermark = committed }
  :: atomic {  /* in the ordered state, key 1 exists after the first batch only */
       has_read && ordered != 1 && NO_NEWER_RECORD && ABOVE_FLOOR ->
       assert(!existed_since)
     }
  od
}
