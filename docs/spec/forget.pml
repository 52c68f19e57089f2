/* Replicas forget the outcome of a write that its client has given up
   (protocol.md, section 9).

   The client sends write 1 in any epochs that it knows, and gives it up. Write 2
   then tells the replicas to forget write 1. Messages arrive late and in any
   order. A new primary may know the sessions only from notes, which before
   release 0.22.0 do not say which numbers are forgotten. Write 1 takes effect at most once.

   FORGOTTEN_IS_NEW breaks the rule that a primary refuses a forgotten number.
   ANY_EPOCH_SERVED breaks the rule that a primary accepts only messages of its
   own epoch. */
#define EPOCHS 3

byte epoch, known_epoch;
bit first_sent[EPOCHS], second_sent[EPOCHS], given_up;
byte effects;                 /* of write 1 */
bit has_outcome, forgotten;   /* the primary's session table */
bit first_open, second_open;  /* records that a cut may undo */

#ifdef ANY_EPOCH_SERVED
#define Arrives(sent) (sent[0] || sent[1] || sent[2])
#else
#define Arrives(sent) sent[epoch]
#endif

active proctype World() {
  do
  :: atomic { known_epoch < epoch -> known_epoch++ }
  :: atomic { !given_up -> first_sent[known_epoch] = 1 }
  :: atomic { !given_up -> given_up = 1 }
  :: atomic { given_up -> second_sent[known_epoch] = 1 }
  :: atomic {
       Arrives(first_sent) ->
       if
#ifndef FORGOTTEN_IS_NEW
       :: forgotten
#endif
       :: has_outcome && !forgotten
       :: else -> effects++; has_outcome = 1; first_open = 1
       fi;
       assert(effects <= 1)
     }
  :: atomic { Arrives(second_sent) && !forgotten -> forgotten = 1; second_open = 1 }
  :: atomic { first_open = 0 }                  /* commits */
  :: atomic { !first_open -> second_open = 0 }
  :: atomic {
       epoch + 1 < EPOCHS -> epoch++;
       if
       :: first_open -> effects--; has_outcome = 0  /* the cut undoes it */
       :: true
       fi;
       if
       :: second_open -> forgotten = 0              /* this one never had write 2 */
       :: forgotten -> forgotten = 0; has_outcome = 0  /* this one read notes */
       :: true
       fi;
       first_open = 0;
       second_open = 0
     }
  od
}
