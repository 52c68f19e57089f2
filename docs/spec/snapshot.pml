/* Snapshots (node/README.md, section 21): a client fetches keys page by page, and
   gets them as they were at its first request.

   Writers put and delete keys, keys expire and are swept, and the cleaner
   empties slots and fills them with other bytes. None of them ever waits.

   One snapshot has the values: it keeps pointers into the slots, and copies a
   value before its slot is emptied. One has the names: it walks the keys in
   order and takes records that are older than itself, or takes a name when such
   a record goes away before the walk. Checked: each value is that of the first
   moment, and the keys of that moment are named once, and no others.

   Every #ifdef is a rule broken on purpose. */
#define KEYS 2
#define SLOTS 3
#define WRITES 4

/* A slot has one record. Its value is its LSN, and 0 stands for other bytes. */
byte slot[SLOTS];
/* The index. The LSN 0 means that the key is absent. */
byte lsn[KEYS], place[KEYS];
byte next_lsn = 1;

bit is_open;
byte watermark, cursor;
byte pointer[KEYS], copy[KEYS], named[KEYS];
byte expected[KEYS]; /* only for the checks */
byte key, at, i;

#define is_live(s) ((lsn[0] != 0 && place[0] == s) || (lsn[1] != 0 && place[1] == s))

inline gone(k) {
  if
#ifdef TAKES_PASSED_NAMES
  :: is_open && lsn[k] != 0 && lsn[k] < watermark -> named[k]++
#else
  :: is_open && lsn[k] != 0 && lsn[k] < watermark && k >= cursor -> named[k]++
#endif
  :: else
  fi
}

/* Gives the caller a slot without a live record. */
inline empty_slot() {
  if
  :: !is_live(0) -> at = 0
  :: !is_live(1) -> at = 1
  :: !is_live(2) -> at = 2
  fi;
#ifndef SLOT_NOT_COPIED
  for (i : 0 .. KEYS - 1) {
    if
    :: is_open && expected[i] != 0 && copy[i] == 0 && pointer[i] == at ->
      copy[i] = slot[at]
    :: else
    fi
  }
#endif
  slot[at] = 0
}

inline choose_key() {
  if
  :: key = 0
  :: key = 1
  fi
}

active proctype primary() {
end:
  do
  :: atomic {
      next_lsn <= WRITES -> choose_key(); empty_slot();
#ifndef REPLACED_NAME_LOST
      gone(key);
#endif
      slot[at] = next_lsn; lsn[key] = next_lsn; place[key] = at; next_lsn++
    }
  /* A delete, or the sweep of an expired key. */
  :: atomic {
      choose_key();
#ifndef SWEPT_NAME_LOST
      gone(key);
#endif
      lsn[key] = 0
    }
  /* The cleaner moves a record, which keeps its LSN. */
  :: atomic { choose_key(); empty_slot(); slot[at] = lsn[key]; place[key] = at }
  :: atomic {
      !is_open -> is_open = 1; watermark = next_lsn;
      for (i : 0 .. KEYS - 1) { pointer[i] = place[i]; expected[i] = lsn[i] }
    }
  /* A page of each snapshot has one key. */
  :: atomic {
      is_open && cursor < KEYS ->
      if
#ifdef WALK_TAKES_NEW_RECORDS
      :: lsn[cursor] != 0 -> named[cursor]++
#else
      :: lsn[cursor] != 0 && lsn[cursor] < watermark -> named[cursor]++
#endif
      :: else
      fi;
      assert(expected[cursor] == 0 ||
             expected[cursor] ==
                 (copy[cursor] != 0 -> copy[cursor] : slot[pointer[cursor]]));
      cursor++
    }
  :: atomic {
      cursor == KEYS ->
      for (i : 0 .. KEYS - 1) { assert(named[i] == (expected[i] != 0)) }
    }
  od
}
