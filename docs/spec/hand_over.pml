/* An orderly stop (reconfiguration.md, section 8): a server gives up its lease early.

   A shard has servers 0 and 1, and a third that always stays. Both may be
   excluded and join again. STOPPERS of them may stop in order, and server 0 may
   restart. A message that was sent
   may arrive at any later time, any number of times, or never. Other
   coordinators take over, and know nothing of earlier leases.

   There are no clocks. Expire stands for a wait of one lease, which lease.pml
   justifies: afterwards no earlier grant counts anywhere.

   Nobody serves in an epoch once a later one is activated, and a hand-over
   leaves MIN members. Each #ifdef is a rule broken on purpose. */
#define EPOCHS 3
#ifndef MIN
#define MIN 1
#endif
#ifndef STOPPERS
#define STOPPERS 1
#endif
#ifndef RESTARTS
#define RESTARTS 1
#endif
#define BIT(e) (1 << (e))
/* Process s + 2 is the second incarnation of server s. */
#define NOW(s) (s + 2 * life[s])
#define KNOWN(s) (s + 2 * known[s])

/* The running process of each server. Epochs; 0: none. */
bit life[2], stopping[2];
byte serves[2] = 1, ended[2] = 1, lease[2];
bit takeovers;

/* Messages by process, as sets of epochs. */
bit said_stopping[4];
byte said_active[4], said_sealed[4];
byte told_seal[4], told_activate[4], told_lease[4];

/* The store. */
byte epoch = 1, reserved, activated = 1;
bit member[2] = 1;

/* The coordinator's memory. */
bit known[2], granted[2], older_leases, may_serve = 1;
bit changing, takes_part[2], leaves[2], all_served;

#define SEEN_ACTIVE(s) (said_active[KNOWN(s)] & BIT(epoch))
#ifdef ANY_SEAL_COUNTS
#define SEALED(s) (said_sealed[KNOWN(s)] != 0)
#else
#define SEALED(s) (said_sealed[KNOWN(s)] & BIT(reserved))
#endif
#ifdef BACK_WHEN_ANNOUNCED
#define DONE(s) (!takes_part[s] || leaves[s] || SEALED(s))
#else
#define DONE(s) (!takes_part[s] || SEALED(s))
#endif
#ifdef ABSENT_MEMBER_IGNORED
#define IS_THERE(s) true
#else
#define IS_THERE(s) (!member[s] || (takes_part[s] && SEEN_ACTIVE(s)))
#endif
#ifdef NEVER_SERVED
#undef IS_THERE
#define IS_THERE(s) (!member[s] || takes_part[s])
#define SERVED true
#else
#define SERVED may_serve
#endif
#define STAYS(s) (takes_part[s] && !leaves[s])
#define STOPS(s) (takes_part[s] && member[s] && said_stopping[KNOWN(s)])
#define NO_LEASE(s) (member[s] || (!granted[s] && !older_leases))
#ifdef LEASE_OUTLIVES_EPOCH
#define STALE(s) (lease[s] != 0 && lease[s] < activated)
#else
#define STALE(s) (serves[s] != 0 && lease[s] == serves[s] && serves[s] < activated)
#endif

inline forget_change() {
  changing = 0; all_served = 0;
  takes_part[0] = 0; takes_part[1] = 0; leaves[0] = 0; leaves[1] = 0
}

inline store(s) {
  granted[s] = granted[s] && !takes_part[s];
  member[s] = STAYS(s)
}

inline receive(s, e) {
  if
  :: (told_seal[NOW(s)] & BIT(e)) && e > ended[s] ->
     ended[s] = e; serves[s] = 0; lease[s] = 0;
     /* Copies of these have no effect any more. */
     told_seal[NOW(s)] = told_seal[NOW(s)] & ~(BIT(e + 1) - 1);
     told_activate[NOW(s)] = told_activate[NOW(s)] & ~(BIT(e) - 1);
     said_sealed[NOW(s)] = said_sealed[NOW(s)] | BIT(e)
  :: (told_activate[NOW(s)] & BIT(e)) && ended[s] == e && serves[s] == 0 ->
     serves[s] = e;
     said_active[NOW(s)] = said_active[NOW(s)] | BIT(e)
  :: (told_lease[NOW(s)] & BIT(e)) && lease[s] < e -> lease[s] = e
  fi
}

proctype Server(bit s) {
  do
  :: atomic { receive(s, 1) }
  :: atomic { receive(s, 2) }
  :: atomic { receive(s, 3) }
  :: atomic { s < STOPPERS && !stopping[s] -> stopping[s] = 1; said_stopping[NOW(s)] = 1 }
  :: atomic { /* It exits at any time: told to, tired of waiting, or killed. */
       s < RESTARTS && !life[s] ->
       told_seal[s] = 0; told_activate[s] = 0; told_lease[s] = 0;
       life[s] = 1; stopping[s] = 0; serves[s] = 0; lease[s] = 0
     }
  /* What the coordinator does about this server. */
  :: atomic {
       life[s] && !known[s] -> known[s] = 1;
       /* Reports of a process that has been replaced are ignored. */
       said_stopping[s] = 0; said_active[s] = 0; said_sealed[s] = 0;
       told_seal[s] = 0; told_activate[s] = 0; told_lease[s] = 0;
       if :: takes_part[s] -> forget_change() :: else fi
     }
  :: atomic {
       member[s] && !reserved && may_serve && SEEN_ACTIVE(s) ->
       granted[s] = 1;
       told_lease[KNOWN(s)] = told_lease[KNOWN(s)] | BIT(epoch)
     }
  :: atomic {
       member[s] && !reserved && may_serve ->
       told_activate[KNOWN(s)] = told_activate[KNOWN(s)] | BIT(epoch)
     }
  :: atomic { member[s] && !reserved && SEEN_ACTIVE(s) -> may_serve = 1 }
  :: atomic { /* Expire */
       lease[s] = 0; told_lease[s] = 0; told_lease[s + 2] = 0; granted[s] = 0
     }
  :: atomic { STALE(s) -> assert(false) }
  od
}

init {
  atomic { said_active[0] = BIT(1); said_active[1] = BIT(1); run Server(0); run Server(1) }
  do
  :: atomic { /* Reserve, for any servers: members, and learners that join. */
       epoch < EPOCHS && reserved < EPOCHS ->
       forget_change();
       if :: takes_part[0] = 1 :: skip fi;
       if :: takes_part[1] = 1 :: skip fi;
       all_served = SERVED && !reserved && IS_THERE(0) && IS_THERE(1);
       leaves[0] = STOPS(0); leaves[1] = STOPS(1);
#ifndef BELOW_MIN_REPLICAS
       if
       :: 1 + STAYS(0) + STAYS(1) < MIN -> leaves[0] = 0; leaves[1] = 0
       :: else
       fi;
#endif
       changing = 1;
       reserved = (reserved -> reserved + 1 : epoch + 1);
       told_seal[KNOWN(0)] = told_seal[KNOWN(0)] | BIT(reserved);
       told_seal[KNOWN(1)] = told_seal[KNOWN(1)] | BIT(reserved)
     }
  :: atomic { /* Store the cut. Those that have sealed use no lease any more. */
       changing && DONE(0) && DONE(1) ->
       if
       :: leaves[0] || leaves[1] ->
          assert(1 + STAYS(0) + STAYS(1) >= MIN);
          older_leases = older_leases && !all_served
       :: else
       fi;
       store(0); store(1);
       epoch = reserved; reserved = 0; may_serve = 0;
       said_active[0] = 0; said_active[1] = 0; said_active[2] = 0;
       forget_change()
     }
  :: atomic {
       !reserved && !may_serve && NO_LEASE(0) && NO_LEASE(1) ->
       may_serve = 1; activated = epoch
     }
  :: atomic {
       !takeovers -> takeovers = 1;
       forget_change();
       may_serve = 0; older_leases = 1; granted[0] = 0; granted[1] = 0
     }
  :: atomic { /* Expire, for the leases of earlier coordinators. */
       older_leases -> older_leases = 0;
       lease[0] = 0; lease[1] = 0;
       told_lease[0] = 0; told_lease[1] = 0; told_lease[2] = 0; told_lease[3] = 0
     }
  od
}
