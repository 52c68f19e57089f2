/* The term of a coordinator on a Kubernetes Secret (reconfiguration.md, section 8).

   The Secret names an election, and whether its winner has resigned. Anybody may
   claim it at any time: signs of life only decide when that is worth it. An
   operator keeps a copy, and may delete the Secret and create it again, empty or
   from the copy; it then has a new UID. The copy may also be put back in place,
   with the same UID, once it has been out of date for a term.
   Two coordinators never lead at once. term.pml has delayed replies, and the
   successor that leads at once.

   Each #ifdef is a rule broken on purpose. */
#define TERM 2
#define END 6
#define TOKENS 3
#ifdef UID_IGNORED
#define ELECTION token
#else
#define ELECTION (token == 0 -> 0 : 8 * uid + token)
#endif

byte now, tokens;
byte token; bit uid, resigned;          /* the Secret */
byte kept, kept_at; bit kept_resigned;  /* the copy, and when it was last current */
bit restored;
byte mine[2], begins[2], ends[2];
byte seen[2], held_until[2];            /* the election last seen held */

#define LEADS(c) (mine[c] != 0 && now >= begins[c] && now < ends[c])
#ifdef ANY_RESIGNATION
#define VACANT resigned
#else
#ifdef EMPTY_IS_VACANT
#define VACANT (token == 0)
#else
#define VACANT (resigned && seen[_pid] == ELECTION && now < held_until[_pid])
#endif
#endif
#ifdef LAPSED_TERM_RENEWED
#define LAPSED false
#else
#define LAPSED (now >= ends[_pid])
#endif

inline step_down() { mine[_pid] = 0; begins[_pid] = 0; ends[_pid] = 0 }

active [2] proctype Coordinator() {
end:
  do
  :: d_step {
       mine[_pid] == 0 && tokens < TOKENS ->
       begins[_pid] = (VACANT -> now : now + TERM);
       ends[_pid] = now + TERM;
       tokens++; token = tokens; resigned = 0;
       mine[_pid] = ELECTION; seen[_pid] = 0; held_until[_pid] = 0
     }
  :: d_step {
       mine[_pid] == 0 && token != 0 && !resigned ->
       seen[_pid] = ELECTION; held_until[_pid] = now + TERM
     }
  :: d_step {
       mine[_pid] != 0 ->
       if
       :: mine[_pid] == ELECTION && !LAPSED -> ends[_pid] = now + TERM
       :: else -> step_down()
       fi
     }
  :: d_step { LEADS(_pid) && mine[_pid] == ELECTION -> resigned = 1; step_down() }
  od
}

active proctype World() {
end:
  do
  :: d_step {
       now < END -> now++;
       kept_at = (kept != 0 && token == kept -> now : kept_at)
     }
  :: d_step {
       kept == 0 && !restored && token != 0 ->
       kept = token; kept_resigned = resigned; kept_at = now
     }
  :: atomic {
       !restored ->
       if
       :: uid = 1
       :: now >= kept_at + TERM
       fi;
       restored = 1; token = kept; resigned = kept_resigned;
       kept = 0; kept_resigned = 0; kept_at = 0
     }
  :: atomic { LEADS(0) && LEADS(1) -> assert(false) }
  od
}
