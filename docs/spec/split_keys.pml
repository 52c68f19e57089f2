/* The child of a split copies keys from backups of its parent, and the run from
   the primary (control/core/split/README.md, "The copy").

   The parent's log has puts and deletes of one key that moves. Two backups apply
   it at their own pace. The child may drop a tombstone at any time.

   In the end the child has the key if and only if the parent has it. The mistake:
     UNAPPLIED  a backup hands over keys before it has applied the run that the
                child has copied */

#define RECORDS 4

/* Positions count from 1, so that 0 is "absent". */
bit is_put[RECORDS + 1];
byte committed, applied[2];
/* The child. */
bit copies, has_keys;
byte below, copied, has;

#ifdef UNAPPLIED
#define MAY_HAND_OVER(b) (applied[b] >= below)
#else
#define MAY_HAND_OVER(b) (applied[b] >= copied)
#endif

inline Take(position) {
  if :: position > has -> has = position :: else fi
}

inline Backup(b) {
  if
  :: d_step { applied[b] < committed -> applied[b]++ }
  :: d_step {  /* a newer record comes with the run */
       copies && !has_keys && MAY_HAND_OVER(b) ->
       has_keys = 1;
       if :: applied[b] <= below && is_put[applied[b]] -> Take(applied[b]) :: else fi
     }
  fi
}

active proctype World() {
  do
  :: atomic {
       committed < RECORDS -> committed++;
       if :: is_put[committed] = 1 :: skip fi
     }
  :: d_step { !copies -> copies = 1; below = committed; copied = committed }
  :: d_step { copies && copied < committed -> copied++; Take(copied) }
  :: d_step { has > 0 && !is_put[has] -> has = 0 }
  :: Backup(0)
  :: Backup(1)
  :: timeout -> break
  od;
  assert(has_keys && has == (is_put[RECORDS] -> RECORDS : 0))
}
