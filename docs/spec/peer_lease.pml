/* Peer leases (protocol.md, section 6; reconfiguration.md, section 8).

   Member 0 serves reads in an old epoch. A change may exclude it at any time,
   for no reason. A second coordinator may take over at any time, leads at once,
   and the first one does not notice. Member 0 serves no read that has arrived
   after a later epoch was activated.

   Timers count down, so time is unbounded. A length is the shorter of what
   both sides count, which covers drift.

   -DOLD_EPOCH: the old epoch has no peer leases, as before raise-version.
   Each other #ifdef is a rule broken on purpose. */
#ifndef MEMBERS
#define MEMBERS 3
#endif
#ifndef MIN
#define MIN 2 /* min_replicas of the old epoch */
#endif
#ifndef PEER_LEASE
#define PEER_LEASE 1
#endif
#define LEASE (PEER_LEASE + 1)
#define TERM (PEER_LEASE + 1)

#define EVERYBODY ((1 << MEMBERS) - 1)
#define HAS(set, m) (((set) >> (m)) & 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3))
#define TICK(timer) timer = (timer > 0 -> timer - 1 : 0)

byte ended; /* members whose epoch cells say so */
bit activated; /* a later epoch */

/* Member 0 has at most one READ of each peer in flight. */
mtype = { idle, posted, confirming };
typedef Peer {
  mtype read = idle;
  byte worth;    /* what the READ would leave of a peer lease */
  bit is_late;   /* it was posted after the activation */
  byte fresh;    /* what is left of the peer lease */
  bit confirmed; /* by a late READ: for the requests that wait for that one */
};
Peer peer[MEMBERS];
byte lease; /* from a coordinator; lease.pml has its messages */

#define COUNTS(m) (peer[m].fresh > 0 || peer[m].confirmed)
#define CELLS (COUNTS(1) + COUNTS(2) + (MEMBERS > 3 && COUNTS(MEMBERS - 1)))
#if defined(OLD_EPOCH)
#define MAY_SERVE (lease > 0)
#elif defined(PEER_QUORUM_TOO_SMALL)
#define MAY_SERVE (lease > 0 && CELLS >= MEMBERS - MIN - 1)
#elif defined(PEER_QUORUM_WITHOUT_LEASE)
#define MAY_SERVE (CELLS >= MEMBERS - MIN)
#else
#define MAY_SERVE (CELLS == MEMBERS - 1 || (lease > 0 && CELLS >= MEMBERS - MIN))
#endif

/* The store, and what each coordinator has last read or written there. */
typedef Known {
  byte changes;
  bit is_reserved;
  bit has_older_peer_leases;
  bit skips_lease_wait;
};
Known known[2];
byte survivors, reported;

bit leader;
byte first_term = TERM;
byte peer_wait[2], lease_wait[2];

inline post_or_complete(m) {
  if
  :: peer[m].read == idle ->
     peer[m].read = posted; peer[m].worth = PEER_LEASE; peer[m].is_late = activated
  :: peer[m].read == posted && !HAS(ended, m) -> peer[m].read = confirming
  :: peer[m].read != idle ->
     if
     :: peer[m].read == confirming ->
#ifdef PEER_LEASE_FROM_COMPLETION
        peer[m].worth = PEER_LEASE;
#endif
        peer[m].fresh = peer[m].worth;
        peer[m].confirmed = peer[m].confirmed || peer[m].is_late
     :: true /* it fails */
     fi;
     peer[m].read = idle; peer[m].worth = 0; peer[m].is_late = 0
  fi
}

inline end_or_report(m) {
  if
  :: HAS(survivors & ~ended, m) -> ended = ended | (1 << m)
  :: HAS(survivors & ended & ~reported, m) ->
#ifdef WAIT_FROM_FIRST_END
     peer_wait[leader] = (reported == 0 -> PEER_LEASE : peer_wait[leader]);
#else
     peer_wait[leader] = PEER_LEASE;
#endif
     reported = reported | (1 << m)
  fi
}

#if defined(OLD_EPOCH) && !defined(RAISE_SKIPS_WAIT)
#define MEETS_EACH_QUORUM false
#elif defined(FORCED_CHANGE_SKIPS)
#define MEETS_EACH_QUORUM true
#else
#define MEETS_EACH_QUORUM (SIZE(survivors) >= MIN)
#endif

#ifdef PEER_WAIT_SKIPPED
#define PEER_LEASES_ARE_OVER(c) true
#else
#define PEER_LEASES_ARE_OVER(c) (!known[c].has_older_peer_leases || peer_wait[c] == 0)
#endif

inline grant_or_activate(c) {
  if
  :: !known[c].is_reserved && (c == 0 && first_term > 0 || c == 1 && leader == 1) ->
     lease = LEASE;
     lease_wait[c] = (lease_wait[c] > LEASE -> lease_wait[c] : LEASE)
  :: known[c].changes > 0 && PEER_LEASES_ARE_OVER(c) &&
     (known[c].skips_lease_wait || lease_wait[c] == 0) -> activated = 1
  fi
}

#define STORED known[leader]

active proctype World() {
  byte i;
  do
  :: d_step {
       for (i : 1 .. MEMBERS - 1) { TICK(peer[i].worth); TICK(peer[i].fresh) }
       for (i : 0 .. 1) { TICK(peer_wait[i]); TICK(lease_wait[i]) }
       TICK(lease); TICK(first_term); i = 0
     }
  :: atomic { post_or_complete(1) }
  :: atomic { post_or_complete(2) }
  :: atomic { end_or_report(0) }
  :: atomic { end_or_report(1) }
  :: atomic { end_or_report(2) }
#if MEMBERS > 3
  :: atomic { post_or_complete(3) }
  :: atomic { end_or_report(3) }
#endif
  :: atomic { grant_or_activate(0) }
  :: atomic { grant_or_activate(1) }
  :: atomic { leader == 0 -> first_term = TERM }
  /* Any members but 0 survive, also too few: an operator may permit that. Or
     all do, in a planned change. */
  :: atomic {
       STORED.changes == 0 ->
       select (i : 1 .. EVERYBODY / 2 + 1);
       survivors = (2 * i > EVERYBODY -> EVERYBODY : 2 * i);
       reported = 0; STORED.is_reserved = 1; i = 0
     }
  :: atomic {
       survivors != 0 && reported == survivors ->
       STORED.changes = 1;
       STORED.has_older_peer_leases = (survivors != EVERYBODY);
       STORED.skips_lease_wait = MEETS_EACH_QUORUM;
       survivors = 0; reported = 0
     }
  /* A planned change follows before that configuration has served. */
  :: atomic {
       STORED.changes == 1 && !activated ->
#ifdef WAIT_NOT_INHERITED
       STORED.skips_lease_wait = 1;
#endif
#ifdef PEER_WAIT_NOT_INHERITED
       STORED.has_older_peer_leases = 0;
#endif
       STORED.changes = 2
     }
  :: atomic {
       leader == 0 ->
       leader = 1; reported = 0;
       known[1].changes = known[0].changes;
       known[1].is_reserved = known[0].is_reserved;
       known[1].has_older_peer_leases = known[0].has_older_peer_leases;
       known[1].skips_lease_wait = known[0].skips_lease_wait;
#ifndef SUCCESSOR_SKIPS_PEER_LEASE
       peer_wait[1] = PEER_LEASE;
#endif
#ifdef SUCCESSOR_SKIPS_TERM
       lease_wait[1] = LEASE
#else
       lease_wait[1] = TERM + LEASE
#endif
     }
  :: atomic { activated && !HAS(ended, 0) && MAY_SERVE -> assert(false) }
#ifdef IS_FAST
  /* No mistake, and found to show that the model permits it: a successor has
     excluded member 0 within its predecessor's term and lease. */
  :: atomic {
       activated && known[0].changes == 0 && !HAS(ended, 0) && first_term > 0 &&
       lease > 0 -> assert(false)
     }
#endif
  od
}
