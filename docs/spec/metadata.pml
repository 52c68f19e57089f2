/* Metadata waits for the disk of the primary (protocol.md, section 7).

   The primary appends RECORDS large records. It sends each to a mirror by value,
   and to a chain backup by metadata. The mirror forwards the values. Each disk
   follows its memory at its own pace. Then all lose power, and any of the three
   go on. They count as committed what all of them have announced. Some disk must
   have each of these values, or its key stays unavailable when all pools are back.

   METADATA_BEFORE_DISK sends metadata as soon as the record is appended. */
#define RECORDS 3
#define PRIMARY 0
#define MIRROR 1
#define CHAIN 2

#ifdef METADATA_BEFORE_DISK
#define SENDABLE memory[PRIMARY]
#else
#define SENDABLE disk[PRIMARY]
#endif

byte memory[3], disk[3]; /* records below: whole, or metadata at the chain backup */
byte forwarded;          /* values on the disk of the chain backup */

#define WRITE(server) atomic { disk[server] < memory[server] -> disk[server]++ }
#define SURVIVES(server) \
  if \
  :: committed = (disk[server] < committed -> disk[server] : committed); survivors++ \
  :: skip \
  fi

active proctype World() {
  byte committed = RECORDS, survivors;
  do
  :: atomic { memory[PRIMARY] < RECORDS -> memory[PRIMARY]++ }
  :: atomic { memory[MIRROR] < memory[PRIMARY] -> memory[MIRROR]++ }
  :: atomic { memory[CHAIN] < SENDABLE -> memory[CHAIN]++ }
  :: atomic { forwarded < memory[MIRROR] -> forwarded++ }
  :: WRITE(PRIMARY)
  :: WRITE(MIRROR)
  :: WRITE(CHAIN)
  :: break
  od;
  atomic {
    SURVIVES(PRIMARY);
    SURVIVES(MIRROR);
    SURVIVES(CHAIN);
    assert(survivors == 0 || committed <= disk[PRIMARY] || committed <= disk[MIRROR] ||
           committed <= forwarded)
  }
}
