/* Floors of the run (replica/README.md, section 10): how far each replica may let go of
   its run, and which learner may become a member.

   Replicas 0 and 1 are members, 2 copies the primary's run and is taken in by a
   change. Positions are segments. A replica cannot deliver from below its floor.

   Each #ifdef is a rule broken on purpose. */
#define END 4
byte end = 1;          /* of the primary's log */
byte durable[3] = 1;
byte floor[3] = 1;
byte limit[2] = 1;     /* as each member has heard it */
byte primary;
bit heard;             /* the primary knows where the learner is */
bit settled = 1;       /* the learner has what lies below its run */
bit chosen;            /* the learner has caught up, and a change begins */
byte position;         /* by what it said last */
bit dead, taken_in;
byte least;

active proctype World() {
  do
  :: atomic { end < END -> end++; durable[primary] = end }
  :: atomic { !dead && durable[1] < end -> durable[1]++ }
  :: atomic { /* the primary's limit: what all have, and no learner needs */
       least = (dead -> durable[1] : (durable[0] < durable[1] -> durable[0] : durable[1]));
       if :: heard && position < least -> least = position :: else fi;
       if :: least > limit[primary] -> limit[primary] = least :: else fi;
       least = 0 }
  :: atomic { !dead && limit[1] < limit[0] -> limit[1] = limit[0] } /* in a cell */
  :: atomic { floor[primary] < limit[primary] -> floor[primary]++ }
  :: atomic { !dead && floor[1] < durable[1] &&
#ifdef FLOOR_ABOVE_THE_LIMIT
       true
#else
       floor[1] < limit[1]
#endif
       -> floor[1]++ }
  /* the learner asks: it copies the run from where it is, or begins again at the
     limit, while settled records come apart from the run */
  :: atomic { !taken_in ->
       if :: durable[2] = limit[primary]; floor[2] = durable[2]; settled = 0
          :: durable[2] >= floor[primary] -> skip fi;
       heard = 1; position = durable[2] }
  :: atomic { heard && durable[2] < durable[primary] -> durable[2]++ }
  :: atomic { heard -> settled = 1 }
  :: atomic { heard -> heard = 0 } /* silent for too long */
  :: atomic { settled -> chosen = 1 }
  :: atomic { !dead && !taken_in -> /* replica 1 leads from what it has */
       dead = 1; primary = 1; end = durable[1]; heard = 0;
       if :: durable[2] > end -> durable[2] = end :: else fi }
  /* the learner has ended its copy */
  :: atomic { !taken_in && chosen &&
#ifndef BEGUN_AGAIN
       settled &&
#endif
#ifndef LEARNER_BELOW_THE_LIMIT
       durable[2] >= limit[primary] &&
#endif
       true ->
       taken_in = 1;
       assert(settled);
       /* whichever survivor leads must deliver from there */
       assert(durable[2] >= floor[primary]);
       assert(dead || durable[2] >= floor[1]);
       /* and each survivor from where the other one is */
       assert(dead || (durable[1] >= floor[0] && durable[0] >= floor[1]));
       break }
  od
}
