// A replica's own record of a session. By it, retries are recognised after the
// session's other records have been cleaned (docs/internals/protocol.md,
// section 9).
//
// Before the floor passes records, each replica writes a note of every session
// for itself. All notes of one floor carry its LSN. A note holds what the
// records below the floor say, and no outcome that a cut could undo. Its field
// `request` has the oldest number that the replica has not forgotten, or 0.
//
// An answer note keeps the answer to one request of a session, if the request
// has one and its client may still ask again. It names the request by the LSN
// of its outcome, in the field `session`.
//
// Thread-safety: pure functions.
#ifndef WHALE_LOGSTORE_SESSION_NOTE_H_
#define WHALE_LOGSTORE_SESSION_NOTE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "logstore/record.h"
#include "logstore/session_table.h"

namespace whale::logstore {

struct NotedOutcome {
  uint64_t request;
  uint64_t lsn;
};

// Bytes of the note of a session without outcomes.
inline constexpr uint64_t kSessionNoteBytes = RecordBytes(0, sizeof(uint64_t));

// Bytes that an outcome adds to the notes, with its answer if it has one.
constexpr uint64_t NoteBytes(std::optional<std::string_view> answer) {
  return sizeof(NotedOutcome) +
         (answer ? RecordBytes(0, answer->size() + kAnswerLengthBytes) : 0);
}

// The record, whole, key and value included. Returns an empty string if the
// session did not exist below `floor`.
std::string MakeSessionNote(ShardId shard, const SessionTable& sessions,
                            SessionId session, Lsn floor);

// The record, whole. `outcome`: of the request that has this answer.
std::string MakeAnswerNote(ShardId shard, Lsn outcome, std::string_view answer,
                           Lsn floor);

// Adds what a note says to the table. REQUIRES: a valid record of type
// kSessionNote, its value behind it.
void TakeSessionNote(const RecordHeader& note, SessionTable* sessions);

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_SESSION_NOTE_H_
