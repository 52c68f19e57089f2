/* The term of a coordinator on etcd (reconfiguration.md, section 8) in discrete time.

   etcd may remove the leader's key at any time: its lease expires or is
   revoked. A keep-alive may succeed even after that. Only a read through the
   quorum tells the truth. Requests and replies take any time.
   Two coordinators never lead at once.

   -DFAST: a successor leads at once, so they may. But a predecessor leads no
   more from the time on at which its successor counts on that (`begins`).
   peer_lease.pml shows what must wait until then. A standby that deposes the
   leader is one more way in which the key is removed.

   Each #ifdef is a rule broken on purpose. */
#ifndef TERM
#define TERM 2
#endif
#ifndef END
#define END 6
#endif
#define NOBODY 2

byte now;
/* etcd: who has the key, and whether a resignation is newer than the state. */
byte owner = NOBODY;
bit resigned = 1;
/* Each coordinator. `stored`: it has written the state in this term. */
bit elected[2], stored[2];
byte begins[2], ends[2];
bit newest; /* the coordinator that was elected last */

#ifdef FAST
#define IN_TERM(c) (elected[c] && now < ends[c])
#define OVERLAP (LEADS(newest) && now >= begins[newest] && LEADS(1 - newest))
#else
#define IN_TERM(c) (elected[c] && now >= begins[c] && now < ends[c])
#define OVERLAP (LEADS(0) && LEADS(1))
#endif
#define LEADS(c) (IN_TERM(c) && stored[c])

inline step_down() {
  elected[me] = 0;
  stored[me] = 0;
  begins[me] = 0;
  ends[me] = 0
}

active [2] proctype Coordinator() {
  byte me = _pid;
  bit asking, confirmed;
  byte asked;
  do
  :: atomic {
       !elected[me] && !asking && owner == NOBODY ->
       owner = me;
       newest = me;
       elected[me] = 1;
#ifdef SUCCESSOR_AT_ONCE
       begins[me] = now
#else
       begins[me] = (resigned -> now : now + TERM)
#endif
     }
  :: atomic { elected[me] && !asking -> asking = 1; asked = now }
#ifdef KEEP_ALIVE_BELIEVED
  :: atomic { asking && !confirmed -> confirmed = 1 }
#else
  :: atomic { asking && !confirmed && owner == me -> confirmed = 1 }
#endif
  :: atomic {
       confirmed ->
#ifdef TERM_FROM_REPLY
       asked = now;
#endif
       ends[me] = (elected[me] -> asked + TERM : 0);
       asking = 0; confirmed = 0; asked = 0
     }
  :: atomic { asking -> asking = 0; confirmed = 0; asked = 0 }
  :: atomic { IN_TERM(me) && owner == me -> stored[me] = 1; resigned = 0 }
  :: atomic { elected[me] && owner != me -> step_down() }
  :: atomic {
       elected[me] && owner == me ->
#ifdef RESIGNS_WHILE_WAITING
       resigned = 1;
#else
       resigned = (resigned || now >= begins[me]);
#endif
       owner = NOBODY;
       step_down()
     }
  od
}

active proctype World() {
  do
  :: atomic { now < END -> now++ }
  :: atomic { owner != NOBODY -> owner = NOBODY }
  :: atomic { OVERLAP -> assert(false) }
  od
}
