/* Raising the cluster version while servers restart with an old or a new release
   (reconfiguration.md, section 17).

   Two servers. A restarted process is another one, of either release. The
   coordinator may still take the former process for alive; then the new one
   waits for its place. Release and version: 0 is old, 1 is new.

   Property: nobody writes in the new format to a server that cannot read it.

   With OLD_CLUSTER, it is another model: the opening of a cluster whose version
   the coordinator does not speak. See below.

   Each other #ifdef is a rule broken on purpose. */
#ifndef OLD_CLUSTER
#ifndef RESTARTS
#define RESTARTS 3
#endif

bit stored, wanted; /* the cluster version; `wanted` is being stored */

/* Servers. */
bit release[2], pool[2];
bit connected[2]; /* took a directive, so others may write to it */
byte directive[2]; /* on its way: 1 + version; 0: none */

/* What the coordinator knows of each server. */
bit present[2], known[2]; /* a process; its release */
bit current[2];           /* that is the process which runs */
bit waits[2];             /* the running process waits for the place */

#ifdef BY_RELEASE
#define WRITES_NEW(i) release[i]
#else
#define WRITES_NEW(i) pool[i]
#endif
#ifdef JUDGED_BY_STORED
#define NEEDED stored
#else
#define NEEDED wanted
#endif
#ifdef WAITING_FORGOTTEN
#define MAY_WRITE_NEW(i) (known[i])
#else
#define MAY_WRITE_NEW(i) (known[i] && (!waits[i] || release[i]))
#endif

#define READABLE(i, j) \
  (!(connected[i] && connected[j] && WRITES_NEW(i)) || release[j])

active [2] proctype Server() {
  byte restarts = 0;
  do
  :: atomic {
       restarts < RESTARTS -> restarts++;
       if
       :: release[_pid] = 1
       :: !pool[_pid] -> release[_pid] = 0 /* else it cannot read its pool */
       fi;
       connected[_pid] = 0;
       current[_pid] = 0;
       waits[_pid] = 0;
       directive[_pid] = 0
     }
  :: atomic { /* reports to the coordinator, which refuses old releases */
       restarts > 0 && !current[_pid] && !waits[_pid] &&
           release[_pid] >= NEEDED ->
       if
       :: present[_pid] -> waits[_pid] = 1
       :: else ->
          present[_pid] = 1;
          current[_pid] = 1;
          known[_pid] = release[_pid]
       fi
     }
  :: atomic {
       directive[_pid] > 0 ->
       if
       :: directive[_pid] - 1 > release[_pid] -> connected[_pid] = 0
       :: else ->
          connected[_pid] = 1;
          if
          :: directive[_pid] == 2 -> pool[_pid] = 1
          :: else
          fi
       fi;
       directive[_pid] = 0
     }
  od
}

active proctype Coordinator() {
  byte i;
  do
  :: i = 1 - i
  :: atomic { current[i] && directive[i] == 0 -> directive[i] = 1 + stored }
  :: atomic { /* notices that a process has gone */
       present[i] && !current[i] ->
       if
       :: waits[i] -> waits[i] = 0; current[i] = 1; known[i] = release[i]
       :: else -> present[i] = 0
       fi
     }
  :: atomic {
       !wanted && present[0] && MAY_WRITE_NEW(0) && present[1] &&
           MAY_WRITE_NEW(1) ->
       wanted = 1
     }
  :: atomic { wanted && !stored -> stored = 1 }
  od
}

active proctype Check() {
  atomic { !(READABLE(0, 1) && READABLE(1, 0)) -> assert(false) }
}

#else
/* One shard on three servers. A coordinator of an old release leads first, and
   changes the members. Then the new coordinator takes over. Servers restart with
   any release at any time. Their reports may take for ever, so the wait for a
   lease may end at any time, and is not modeled.

   Property: once the version is raised, no epoch of the old version serves, and
   no process that the coordinator has heard enters one. A process of an old
   release that it has heard is not ended by a raise. */
#define OLD 0  /* speaks only the stored version */
#define LAST 1 /* speaks it and the raised one */
#define NEW 2  /* speaks only the raised one */
#define ALL(test) (test(0) && test(1) && test(2))
#define ANY(test) (test(0) || test(1) || test(2))

byte release[3];
bit member[3] = 1;
bit directed[3] = 1; /* the process has had a directive of the old leader */
bit told[3];         /* the directive to adopt the epoch is on its way */
bit adopted[3] = 1;
bit heard[3];        /* a process of this server has reported to the new leader */
bit reported[3];     /* the running one has */
bit new_leads, exited, raised;

#define IN_EPOCH(i) (!member[i] || adopted[i])
#define HEARD_MEMBER(i) (heard[i] && member[i])
#define HEARD(i) heard[i]
#define HARMED(i) (reported[i] && (release[i] == OLD || adopted[i]))

#if defined(RELEASE_IGNORED)
#define STILL_RUNS(i) directed[i]
#elif defined(ONLY_BY_RELEASE)
#define STILL_RUNS(i) (release[i] == OLD)
#elif defined(ONLY_ADOPTED)
#define STILL_RUNS(i) (release[i] == OLD || adopted[i])
#else
#define STILL_RUNS(i) (release[i] == OLD || directed[i])
#endif
#ifdef ANY_SERVER_SUFFICES
#define HAS_STOPPED ANY(HEARD)
#else
#define HAS_STOPPED ANY(HEARD_MEMBER)
#endif

active [3] proctype Server() {
  do
  :: atomic {
       if
       :: release[_pid] = OLD
       :: release[_pid] = LAST
       :: release[_pid] = NEW
       fi;
       directed[_pid] = 0; told[_pid] = 0; adopted[_pid] = 0; reported[_pid] = 0
     }
  :: atomic { !new_leads && release[_pid] != NEW -> directed[_pid] = 1 }
  :: atomic { told[_pid] -> told[_pid] = 0; adopted[_pid] = 1 }
  :: atomic {
       new_leads && !exited && !raised ->
       if
       :: STILL_RUNS(_pid) -> exited = 1
       :: else -> heard[_pid] = 1; reported[_pid] = 1
       fi
     }
  od
}

active proctype Coordinators() {
  byte i;
  do
  :: atomic { /* a new epoch of the servers that have obeyed a seal */
       directed[0] || directed[1] || directed[2] ->
       for (i : 0 .. 2) { member[i] = directed[i]; told[i] = directed[i]; adopted[i] = 0 }
       i = 0
     }
  :: new_leads = 1; break
  od;
end:
  atomic { !exited && HAS_STOPPED -> raised = 1 }
}

active proctype Check() {
end:
  atomic { raised && (ALL(IN_EPOCH) || ANY(HARMED)) -> assert(false) }
}
#endif
