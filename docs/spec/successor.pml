/* When a replica may drop a record that a newer one supersedes (replica/README.md,
   section 10).

   Two replicas have an old put of a key, and the primary orders a new one. Their
   disks lag, and take changes in any order between two fences. Then a failover
   cuts the log, or both replicas lose power. Each member that remains must have
   a value of the key.

   Each #ifdef is a rule broken on purpose. */
#define RECORD 1 /* has the new put */
#define KNOWN 2  /* has saved that the new put is committed */
#define DROP 4   /* has dropped the old put */
byte memory[2], disk[2];
byte fenced[2];  /* the disk takes this before the drop */
bit committed;

#define Lacks(r, what) ((memory[r] & what) && !(disk[r] & what))

/* The cut keeps the new put if one replica knows it to be committed, or if both
   have it. A replica without the put is no member then. */
#define KeepsPut(a, b) (((a | b) & KNOWN) || (a & b & RECORD))
#define Cut(a, b) assert(KeepsPut(a, b) || !((a | b) & DROP))

active [2] proctype Replica() {
  do
  :: atomic { memory[_pid] = memory[_pid] | RECORD }
  :: atomic { memory[0] & memory[1] & RECORD -> committed = 1 }
  :: atomic {
#ifdef DROPPED_BEFORE_COMMIT
       memory[_pid] & RECORD ->
#else
       committed ->
#endif
#ifndef DROPPED_BEFORE_KNOWN
       memory[_pid] = memory[_pid] | (committed -> KNOWN : 0);
#endif
#ifndef DROPPED_BEFORE_DISK
       fenced[_pid] = memory[_pid] & (RECORD | KNOWN);
#endif
       memory[_pid] = memory[_pid] | DROP
     }
  :: atomic { Lacks(_pid, RECORD) -> disk[_pid] = disk[_pid] | RECORD }
  :: atomic { /* a watermark reaches the disk after the log below it */
       Lacks(_pid, KNOWN) && (disk[_pid] & RECORD) -> disk[_pid] = disk[_pid] | KNOWN
     }
  :: atomic {
       Lacks(_pid, DROP) && (disk[_pid] & fenced[_pid]) == fenced[_pid] ->
       disk[_pid] = disk[_pid] | DROP
     }
  :: atomic { Cut(memory[0], memory[1]) }
  :: atomic { Cut(disk[0], disk[1]) }
  od
}
