/* Cells that are written in turn (protocol.md, section 4; reconfiguration.md, section 8).

   READING: a reader takes the slots one after the other, each word by word,
   while more cells are written. What it ends with is no older than what was
   whole when it began. A cell is two words here: its sequence and its checksum;
   it is whole if they agree.

   POWER: batches, each with a delivery cell behind it; the power fails at any
   time. What was flushed comes back, everything else by chance, word by word.
   A replica whose memory came back as promised is never judged damaged, and
   one that lost a record below the proven floor always is; the floor leaves
   out no more flushed batches than may be in flight.

   VOLATILE: the cell is in ordinary memory. The backup stores the commit
   watermark that it knows, in two slots, and a large batch has a durable cell,
   too. A committed batch has a visible cell, and if it is large, a cell that
   claims it after the power failed. The stored floor is never above what is
   durable.

   BOTH_KINDS: from version 20 on, a large batch has only its claim, and every
   other batch only its volatile cell. The backup reads one kind after the
   other while more cells land. It then knows of every batch that had committed
   before it began, and it never takes a batch for relayed that was not. A claim
   of an earlier epoch, which is still in the pool, is no news.

   Each other #ifdef is a rule broken on purpose. */
#ifndef SLOTS
#define SLOTS 2
#endif
#ifndef CELLS
#define CELLS 6
#endif
#define TORN 255

#ifdef READING
byte sequence[SLOTS], checksum[SLOTS];
byte newest;

active proctype Writer() {
  byte next = 1;
  do
  :: next <= CELLS ->
     if /* either word first */
     :: sequence[next % SLOTS] = next; checksum[next % SLOTS] = next
     :: checksum[next % SLOTS] = next; sequence[next % SLOTS] = next
     fi;
     atomic { newest = next; next++ }
  :: else -> break
  od
}

/* The last look at all slots, and the one before it. */
byte s[SLOTS], c[SLOTS], s_before[SLOTS], c_before[SLOTS];

active proctype Reader() {
  byte before, i, best, largest;
  bit again, same;
  do
  :: before = newest;
     do
     :: /* A look at all slots, either word first. */
        do
        :: i < SLOTS ->
           if
           :: s[i] = sequence[i]; c[i] = checksum[i]
           :: c[i] = checksum[i]; s[i] = sequence[i]
           fi;
           i++
        :: else -> break
        od;
        atomic {
          best = 0; largest = 0; same = again; i = 0;
          do
          :: i < SLOTS ->
             if
             :: s[i] == c[i] && s[i] > best -> best = s[i]
             :: else
             fi;
             if
             :: s[i] > largest -> largest = s[i]
             :: else
             fi;
             same = same && s[i] == s_before[i] && c[i] == c_before[i];
             s_before[i] = s[i]; c_before[i] = c[i]; s[i] = 0; c[i] = 0;
             i++
          :: else -> break
          od;
          i = 0; again = 1;
#ifdef TORN_READ_ONCE
          same = 1;
#endif
          if
          :: best == largest || same -> break
          :: else
          fi
        }
     od;
     assert(best >= before);
     atomic {
       do
       :: i < SLOTS -> s_before[i] = 0; c_before[i] = 0; i++
       :: else -> break
       od;
       before = 0; best = 0; largest = 0; i = 0; again = 0; same = 0
     }
  od
}
#endif

#ifdef POWER
#ifdef ALL_SLOTS_IN_FLIGHT
#define IN_FLIGHT SLOTS
#else
#define IN_FLIGHT (SLOTS - 1)
#endif
/* Batch i is whole[i]: its records have reached persistence. */
byte slot[SLOTS];
byte posted, flushed;
bit whole[CELLS + 1];

/* The newest whole cell; the oldest whole one of the last SLOTS up to it. */
inline judge(newest, oldest) {
  newest = TORN;
  i = 0;
  do
  :: i < SLOTS ->
     if
     :: slot[i] != TORN && (newest == TORN || slot[i] > newest) ->
        newest = slot[i]
     :: else
     fi;
     i++
  :: else -> break
  od;
  oldest = newest;
#ifndef NEWEST_WHOLE_CELL_IS_PROVEN
  i = 0;
  do
  :: i < SLOTS ->
     if
     :: newest != TORN && slot[i] < oldest && slot[i] + SLOTS > newest ->
        oldest = slot[i]
     :: else
     fi;
     i++
  :: else -> break
  od;
  /* In the first round nothing is proven (0). */
  if
  :: newest != TORN && newest < SLOTS -> oldest = 0
  :: else
  fi;
#endif
  i = 0
}

active proctype Replica() {
  byte newest, floor_, i;
  do
  :: atomic { posted < CELLS && posted < flushed + IN_FLIGHT -> posted++ }
  :: atomic { /* what is in flight persists piece by piece, in any order */
       i = flushed + 1;
       do
       :: i < posted -> i++
       :: break
       od;
       if
       :: i <= posted -> whole[i] = 1
       :: i <= posted && slot[i % SLOTS] < i -> slot[i % SLOTS] = TORN
       :: i <= posted && slot[i % SLOTS] == TORN -> slot[i % SLOTS] = i
       :: else
       fi;
       i = 0
     }
  :: atomic { /* the flush of the oldest: nothing of it is left behind */
       flushed < posted ->
       flushed++;
       whole[flushed] = 1;
       if
       :: slot[flushed % SLOTS] == TORN || slot[flushed % SLOTS] < flushed ->
          slot[flushed % SLOTS] = flushed
       :: else
       fi
     }
  :: atomic { /* the power fails */
       judge(newest, floor_);
       assert(floor_ != TORN);
       i = 1;
       do
       :: i <= floor_ -> assert(whole[i]); i++
       :: else -> break
       od;
       assert(floor_ + SLOTS - 1 >= flushed);
       break
     }
  od
}
#endif

#ifdef VOLATILE
#define STORE_EVERY 2
byte posted, landed; /* batches; they land in order, each before its cell */
byte visible;        /* the newest volatile cell */
byte told[CELLS + 1]; /* the commit watermark in each cell */
bit large[CELLS + 1], whole[CELLS + 1];
byte committed; /* with one backup: the flush has completed */
byte claim;     /* a durable cell in the pool; POWER checks its slots */
byte stored[2], on_media[2], stores, stored_at;

active proctype Replica() {
  byte i;
  do
  :: atomic {
       /* Only claims are bounded. In POWER, a batch ends with each. */
       posted < CELLS ->
       posted++; told[posted] = committed;
       if :: large[posted] = 1 :: skip fi
     }
  :: atomic { landed < posted -> landed++ }
  :: atomic { visible < landed -> visible++ }
  :: atomic { /* the flush of the oldest completes */
#ifdef CELL_NOT_VISIBLE
       committed < landed ->
#else
       committed < visible ->
#endif
       committed++; whole[committed] = 1;
#ifndef CLAIM_NOT_STORED
       if :: large[committed] -> claim = committed :: else fi;
#endif
       assert(visible >= committed) /* reads at the backup rely on it */
     }
  :: atomic { /* the backup's turn */
       visible >= stored_at + STORE_EVERY ->
       stored_at = visible; stores++;
#ifdef STORED_CELL_UNCOMMITTED
       stored[stores % 2] = visible
#else
       stored[stores % 2] = told[visible]
#endif
     }
  :: atomic { /* nobody waits for a stored cell */
       if :: i = 0 :: i = 1 fi;
       if :: on_media[i] = TORN :: on_media[i] = stored[i] fi;
       i = 0
     }
  :: atomic { /* the power fails */
       for (i : 1 .. CELLS) {
         assert(whole[i] || on_media[0] == TORN || on_media[0] < i);
         assert(whole[i] || on_media[1] == TORN || on_media[1] < i);
         assert(i > committed || !large[i] || claim >= i)
       }
       break
     }
  od
}
#endif

#ifdef BOTH_KINDS
#define CELL 0
#define CLAIM 1
byte posted, landed, committed;
bit kind[CELLS + 1], is_relayed[CELLS + 1];
byte newest[2];        /* the newest batch of each kind that has landed */
bit has_old_claim = 1; /* until the first claim of this epoch replaces it */
byte taken[2];         /* the same batches, as the backup has read them */
byte delivered, relayed_end;

active proctype Primary() {
  do
  :: atomic {
       posted < CELLS ->
       posted++;
       if :: kind[posted] = CELL :: kind[posted] = CLAIM fi;
       /* Nothing follows a relayed range before that has committed. */
       if
       :: is_relayed[posted] = 1
       :: !is_relayed[posted - 1] || committed == posted - 1
       fi
     }
  :: atomic {
       landed < posted ->
       landed++; newest[kind[landed]] = landed;
       has_old_claim = has_old_claim && kind[landed] != CLAIM
     }
  :: atomic { committed < landed -> committed++ }
  od
}

inline take(k) {
  if
  :: newest[k] > taken[k] ->
     taken[k] = newest[k];
     delivered = (taken[k] > delivered -> taken[k] : delivered);
     if
#ifdef OLDER_CLAIM_RELAYS
     :: is_relayed[taken[k]] -> relayed_end = delivered
#else
     :: is_relayed[taken[k]] && taken[k] == delivered -> relayed_end = delivered
#endif
     :: else
     fi
  :: else
  fi
}

#ifdef OLD_CLAIM_IS_NEWS
#define HAS_NEW_CLAIM (newest[CLAIM] > taken[CLAIM] || has_old_claim)
#else
#define HAS_NEW_CLAIM (newest[CLAIM] > taken[CLAIM])
#endif

active proctype Backup() {
  byte committed_before, landed_before;
  do
  :: atomic { committed_before = committed; landed_before = landed };
     atomic { take(CELL) };
#ifndef CLAIMS_NOT_READ
     atomic { take(CLAIM) };
#endif
     atomic {
       assert(delivered >= committed_before);
       assert(relayed_end == 0 || is_relayed[relayed_end]);
       /* Otherwise the backup would never sleep. */
       assert(landed > landed_before || !HAS_NEW_CLAIM)
     }
  od
}
#endif
