// Mistakes that can be switched on, to prove that the checkers find them.
//
// The first are those of protocol.md's section 13. In ordinary builds Planted()
// is constant false and the compiler removes what it guards. Only a build with
// -DWHALE_PLANTED_BUGS=ON can switch one on: each of its programs reads the
// name from WHALE_PLANTED_BUG.
//
// Thread-safety: set once before any thread starts.
#ifndef WHALE_COMMON_PLANTED_BUG_H_
#define WHALE_COMMON_PLANTED_BUG_H_

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>

namespace whale {

enum class PlantedBug : uint16_t {
  kNone,
  kDirtyBit,                // a boolean instead of versions in pending
  kClearForwarded,          // a forwarded read clears the pending mark
  kUncommittedAnswer,       // the primary answers with uncommitted values
  kEarlyChainValue,         // a backup exposes a value that came early
  kCellBeforeRecords,       // the delivery cell is posted before its records
  kCommitWithoutFlush,      // commit on a bare WRITE completion
  kCutWithoutUndo,          // index and outcomes keep what the cut discarded
  kEpochResumed,            // a restarted process goes on in its old epoch
  kLeaseFromArrival,        // a lease counted from the grant's arrival
  kLeaseCheckedBefore,      // by a clock read before the request came
  kFencedServes,            // a replica that ended its epoch goes on serving
  kReportBeforePersist,     // a survivor reports before it persists
  kRingDropped,             // rings of old epochs dropped with their holes
  kForwardOutOfOrder,       // the chain forwards out of order
  kNoEffectUncommitted,     // a no-effect reply from uncommitted state
  kMetadataWithoutRequest,  // metadata records without the request number
  kStoreAfterActivate,      // a configuration activated before it is stored
  kRevokeForgotten,         // fenced by epoch only: nobody is revoked
  kExcludedNotRevoking,     // an excluded member that sealed revokes nobody
  kDamagedCounts,           // a damaged survivor counts for the cut
  kNoHistory,               // the cut is not read against the history
  kLearnerCounts,           // a learner counts for the cut
  kSurvivorsNotStored,      // whoever holds the shard is a survivor
  kCompleteAtT,             // completeness measured against T
  kTailCommitted,           // what lies between A and T counts as committed
  kEmptyLearnerCounts,      // an empty learner counts for min_replicas
  kTwoLeaders,              // leases are granted beyond the leadership
  kStopperNotSealed,        // a stopping server's lease ends when it asks
  kMissingAnswersOlder,     // what is older is served where a value is missing
  // Ours, one per rule.
  kCommitAnyBackup,       // committed when one backup has it
  kOwnNotDurable,         // the primary does not persist its own log
  kDoubtCalledRefusal,    // a write in doubt is reported as not applied
  kRetryRunsAgain,        // a retry is ordered as a new request
  kForgottenRunsAgain,    // a request is ordered although it was forgotten
  kNotesUnbounded,        // no session ends although notes are too long
  kConditionFromApplied,  // conditions decided against applied records
  kPendingNotAsked,       // reads ask the index only
  kOldWatermark,          // a backup does not ask for the commit watermark
  kUncommittedExposed,    // a backup serves what it does not know committed
  kSessionsNotRecovered,  // a restart forgets who asked for what
  kTornRecordTaken,       // checksums of records are not looked at
  kHistoryIgnored,        // records of a history that was cut off count
  kDurableOverHoles,      // the durable watermark passes holes
  kLeaseIgnored,          // nobody asks whether the lease is valid
  kRingReleasedEarly,     // ring slots are free before the value is durable
  kCutTooLow,             // the cut is at the known commit watermark
  kLearnerEarly,          // a learner is taken in before it has the log
  kSegmentsHoarded,       // a backup takes more segments than it needs
  kRotIgnored,            // a restart passes over bytes that rotted
  kForgottenEarly,        // epochs are forgotten that a member must tell apart
  kOldBytesBelieved,      // a restart takes old bytes behind a copy for its end
  kTombstoneTooEarly,     // dropped while older puts of the key are in the pool
  kCopiesNotPublished,    // a slot is freed before its copies are durable
  kPublishedUnfenced,     // the table may name copies that are not durable
  kPublishedEachTurn,     // every step of a copy costs a disk three syncs
  kRefillUnpublished,     // a learner's last settled records are not durable
  kBacklogIgnored,        // background work queues ahead of puts at a disk
  kFloorAboveLimit,       // a replica lets go of what others may lack
  kNotesForgotten,        // outcomes go with the records that had them
  kLearnerBelowLimit,  // taken in though members have let go of what it lacks
  kLearnerIncomplete,  // taken in without settled records
  kFillingForgotten,   // a learner drops tombstones before its copy is complete
  kEarlierServed,      // a client's earlier connection is served on
  kExpiredReturned,    // a backup does not ask for the shard's time
  kRenewalMissed,      // a fetched value expires though a newer one came first
  kTimeForgotten,      // the shard's time goes with the records that had it
  kSweepForgetsKeys,   // a sweep forgets when the remaining keys expire
  kEvictsLiveFirst,    // eviction goes by age, although keys have expired
  kExpiredKeepRoom,    // expired keys stay until something replaces them
  kZonesIgnored,       // replicas are placed by load only
  kListSkips,          // a list goes on too far behind a page that is full
  kDeletedListed,      // a list has deleted keys
  kScanBuildMissesPut,   // a put during the build of the sorted copy is missed
  kScanExpiredStaysOut,  // a put over an expired key is not inserted
  kScanReturnsEarly,     // a key is returned before all shards reach it
  kScanRangeUnchecked,   // the merge does not check a page's hash range
  kUncommittedTold,      // clients read the log beyond the commit watermark
  kAnswerOfNow,          // an update is answered with what its key has now
  kAnswersForgotten,     // answers go with the records that had them
  kOwnDiskIgnored,       // the primary does not wait for its own disk
  kMetadataBeforeDisk,   // metadata is sent before the disk has the value
  kFlushBeforeDisk,      // a flush is answered before the disk has the bytes
  kProgressBeforeDisk,   // a backup tells of values that its disk lacks
  kReportBeforeDisk,     // a server reports an epoch's end that its disk lacks
  kVersionIgnored,       // new messages are sent before all servers know them
  kOnlyValueDropped,     // a log goes that has a value which others lack
  kMarkIgnored,          // old records of another shard in a slot count
  kOpenSlotIgnored,      // tombstones go though their puts were just copied
  kReadersIgnored,       // a slot is used again under a WRITE to a client
  kResentCounted,        // the limit passes values that the chain sends again
  kRelayedNotAwaited,    // relayed records commit at the mirrors
  kRelayedNotPersisted,  // a backup acknowledges them in memory
  kRelayedPassesGap,     // announced before what precedes them
  kRelayEndsEarly,       // deliveries resume before the chain is done
  kWaitingWriteKept,     // a waiting write outlives its connection
  kWritesNotPaced,       // all writes are ordered at once
  kSourceUncommitted,    // a backup lets learners copy all it has
  kSourceUnapplied,      // it hands over keys that it has not applied
  kSourceKept,           // a learner waits for a silent source
  kCopyNotYielding,      // a copy takes its share of a link that writes need
  kSplitKeysUnapplied,   // a backup hands a child keys that it has not applied
  kReorderKept,          // an order that gains nothing stays
  kReorderRevokes,       // a reorder does not wait for full links to drain
  kTrialsOverlap,        // a trial begins while a neighbour catches up
  kFullLinkIsStall,      // only completions show that a link works
  kWakesNotSpaced,       // a backup that waits for the link is woken non-stop
  kMissingUncovered,     // a tombstone goes that hides a missing value
  kAbsentIsCleaned,      // a restart passes over an absent segment of the run
  kDeletesRefused,       // a full pool refuses deletes as it refuses puts
  // Logs that came back shorter:
  kShortLogCounts,  // a restarted member lowers the cut
  kClaimIgnored,    // a mirror's delivery cell is no reason to keep metadata
  // Volatile delivery cells:
  kCellNotVisible,         // a commit does not wait until the cell is visible
  kStoredCellUncommitted,  // the stored cell claims uncommitted records
  kClaimNotStored,         // no cell in the pool covers a large record
  // Values in pieces:
  kPiecesNotFenced,  // a server may read pieces after their put has ended
  // Peer leases:
  kPeerWaitSkipped,          // a change does not wait for peer leases
  kPeerLeaseFromCompletion,  // not from when its READ was posted
  kWaitFromFirstEnd,         // not from the last survivor's end
  kPeerQuorumTooSmall,       // one fresh cell too few is enough
  kPeerQuorumWithoutLease,   // some cells do without the coordinator
  kForcedChangeSkips,        // too few survivors skip the lease wait
  kRaiseSkipsWait,           // so does an epoch without peer leases
  kWaitNotInherited,         // an epoch that never served ends a wait
  kSuccessorSkipsPeerLease,  // a new leader activates at once
  kSuccessorSkipsTerm,       // it forgets its predecessor's term
  kDeposedWithoutComplaint,  // a standby trusts its own pings alone
  // The configuration store:
  kKeepAliveBelieved,  // a keep-alive prolongs the term without the quorum
  kSuccessorAtOnce,    // a successor does not wait for the term's end
  kNumbersFromStore,   // unique numbers depend on the store alone
  kOldStoreBelieved,   // a store that is older than the pools directs servers
  kLossMarkForgotten,  // a recovery of the store forgets the loss mark
  kLossInvented,       // each recovery without some pool counts as a loss
  kOldCopyWins,        // one restarted member continues without consent
  kPlanDropsReplica,   // a replica that is to move is not used once it has left
  kPlanTakenForFact,   // a plan counts as done when nothing moves
  // Suspicion:
  kLinkDeathsForgotten,  // a redial clears the faults of a link
  kLoneAccuserBelieved,  // the evidence of one member excludes another
  kStallIsSilence,       // a stalled coordinator blames its servers
  kRollCallSkipped,      // a host that replies to the coordinator is lost
  kFalseAlarmUndamped,   // a host that returns gets no more patience
  kHungDiskKept,         // a member whose disk hangs stays
  kSharedDiskExcludes,   // the other members' disks are not checked
  kFarZoneIsSlow,        // a server is not compared with its own best
  kSlowRejoinsAtOnce,    // the wait of a slow server does not grow
  // Links, clocks and free space:
  kComplainerExcluded,  // a server that reports a bad link is excluded for it
  kFormerMemberCutOff,  // a server that still has a log is not a needed peer
  kStallUnnoticed,      // only the fabric judges a link
  kStalledBackupKept,   // a backup without progress stays a member
  kExpiredWithoutRoom,  // a key lives on if no time record fits
  kShardClockWaits,     // the shard's time waits for a clock that is behind
  kJumpTakenAtStart,    // a server that starts ignores the others' clocks
  kTtlWithoutTime,      // no time record precedes a put with a TTL
  kLearnerIgnoresDisk,  // a learner copies faster than its disk writes
  kLearnerOutrun,       // writers do not slow down for a learner
  kReplacementRefused,  // a full pool refuses writes that add no data
  // Pools that grow, and capacity:
  kAreaBeforeZeros,       // a slot is an area before it is blank
  kGrownBeforeTables,     // the superblock has slots that the tables do not
  kGrowthMovesOwners,     // owners of slots follow from the new number of slots
  kFileGrowsUnannounced,  // a file gets longer before its header says so
  kDrainUnchecked,        // a drain begins although its replicas do not fit
  kPoolSizeIgnored,       // plans give a server more replicas than it can hold
  kWriteSlotsTwice,       // a replica keeps free slots for segments that it has
  kRunDroppedAtOnce,      // a floor rises to the newest segment
  // Append streams, and the methods of bench/replication:
  kSlotReleasedEarly,  // a slot is released before it was taken
  kStreamStopsAtGap,   // recovery of a stream stops at a void slot
  kAppendNotFlushed,   // a put is acknowledged on the bare completion
  kDirtyReadServed,    // a replica serves a key that has a write in flight
  // Disks that may lag:
  kRestoredCounts,      // a replica restored from its disk counts as survivor
  kAbsentIgnored,       // nobody waits for a member that may have its memory
  kVersionsUsedAgain,   // the log goes on without a gap after writes were lost
  kWindowInMemory,      // the window counts what disks do not have yet
  kCellsBelieved,       // a delivery cell proves records that the disk lacks
  kNotGivenToDisk,      // a backup keeps what peers write from its disk
  kCommitNotGiven,      // the primary's disk lacks what is committed
  kFloorsBeforeLog,     // floors reach the disk before the log below them
  kCleanedBeforeDisk,   // a record goes before the disk has a newer one
  kMarkedBeforeDisk,    // marked as dead before the disk has a newer record
  kCleanedBeforeKnown,  // a record goes before the newer one is known to stay
  // Batches:
  kBatchMembersUnchecked,  // a head is valid without its members
  kBatchEpochUnchecked,    // members may be of an earlier epoch
  kBatchResumedInside,     // after corruption, the run goes on at a member
  kBatchAdmittedInPart,    // only the head must fit into the segment
  kBatchRoomForOne,        // only the last write must fit into the pool
  kBatchRestartSkips,      // a restart steps over settled members
  kBatchCleanerSkips,      // the cleaner steps over settled members
  kBatchMarkIsDamage,      // a marked member makes a settled batch corrupt
  kBatchNotPending,        // the last member is not pending
  kBatchSurvivesCut,       // members enter the index before they commit
  kBatchOutcomeForgotten,  // a retry runs again
  kBatchFromApplied,       // conditions are decided by the applied state
  kBatchFirstCondition,    // only the first condition is decided
  kBatchReplyUncommitted,  // a failed condition does not wait for its cause
  kBatchTombstoneIgnored,  // "absent since" ignores a tombstone
  kBatchFloorIgnored,      // "absent since" ignores the floor
  kBatchAnyShard,          // keys of other shards are accepted
  kBatchNotCopied,         // the request is parsed in the client's memory
  kBatchChangesSplit,      // changes end inside a batch
  kBatchAtOldVersion,      // a batch is written at version 11
  // Volumes:
  kVolumeSlotsDeleted,       // folded slots are deleted, the seal too
  kVolumePagesUncompared,    // pages are written by plain puts
  kVolumeGenerationIgnored,  // a higher generation does not end a writer
  kVolumeGenerationFalls,    // Open accepts a record of an older writer
  kVolumeSealOverwrites,     // the seal replaces a record that came first
  kVolumeHalfApplied,        // an unfinished transaction is folded
  kVolumeHeadFirst,          // the head advances before the pages
  kVolumeAcksUnordered,      // acknowledged before earlier records
  kVolumeZeroSkipped,        // a late page lands where zeros were not written
  kVolumeExportUnchecked,    // an export misses folded records
  kVolumeRefusalFolded,      // the head passes a page that found no space
  kVolumeLostPageIsHole,     // a listing is trusted although values are lost
  kStandbyCountsOutage,      // a standby counts time in which writes failed
  kStandbyTakesAnyWriter,    // also one that runs without --standby
  // Splits.
  kSplitDoubtRerouted,       // a write in doubt follows the new map
  kSplitMovedBeforeSession,  // kMoved is the reply before the session is asked
  kSplitCopiesUnreplicated,  // records are copied before they are replicated
  kSplitEndsAtA,             // the copy ends at A of the parent's epoch
  kSplitPositionEarly,       // a position is reported before it is replicated
  kSplitRestartKeeps,        // a restart of the copy keeps the child's contents
  kSplitNoRestart,           // the copy continues after the parent lost writes
  kSplitDroppedEarly,        // the parent drops keys before the takeover
  kSplitTombstoneSkipped,    // the child forgets the deletes of the run
  kSplitTimeLow,             // the child does not take the parent's time
  kSplitFirstLsnLow,         // the child's log begins below the parent's end
  kSplitListEndsEarly,       // lists end at the pool's number of shards
  kSplitMovedListed,         // the parent lists keys that have moved
  kSplitMovedServed,         // the parent still serves its old range
  kSplitChangesMissChild,    // a reader of changes is not told of the child
  kLateWritesKept,     // writes to an excluded member leave from a reused slot
  kLoadMoveUndone,     // primaries are spread by count, whatever load chose
  kLoadMovesUndamped,  // a shard that was moved by load does not rest
  kFilterSkipsBatch,   // a watch's filter sees only the first key of a batch
  kGapPassesSplit,     // a reader follows a filter's gap beyond a split
  kReaderOldMap,       // readers keep to the map that they began with
  kSplitMembersSkipped,      // the copy steps over the members of a batch
  kSplitTypeLost,            // the copy loses the type of a value
  kSplitBatchNotMoved,       // only a batch's first write can get kMoved
  kSplitBatchMovedEarly,     // a batch gets kMoved before the session is asked
  kSplitMissingSkipped,      // an expired missing value leaves no tombstone
  kSplitLostSkipped,         // lost records are not copied
  kHiddenValuesOverwritten,  // a log that ends at a corrupt record rejoins
  kReleasedLogKept,          // although a learner beside it has no space
  kExpiryAwaitsLearner,      // a learner without space holds the run
  kChainFedByTimer,          // the last mirror forwards in bursts
  kMetadataBeforeFence,      // metadata leaves before the primary's fence
  kLoneSurvivorWaits,        // no second member is refilled
  kRestartedSource,          // a restarted survivor refills another
  kStoredBeforeCopy,         // a refilled member joins too early
  kRefilledInQuorum,         // a refill waits for no lease
  kRefillDeclaredLost,       // declare-lost empties a shard that is refilled
  kLearnerMarkForgotten,     // a half-copied pool passes for a replica
  kHiderNotAsked,            // a member that cannot be spared overwrites values
  kEpochIdIgnored,           // two branches with one epoch number merge
  kCutCommitsDropped,        // a returning pool gives up what old pools cut
  kRestoredStoreTrusted,     // two members confirm a restored store
  kNewPoolWitness,           // an empty pool confirms an old store
  kRefilledTailCommitted,    // a learner commits what a cut may take
  kLogNotKept,               // a member that left must copy everything
  kLogKeptFromWriters,       // a kept log has no bound
  kBaselineNeverAges,        // a longer route excludes permanently
  kRoundTripIgnored,         // timeouts and windows are those of a LAN
  kConfirmedByLease,         // a confirmed read trusts the clock
  kRoundUnderWay,            // a READ in flight confirms later reads
  kUnreachedLearnerJoins,    // a learner joins before members reach it
  kRestoredElectionBelieved,  // an old record of an election counts
};

struct PlantedBugName {
  PlantedBug bug;
  std::string_view name;
};

inline constexpr PlantedBugName kPlantedBugNames[] = {
    {PlantedBug::kDirtyBit, "dirty-bit"},
    {PlantedBug::kClearForwarded, "clear-forwarded"},
    {PlantedBug::kUncommittedAnswer, "uncommitted-answer"},
    {PlantedBug::kEarlyChainValue, "early-chain-value"},
    {PlantedBug::kCellBeforeRecords, "cell-before-records"},
    {PlantedBug::kCommitWithoutFlush, "commit-without-flush"},
    {PlantedBug::kCutWithoutUndo, "cut-without-undo"},
    {PlantedBug::kEpochResumed, "epoch-resumed"},
    {PlantedBug::kLeaseFromArrival, "lease-from-arrival"},
    {PlantedBug::kLeaseCheckedBefore, "lease-checked-before"},
    {PlantedBug::kFencedServes, "fenced-serves"},
    {PlantedBug::kReportBeforePersist, "report-before-persist"},
    {PlantedBug::kRingDropped, "ring-dropped"},
    {PlantedBug::kForwardOutOfOrder, "forward-out-of-order"},
    {PlantedBug::kNoEffectUncommitted, "no-effect-uncommitted"},
    {PlantedBug::kMetadataWithoutRequest, "metadata-without-request"},
    {PlantedBug::kStoreAfterActivate, "store-after-activate"},
    {PlantedBug::kRevokeForgotten, "revoke-forgotten"},
    {PlantedBug::kExcludedNotRevoking, "excluded-not-revoking"},
    {PlantedBug::kDamagedCounts, "damaged-counts"},
    {PlantedBug::kNoHistory, "no-history"},
    {PlantedBug::kLearnerCounts, "learner-counts"},
    {PlantedBug::kSurvivorsNotStored, "survivors-not-of-the-stored"},
    {PlantedBug::kCompleteAtT, "complete-at-t"},
    {PlantedBug::kTailCommitted, "tail-counts-as-committed"},
    {PlantedBug::kEmptyLearnerCounts, "empty-learner-counts"},
    {PlantedBug::kTwoLeaders, "two-leaders"},
    {PlantedBug::kStopperNotSealed, "stopper-not-sealed"},
    {PlantedBug::kMissingAnswersOlder, "missing-answers-older"},
    {PlantedBug::kCommitAnyBackup, "commit-any-backup"},
    {PlantedBug::kOwnNotDurable, "own-not-durable"},
    {PlantedBug::kDoubtCalledRefusal, "doubt-called-refusal"},
    {PlantedBug::kRetryRunsAgain, "retry-runs-again"},
    {PlantedBug::kForgottenRunsAgain, "forgotten-runs-again"},
    {PlantedBug::kNotesUnbounded, "notes-unbounded"},
    {PlantedBug::kConditionFromApplied, "condition-from-applied"},
    {PlantedBug::kPendingNotAsked, "pending-not-asked"},
    {PlantedBug::kOldWatermark, "old-watermark"},
    {PlantedBug::kUncommittedExposed, "uncommitted-exposed"},
    {PlantedBug::kSessionsNotRecovered, "sessions-not-recovered"},
    {PlantedBug::kTornRecordTaken, "torn-record-taken"},
    {PlantedBug::kHistoryIgnored, "history-ignored"},
    {PlantedBug::kDurableOverHoles, "durable-over-holes"},
    {PlantedBug::kLeaseIgnored, "lease-ignored"},
    {PlantedBug::kRingReleasedEarly, "ring-released-early"},
    {PlantedBug::kCutTooLow, "cut-too-low"},
    {PlantedBug::kLearnerEarly, "learner-early"},
    {PlantedBug::kSegmentsHoarded, "segments-hoarded"},
    {PlantedBug::kRotIgnored, "rot-ignored"},
    {PlantedBug::kForgottenEarly, "epochs-forgotten-early"},
    {PlantedBug::kOldBytesBelieved, "old-bytes-believed"},
    {PlantedBug::kTombstoneTooEarly, "tombstone-too-early"},
    {PlantedBug::kCopiesNotPublished, "copies-not-published"},
    {PlantedBug::kPublishedUnfenced, "published-unfenced"},
    {PlantedBug::kPublishedEachTurn, "published-each-turn"},
    {PlantedBug::kRefillUnpublished, "refill-unpublished"},
    {PlantedBug::kBacklogIgnored, "backlog-ignored"},
    {PlantedBug::kFloorAboveLimit, "floor-above-limit"},
    {PlantedBug::kNotesForgotten, "notes-forgotten"},
    {PlantedBug::kLearnerBelowLimit, "learner-below-limit"},
    {PlantedBug::kLearnerIncomplete, "learner-incomplete"},
    {PlantedBug::kFillingForgotten, "filling-forgotten"},
    {PlantedBug::kEarlierServed, "earlier-connection-served"},
    {PlantedBug::kExpiredReturned, "expired-returned"},
    {PlantedBug::kRenewalMissed, "renewal-missed"},
    {PlantedBug::kTimeForgotten, "time-forgotten"},
    {PlantedBug::kSweepForgetsKeys, "sweep-forgets-keys"},
    {PlantedBug::kEvictsLiveFirst, "evicts-live-first"},
    {PlantedBug::kExpiredKeepRoom, "expired-keep-room"},
    {PlantedBug::kZonesIgnored, "zones-ignored"},
    {PlantedBug::kListSkips, "list-skips"},
    {PlantedBug::kDeletedListed, "deleted-listed"},
    {PlantedBug::kScanBuildMissesPut, "scan-build-misses-put"},
    {PlantedBug::kScanExpiredStaysOut, "scan-expired-stays-out"},
    {PlantedBug::kScanReturnsEarly, "scan-returns-early"},
    {PlantedBug::kScanRangeUnchecked, "scan-range-unchecked"},
    {PlantedBug::kUncommittedTold, "uncommitted-told"},
    {PlantedBug::kAnswerOfNow, "answer-of-now"},
    {PlantedBug::kAnswersForgotten, "answers-forgotten"},
    {PlantedBug::kOwnDiskIgnored, "own-disk-ignored"},
    {PlantedBug::kMetadataBeforeDisk, "metadata-before-disk"},
    {PlantedBug::kFlushBeforeDisk, "flush-before-disk"},
    {PlantedBug::kProgressBeforeDisk, "progress-before-disk"},
    {PlantedBug::kReportBeforeDisk, "report-before-disk"},
    {PlantedBug::kVersionIgnored, "version-ignored"},
    {PlantedBug::kOnlyValueDropped, "only-value-dropped"},
    {PlantedBug::kMarkIgnored, "mark-ignored"},
    {PlantedBug::kOpenSlotIgnored, "open-slot-ignored"},
    {PlantedBug::kReadersIgnored, "readers-ignored"},
    {PlantedBug::kResentCounted, "resent-counted"},
    {PlantedBug::kRelayedNotAwaited, "relayed-not-awaited"},
    {PlantedBug::kRelayedNotPersisted, "relayed-not-persisted"},
    {PlantedBug::kRelayedPassesGap, "relayed-passes-gap"},
    {PlantedBug::kRelayEndsEarly, "relay-ends-early"},
    {PlantedBug::kWaitingWriteKept, "waiting-write-kept"},
    {PlantedBug::kWritesNotPaced, "writes-not-paced"},
    {PlantedBug::kSourceUncommitted, "source-uncommitted"},
    {PlantedBug::kSourceUnapplied, "source-unapplied"},
    {PlantedBug::kSourceKept, "source-kept"},
    {PlantedBug::kCopyNotYielding, "copy-not-yielding"},
    {PlantedBug::kSplitKeysUnapplied, "split-keys-unapplied"},
    {PlantedBug::kReorderKept, "reorder-kept"},
    {PlantedBug::kReorderRevokes, "reorder-revokes"},
    {PlantedBug::kTrialsOverlap, "trials-overlap"},
    {PlantedBug::kFullLinkIsStall, "full-link-is-stall"},
    {PlantedBug::kWakesNotSpaced, "wakes-not-spaced"},
    {PlantedBug::kMissingUncovered, "missing-uncovered"},
    {PlantedBug::kAbsentIsCleaned, "absent-is-cleaned"},
    {PlantedBug::kDeletesRefused, "deletes-refused"},
    {PlantedBug::kShortLogCounts, "short-log-counts"},
    {PlantedBug::kClaimIgnored, "claim-ignored"},
    {PlantedBug::kCellNotVisible, "cell-not-visible"},
    {PlantedBug::kStoredCellUncommitted, "stored-cell-uncommitted"},
    {PlantedBug::kClaimNotStored, "claim-not-stored"},
    {PlantedBug::kPiecesNotFenced, "pieces-not-fenced"},
    {PlantedBug::kPeerWaitSkipped, "peer-wait-skipped"},
    {PlantedBug::kPeerLeaseFromCompletion, "peer-lease-from-completion"},
    {PlantedBug::kWaitFromFirstEnd, "wait-from-first-end"},
    {PlantedBug::kPeerQuorumTooSmall, "peer-quorum-too-small"},
    {PlantedBug::kPeerQuorumWithoutLease, "peer-quorum-without-lease"},
    {PlantedBug::kForcedChangeSkips, "forced-change-skips"},
    {PlantedBug::kRaiseSkipsWait, "raise-skips-wait"},
    {PlantedBug::kWaitNotInherited, "wait-not-inherited"},
    {PlantedBug::kSuccessorSkipsPeerLease, "successor-skips-peer-lease"},
    {PlantedBug::kSuccessorSkipsTerm, "successor-skips-term"},
    {PlantedBug::kDeposedWithoutComplaint, "deposed-without-complaint"},
    {PlantedBug::kKeepAliveBelieved, "keep-alive-believed"},
    {PlantedBug::kSuccessorAtOnce, "successor-at-once"},
    {PlantedBug::kNumbersFromStore, "numbers-from-store"},
    {PlantedBug::kOldStoreBelieved, "old-store-believed"},
    {PlantedBug::kLossMarkForgotten, "loss-mark-forgotten"},
    {PlantedBug::kLossInvented, "loss-invented"},
    {PlantedBug::kOldCopyWins, "old-copy-wins"},
    {PlantedBug::kPlanDropsReplica, "plan-drops-replica"},
    {PlantedBug::kPlanTakenForFact, "plan-taken-for-fact"},
    {PlantedBug::kLinkDeathsForgotten, "link-deaths-forgotten"},
    {PlantedBug::kLoneAccuserBelieved, "lone-accuser-believed"},
    {PlantedBug::kStallIsSilence, "stall-is-silence"},
    {PlantedBug::kRollCallSkipped, "roll-call-skipped"},
    {PlantedBug::kFalseAlarmUndamped, "false-alarm-undamped"},
    {PlantedBug::kHungDiskKept, "hung-disk-kept"},
    {PlantedBug::kSharedDiskExcludes, "shared-disk-excludes"},
    {PlantedBug::kFarZoneIsSlow, "far-zone-is-slow"},
    {PlantedBug::kSlowRejoinsAtOnce, "slow-rejoins-at-once"},
    {PlantedBug::kComplainerExcluded, "complainer-excluded"},
    {PlantedBug::kFormerMemberCutOff, "former-member-cut-off"},
    {PlantedBug::kStallUnnoticed, "stall-unnoticed"},
    {PlantedBug::kStalledBackupKept, "stalled-backup-kept"},
    {PlantedBug::kExpiredWithoutRoom, "expired-without-room"},
    {PlantedBug::kShardClockWaits, "shard-clock-waits"},
    {PlantedBug::kJumpTakenAtStart, "jump-taken-at-start"},
    {PlantedBug::kTtlWithoutTime, "ttl-without-time"},
    {PlantedBug::kLearnerIgnoresDisk, "learner-ignores-disk"},
    {PlantedBug::kLearnerOutrun, "learner-outrun"},
    {PlantedBug::kReplacementRefused, "replacement-refused"},
    {PlantedBug::kAreaBeforeZeros, "area-before-zeros"},
    {PlantedBug::kGrownBeforeTables, "grown-before-tables"},
    {PlantedBug::kGrowthMovesOwners, "growth-moves-owners"},
    {PlantedBug::kFileGrowsUnannounced, "file-grows-unannounced"},
    {PlantedBug::kDrainUnchecked, "drain-unchecked"},
    {PlantedBug::kPoolSizeIgnored, "pool-size-ignored"},
    {PlantedBug::kWriteSlotsTwice, "write-slots-twice"},
    {PlantedBug::kRunDroppedAtOnce, "run-dropped-at-once"},
    {PlantedBug::kSlotReleasedEarly, "slot-released-early"},
    {PlantedBug::kStreamStopsAtGap, "stream-stops-at-gap"},
    {PlantedBug::kAppendNotFlushed, "append-not-flushed"},
    {PlantedBug::kDirtyReadServed, "dirty-read-served"},
    {PlantedBug::kRestoredCounts, "restored-counts"},
    {PlantedBug::kAbsentIgnored, "absent-ignored"},
    {PlantedBug::kVersionsUsedAgain, "versions-used-again"},
    {PlantedBug::kWindowInMemory, "window-in-memory"},
    {PlantedBug::kCellsBelieved, "cells-believed"},
    {PlantedBug::kNotGivenToDisk, "not-given-to-disk"},
    {PlantedBug::kCommitNotGiven, "commit-not-given"},
    {PlantedBug::kFloorsBeforeLog, "floors-before-log"},
    {PlantedBug::kCleanedBeforeDisk, "cleaned-before-disk"},
    {PlantedBug::kMarkedBeforeDisk, "marked-before-disk"},
    {PlantedBug::kCleanedBeforeKnown, "cleaned-before-known"},
    {PlantedBug::kBatchMembersUnchecked, "batch-members-unchecked"},
    {PlantedBug::kBatchEpochUnchecked, "batch-epoch-unchecked"},
    {PlantedBug::kBatchResumedInside, "batch-resumed-inside"},
    {PlantedBug::kBatchAdmittedInPart, "batch-admitted-in-part"},
    {PlantedBug::kBatchRoomForOne, "batch-room-for-one"},
    {PlantedBug::kBatchRestartSkips, "batch-restart-skips"},
    {PlantedBug::kBatchCleanerSkips, "batch-cleaner-skips"},
    {PlantedBug::kBatchMarkIsDamage, "batch-mark-is-damage"},
    {PlantedBug::kBatchNotPending, "batch-not-pending"},
    {PlantedBug::kBatchSurvivesCut, "batch-survives-cut"},
    {PlantedBug::kBatchOutcomeForgotten, "batch-outcome-forgotten"},
    {PlantedBug::kBatchFromApplied, "batch-from-applied"},
    {PlantedBug::kBatchFirstCondition, "batch-first-condition"},
    {PlantedBug::kBatchReplyUncommitted, "batch-reply-uncommitted"},
    {PlantedBug::kBatchTombstoneIgnored, "batch-tombstone-ignored"},
    {PlantedBug::kBatchFloorIgnored, "batch-floor-ignored"},
    {PlantedBug::kBatchAnyShard, "batch-any-shard"},
    {PlantedBug::kBatchNotCopied, "batch-not-copied"},
    {PlantedBug::kBatchChangesSplit, "batch-changes-split"},
    {PlantedBug::kBatchAtOldVersion, "batch-at-old-version"},
    {PlantedBug::kVolumeSlotsDeleted, "volume-slots-deleted"},
    {PlantedBug::kVolumePagesUncompared, "volume-pages-uncompared"},
    {PlantedBug::kVolumeGenerationIgnored, "volume-generation-ignored"},
    {PlantedBug::kVolumeGenerationFalls, "volume-generation-falls"},
    {PlantedBug::kVolumeSealOverwrites, "volume-seal-overwrites"},
    {PlantedBug::kVolumeHalfApplied, "volume-half-applied"},
    {PlantedBug::kVolumeHeadFirst, "volume-head-first"},
    {PlantedBug::kVolumeAcksUnordered, "volume-acks-unordered"},
    {PlantedBug::kVolumeZeroSkipped, "volume-zero-skipped"},
    {PlantedBug::kVolumeExportUnchecked, "volume-export-unchecked"},
    {PlantedBug::kVolumeRefusalFolded, "volume-refusal-folded"},
    {PlantedBug::kVolumeLostPageIsHole, "volume-lost-page-is-hole"},
    {PlantedBug::kStandbyCountsOutage, "standby-counts-outage"},
    {PlantedBug::kStandbyTakesAnyWriter, "standby-takes-any-writer"},
    {PlantedBug::kSplitDoubtRerouted, "split-doubt-rerouted"},
    {PlantedBug::kSplitMovedBeforeSession, "split-moved-before-session"},
    {PlantedBug::kSplitCopiesUnreplicated, "split-copies-unreplicated"},
    {PlantedBug::kSplitEndsAtA, "split-ends-at-a"},
    {PlantedBug::kSplitPositionEarly, "split-position-early"},
    {PlantedBug::kSplitRestartKeeps, "split-restart-keeps"},
    {PlantedBug::kSplitNoRestart, "split-no-restart"},
    {PlantedBug::kSplitDroppedEarly, "split-dropped-early"},
    {PlantedBug::kSplitTombstoneSkipped, "split-tombstone-skipped"},
    {PlantedBug::kSplitTimeLow, "split-time-low"},
    {PlantedBug::kSplitFirstLsnLow, "split-first-lsn-low"},
    {PlantedBug::kSplitListEndsEarly, "split-list-ends-early"},
    {PlantedBug::kSplitMovedListed, "split-moved-listed"},
    {PlantedBug::kSplitMovedServed, "split-moved-served"},
    {PlantedBug::kSplitChangesMissChild, "split-changes-miss-child"},
    {PlantedBug::kLateWritesKept, "late-writes-kept"},
    {PlantedBug::kLoadMoveUndone, "load-move-undone"},
    {PlantedBug::kLoadMovesUndamped, "load-moves-undamped"},
    {PlantedBug::kFilterSkipsBatch, "filter-skips-batch"},
    {PlantedBug::kGapPassesSplit, "gap-passes-split"},
    {PlantedBug::kReaderOldMap, "reader-old-map"},
    {PlantedBug::kSplitMembersSkipped, "split-members-skipped"},
    {PlantedBug::kSplitTypeLost, "split-type-lost"},
    {PlantedBug::kSplitBatchNotMoved, "split-batch-not-moved"},
    {PlantedBug::kSplitBatchMovedEarly, "split-batch-moved-early"},
    {PlantedBug::kSplitMissingSkipped, "split-missing-skipped"},
    {PlantedBug::kSplitLostSkipped, "split-lost-skipped"},
    {PlantedBug::kHiddenValuesOverwritten, "hidden-values-overwritten"},
    {PlantedBug::kReleasedLogKept, "released-log-kept"},
    {PlantedBug::kExpiryAwaitsLearner, "expiry-awaits-learner"},
    {PlantedBug::kChainFedByTimer, "chain-fed-by-timer"},
    {PlantedBug::kMetadataBeforeFence, "metadata-before-fence"},
    {PlantedBug::kLoneSurvivorWaits, "lone-survivor-waits"},
    {PlantedBug::kRestartedSource, "restarted-source"},
    {PlantedBug::kStoredBeforeCopy, "stored-before-copy"},
    {PlantedBug::kRefilledInQuorum, "refilled-in-quorum"},
    {PlantedBug::kRefillDeclaredLost, "refill-declared-lost"},
    {PlantedBug::kLearnerMarkForgotten, "learner-mark-forgotten"},
    {PlantedBug::kHiderNotAsked, "hider-not-asked"},
    {PlantedBug::kEpochIdIgnored, "epoch-id-ignored"},
    {PlantedBug::kCutCommitsDropped, "cut-commits-dropped"},
    {PlantedBug::kRestoredStoreTrusted, "restored-store-trusted"},
    {PlantedBug::kNewPoolWitness, "new-pool-witness"},
    {PlantedBug::kRefilledTailCommitted, "refilled-tail-committed"},
    {PlantedBug::kLogNotKept, "log-not-kept"},
    {PlantedBug::kLogKeptFromWriters, "log-kept-from-writers"},
    {PlantedBug::kBaselineNeverAges, "baseline-never-ages"},
    {PlantedBug::kRoundTripIgnored, "round-trip-ignored"},
    {PlantedBug::kConfirmedByLease, "confirmed-by-lease"},
    {PlantedBug::kRoundUnderWay, "round-under-way"},
    {PlantedBug::kUnreachedLearnerJoins, "unreached-learner-joins"},
    {PlantedBug::kRestoredElectionBelieved, "restored-election-believed"},
};

#ifdef WHALE_PLANTED_BUGS

inline const PlantedBug planted_bug = [] {
  const char* const name = std::getenv("WHALE_PLANTED_BUG");
  if (name == nullptr) return PlantedBug::kNone;
  for (const PlantedBugName& entry : kPlantedBugNames) {
    if (entry.name == name) return entry.bug;
  }
  std::fprintf(stderr, "WHALE_PLANTED_BUG: no planted bug is called %s\n",
               name);
  std::exit(64);
}();

inline bool Planted(PlantedBug bug) { return planted_bug == bug; }
inline bool AnyPlanted() { return planted_bug != PlantedBug::kNone; }

#else

constexpr bool Planted(PlantedBug) { return false; }
constexpr bool AnyPlanted() { return false; }

#endif

}  // namespace whale

#endif  // WHALE_COMMON_PLANTED_BUG_H_
