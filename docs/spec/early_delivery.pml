/* Values leave before the primary's own fence (protocol.md, section 7).

   The primary appends RECORDS records, each small or large. The mirror gets all by
   value. The chain backup gets small ones by value, and large ones by metadata. At any
   moment all lose power, and each keeps any part of what was not fenced or flushed.
   Any of the three continue, and count as committed what all of them have announced.

   1. They have announced every acknowledged record.
   2. Some pool has the value of each record that they count.

   METADATA_BEFORE_FENCE sends metadata as early as values.
   COMMIT_BEFORE_FENCE acknowledges once the backups have the record. */
#define RECORDS 3
#define PRIMARY 0
#define MIRROR 1
#define CHAIN 2

bool large[RECORDS];
byte visible[3], durable[3]; /* records below: whole, or as metadata */
byte acknowledged;

#ifdef METADATA_BEFORE_FENCE
#define MAY_ANNOUNCE(record) true
#else
#define MAY_ANNOUNCE(record) (!large[record] || record < durable[PRIMARY])
#endif
#ifdef COMMIT_BEFORE_FENCE
#define OWN visible[PRIMARY]
#else
#define OWN durable[PRIMARY]
#endif

/* By a fence, a flush, or by chance. */
#define PERSIST(server) atomic { durable[server] < visible[server] -> durable[server]++ }
#define SURVIVES(server) \
  if \
  :: counted = (durable[server] < counted -> durable[server] : counted); survivors++ \
  :: skip \
  fi

active proctype World() {
  byte counted = RECORDS, survivors, record;
  do
  :: atomic { visible[PRIMARY] < RECORDS -> visible[PRIMARY]++ }
  :: atomic { visible[PRIMARY] < RECORDS -> large[visible[PRIMARY]] = true; visible[PRIMARY]++ }
  :: atomic { visible[MIRROR] < visible[PRIMARY] -> visible[MIRROR]++ }
  :: atomic { visible[CHAIN] < visible[PRIMARY] && MAY_ANNOUNCE(visible[CHAIN]) -> visible[CHAIN]++ }
  :: PERSIST(PRIMARY)
  :: PERSIST(MIRROR)
  :: PERSIST(CHAIN)
  :: atomic {
       acknowledged < OWN && acknowledged < durable[MIRROR] && acknowledged < durable[CHAIN] ->
       acknowledged++
     }
  :: break
  od;
  atomic {
    SURVIVES(PRIMARY);
    SURVIVES(MIRROR);
    SURVIVES(CHAIN);
    assert(acknowledged <= counted);
    for (record : 0 .. RECORDS - 1) {
      assert(survivors == 0 || record >= counted || record < durable[PRIMARY] ||
             record < durable[MIRROR] || (!large[record] && record < durable[CHAIN]))
    }
  }
}
