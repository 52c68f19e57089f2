/* A survivor that is missing a value refills another server (reconfiguration.md, "Refilling a
   second member").

   Three servers hold two acknowledged writes. All have the record `small`. Any of them but
   server 0 may have the value of the earlier write `large`. Servers 1 and 2 are members or
   learners, and may be absent or come back with an empty pool. Server 0 is the only survivor.

   Its copy ends before the missing value, so the target has neither write when the
   configuration is stored. The new primary delivers `small` afterwards, unless it is lost first.

   1. No copy overwrites the last pool that has the value.
   2. Whenever a former member has `small`, a member has it, too.

   BESIDE_ABSENT  also refills while a member that has its pool is absent.
   INTO_LEARNER   also overwrites the log of a learner. */
#define N 3

bool has_large[N], has_small[N], is_member[N], was_member[N], is_empty[N], is_absent[N];
byte target;

#ifdef BESIDE_ABSENT
#define IS_GONE(s) (!is_member[s] || is_empty[s] || is_absent[s])
#else
#define IS_GONE(s) (!is_member[s] || is_empty[s])
#endif
#ifdef INTO_LEARNER
#define MAY_BE_TARGET(s) (!is_absent[s] && (!is_member[s] || is_empty[s]))
#else
#define MAY_BE_TARGET(s) (!is_absent[s] && is_member[s] && is_empty[s])
#endif
#define KEEPS(s) (is_member[s] && has_small[s])
#define LEFT_WITH(s) (was_member[s] && !is_member[s] && has_small[s])

inline Begin(s) {
  if
  :: has_large[s] = true
  :: skip
  fi;
  if
  :: is_member[s] = true; was_member[s] = true; has_small[s] = true
  :: skip
  fi
}

#define FAULTS(s) \
  :: atomic { is_absent[s] = !is_absent[s] } \
  :: atomic { !is_empty[s] -> is_empty[s] = true; has_large[s] = false; has_small[s] = false }
#define REFILL(s, other) \
  :: atomic { \
       target == 0 && has_small[0] && IS_GONE(1) && IS_GONE(2) && MAY_BE_TARGET(s) -> \
       assert(!has_large[s] || has_large[other]); \
       has_large[s] = false; target = s; is_member[s] = true; is_member[other] = false }

active proctype World() {
  atomic { is_member[0] = true; has_small[0] = true; Begin(1); Begin(2) }
end:
  do
  FAULTS(1)
  FAULTS(2)
  REFILL(1, 2)
  REFILL(2, 1)
  :: atomic { target != 0 && has_small[0] -> has_small[target] = true }
  :: atomic {
       has_small[0] -> has_small[0] = false;
       assert(!(LEFT_WITH(1) || LEFT_WITH(2)) || KEEPS(1) || KEEPS(2))
     }
  od
}
