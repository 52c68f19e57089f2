/* Two controllers require the same revision of the plan (reconfiguration.md,
   "Requests of several controllers").

   Each sends its request until it gets a reply. A leader edits what it wants
   stored, writes that by compare-and-swap, and replies once it is stored. It may
   fail at any time. Its last write may then still arrive, but not after its
   successor has stored its own term.

   NOTE_STORED_LATER stores the accepted request in a second write.
   GUARD_READS_STORE compares with the stored revision instead of the wanted one. */
typedef Plan { bit revision; bit applied[2]; bit noted[2] }
Plan stored, wanted, written;
bit is_writing, is_dirty, has_term = 1;
bit awaits[2], won[2], lost[2];
bit must_note[2];
byte failures;

inline copy(to, from) {
  to.revision = from.revision;
  to.applied[0] = from.applied[0]; to.applied[1] = from.applied[1];
  to.noted[0] = from.noted[0]; to.noted[1] = from.noted[1]
}

#ifdef GUARD_READS_STORE
#define REVISION stored.revision
#else
#define REVISION wanted.revision
#endif

inline request(c) {
  if
  :: wanted.noted[c] -> awaits[c] = 1 /* a retry */
  :: !wanted.noted[c] && REVISION == 1 -> lost[c] = 1
  :: else ->
     wanted.revision = 1; wanted.applied[c] = 1; awaits[c] = 1; is_dirty = 1;
#ifdef NOTE_STORED_LATER
     must_note[c] = 1
#else
     wanted.noted[c] = 1
#endif
  fi
}

#define ASKS(c) (has_term && !awaits[c] && !won[c] && !lost[c])
#define IS_STORED(c) (awaits[c] && !is_dirty && !is_writing && !must_note[c])

active proctype World() {
end:
  do
  :: atomic { ASKS(0) -> request(0) }
  :: atomic { ASKS(1) -> request(1) }
  :: atomic { must_note[0] -> must_note[0] = 0; wanted.noted[0] = 1; is_dirty = 1 }
  :: atomic { must_note[1] -> must_note[1] = 0; wanted.noted[1] = 1; is_dirty = 1 }
  :: atomic { has_term && is_dirty && !is_writing -> copy(written, wanted); is_writing = 1; is_dirty = 0 }
  :: atomic { is_writing -> copy(stored, written); is_writing = 0 }
  :: atomic { IS_STORED(0) -> awaits[0] = 0; won[0] = 1 }
  :: atomic { IS_STORED(1) -> awaits[1] = 0; won[1] = 1 }
  :: atomic {                                       /* the leader fails */
       has_term && failures < 2 -> failures++; has_term = 0; is_dirty = 0;
       awaits[0] = 0; awaits[1] = 0; must_note[0] = 0; must_note[1] = 0
     }
  :: atomic { !has_term -> has_term = 1; is_writing = 0; copy(wanted, stored) }
  :: atomic {
       assert(!(stored.applied[0] && stored.applied[1]));
       assert(!(lost[0] && lost[1]));
       assert((!won[0] || stored.applied[0]) && (!won[1] || stored.applied[1]));
       assert(!(lost[0] && stored.applied[0]) && !(lost[1] && stored.applied[1]))
     }
  od
}
