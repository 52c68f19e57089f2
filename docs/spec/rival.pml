/* Two processes claim one server id (reconfiguration.md, section 8).

   The holder has the id. The rival starts after the holder's death, or beside
   it by mistake. Each process has a stream of its own, so reports of a dead
   holder may arrive after those of the rival. The coordinator refuses the rival
   only if both have run at the same time.

   REPORTS_COUNTED takes two further reports of the holder as proof of that. */
#define IN_FLIGHT 3

chan reports = [IN_FLIGHT] of { bit }; /* of the holder: it names the rival */
bit holder_lives = 1, holder_was_told, rival_runs, ran_together;
bit question;                          /* on its way to the holder */
bit rival_known, rival_named;          /* the coordinator */
byte reports_since_rival;

#ifdef REPORTS_COUNTED
#define HOLDER_HAS_PROVED_LIFE (reports_since_rival >= 2)
#else
#define HOLDER_HAS_PROVED_LIFE rival_named
#endif

active proctype World() {
  do
  :: atomic { holder_lives && nfull(reports) -> reports!holder_was_told }
  :: atomic { holder_lives -> holder_lives = 0 }
  :: atomic { !rival_runs -> rival_runs = 1; ran_together = holder_lives }
  :: atomic { question && holder_lives -> question = 0; holder_was_told = 1 }
  :: atomic { question -> question = 0 }            /* it is lost */
  :: atomic {
       reports?rival_named;
       if
       :: rival_known && reports_since_rival < 2 -> reports_since_rival++
       :: else
       fi
     }
  :: atomic {                                       /* the rival reports */
       rival_runs -> rival_known = 1;
       if
       :: HOLDER_HAS_PROVED_LIFE -> assert(ran_together) /* refused */
       :: else -> question = 1
       fi
     }
  od
}
