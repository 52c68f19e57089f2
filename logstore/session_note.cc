#include "logstore/session_note.h"

#include <cstring>
#include <string_view>
#include <vector>

namespace whale::logstore {
namespace {

std::string MakeNote(ShardId shard, RecordHeader header, Lsn floor,
                     std::string_view value) {
  std::string record(RecordBytes(0, value.size()), '\0');
  header.magic = MagicOf(shard);
  header.value_bytes = static_cast<uint32_t>(value.size());
  header.lsn = floor.value();
  header.checksum =
      ChecksumOf(header, reinterpret_cast<const std::byte*>(value.data()));
  std::memcpy(record.data(), &header, sizeof(header));
  value.copy(record.data() + sizeof(header), value.size());
  return record;
}

}  // namespace

std::string MakeSessionNote(ShardId shard, const SessionTable& sessions,
                            SessionId session, Lsn floor) {
  if (!sessions.ExistedBelow(session, floor)) return {};
  std::vector<uint64_t> value = {sessions.OpenedAt(session).value()};
  sessions.ForEachOutcomeOf(session, [&](RequestNumber request, Lsn lsn) {
    if (lsn >= floor) return;
    value.push_back(request.value());
    value.push_back(lsn.value());
  });
  return MakeNote(shard,
                  {.type = RecordType::kSessionNote,
                   .session = session.value(),
                   .request = sessions.OldestOf(session)},
                  floor,
                  {reinterpret_cast<const char*>(value.data()),
                   value.size() * sizeof(uint64_t)});
}

std::string MakeAnswerNote(ShardId shard, Lsn outcome, std::string_view answer,
                           Lsn floor) {
  std::string value(answer);
  const auto answer_bytes = static_cast<uint32_t>(answer.size());
  value.append(reinterpret_cast<const char*>(&answer_bytes),
               sizeof(answer_bytes));
  return MakeNote(shard,
                  {.type = RecordType::kAnswerNote,
                   .flags = kFlagAnswer,
                   .session = outcome.value()},
                  floor, value);
}

void TakeSessionNote(const RecordHeader& note, SessionTable* sessions) {
  const std::string_view value = ValueOf(note);
  const SessionId session(note.session);
  uint64_t opened;
  std::memcpy(&opened, value.data(), sizeof(opened));
  sessions->Open(session, Lsn(opened));
  // One copy of a client may have let the replicas forget an outcome for which
  // another copy still asks. That retry must not count as a new request.
  sessions->ForgetBelow(session, wire::NumberOf(note.request));
  for (size_t at = sizeof(opened); at < value.size();
       at += sizeof(NotedOutcome)) {
    NotedOutcome outcome;
    std::memcpy(&outcome, value.data() + at, sizeof(outcome));
    sessions->Record(session, RequestNumber(outcome.request), Lsn(outcome.lsn));
  }
}

}  // namespace whale::logstore
