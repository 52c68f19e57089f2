// Puts whose values stay in the program's memory.
//
// The program may change that memory once the put's callback runs, although a
// server may still have the request. So the connection of each unanswered
// attempt is revoked first.
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/core_impl.h"
#include "common/check.h"
#include "common/hash.h"
#include "common/planted_bug.h"
#include "common/units.h"

namespace whale::client {
namespace {

static_assert(sizeof(wire::Request) + kMaxKeyBytes +
                  wire::kMaxPieces * sizeof(wire::BufferGrant) <=
              fabric::kMaxMessageBytes);

absl::Status CheckPieces(const Operation& operation, size_t count,
                         uint64_t value_bytes) {
  if (count > wire::kMaxPieces) {
    return absl::InvalidArgumentError(
        absl::StrCat("the value has ", count, " pieces; values have at most ",
                     wire::kMaxPieces));
  }
  if (value_bytes > kMaxValueBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("the value has ", value_bytes,
                     " bytes; values have at most ", kMaxValueBytes));
  }
  if (operation.if_value) {
    return absl::InvalidArgumentError(
        "a put of pieces cannot compare values; compare the key's version");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status Core::Impl::Register(const fabric::Memory& memory) {
  if (!has_map_) {
    return absl::UnavailableError("no map from the coordinator yet; try again");
  }
  if (map_.cluster_version() < kVersion12) {
    return absl::FailedPreconditionError(absl::StrCat(
        "puts from registered memory need cluster version ", kVersion12,
        ", and the cluster has version ", map_.cluster_version(),
        ": upgrade it, and run `whale admin raise-version`"));
  }
  return program_memory_.Register(memory);
}

void Core::Impl::SubmitPieces(const Operation& operation,
                              std::span<const std::string_view> parts,
                              Done&& done) {
  uint64_t value_bytes = 0;
  for (const std::string_view part : parts) value_bytes += part.size();
  absl::Status status = CheckPieces(operation, parts.size(), value_bytes);
  Operation copied = operation;
  std::string copied_bytes;
  auto pieces = std::make_unique<PieceList>();
  if (status.ok() && FitsInline(operation.key.size(), value_bytes)) {
    // READs would cost more than the copy.
    for (const std::string_view part : parts) copied_bytes.append(part);
  } else if (status.ok()) {
    pieces->pieces = program_memory_.Split(parts, &copied_bytes);
  }
  copied.value = copied_bytes;
  if (status.ok() && copied_bytes.size() == value_bytes) {
    Submit(copied, std::move(done));
    return;
  }
  PendingOperation* pending = NewOperation();
  pending->done = std::move(done);
  pending->timeout_ns = operation.timeout_ns;
  pending->pieces = std::move(pieces);
  ++in_flight_;
  StartDeadline(pending, DeadlineAfter(operation.timeout_ns));
  if (status.ok()) status = CheckLimits(copied);
  if (!status.ok()) {
    Finish(pending, std::move(status));
    return;
  }
  copied.value = {};
  FillIn(copied, pending);
  pending->value = pending->pieces->copied = std::move(copied_bytes);
  pending->value_bytes = static_cast<uint32_t>(value_bytes);
  ToShard(pending);
}

Core::Impl::SendResult Core::Impl::SendPieces(Link* link,
                                              PendingOperation* operation) {
  if (!operation->value.empty() && !buffer_waits_.TryGive(operation, now_ns_)) {
    return SendResult::kNoBuffer;
  }
  const std::span pieces(operation->pieces->pieces);
  const size_t size = sizeof(wire::Request) + operation->key.size() +
                      pieces.size() * sizeof(wire::BufferGrant);
  std::byte* out = fabric_->BeginMessage(link->connection, size);
  if (out == nullptr) return SendResult::kLinkBlocked;
  if (operation->range != nullptr) buffer_.Hold(operation->range);
  const uint64_t tag = TagOf(*BeginAttempt(link, operation, operation->range));
  operation->pieces->attempts.emplace_back(link, tag);
  link->has_sent_pieces = true;

  const auto append = [&out](const void* data, size_t length_bytes) {
    std::memcpy(out, data, length_bytes);
    out += length_bytes;
  };
  wire::Request request = RequestOf(*operation, tag);
  request.flags |= wire::kHasBuffer;
  append(&request, sizeof(request));
  for (const ProgramMemory::Piece& piece : pieces) {
    // Pieces outside registered memory make up the value in the buffer.
    WHALE_CHECK(piece.region != nullptr || operation->range != nullptr);
    const wire::BufferGrant grant =
        piece.region != nullptr
            ? program_memory_.MakeGrant(piece)
            : buffer_.MakeGrant(*operation->range, piece.length_bytes,
                                piece.offset);
    append(&grant, sizeof(grant));
    if (&piece == &pieces.front()) {
      append(operation->key.data(), operation->key.size());
    }
  }
  fabric_->EndMessage(link->connection, size);
  return SendResult::kSent;
}

void Core::Impl::EndPieces(PendingOperation* operation) {
  const std::unique_ptr<PieceList> list = std::move(operation->pieces);
  for (const auto& [link, tag] : list->attempts) {
    if (FindAttempt(link, tag) != nullptr && !Planted("pieces-not-fenced")) {
      LoseLink(link, "it did not reply to a put from registered memory");
    }
  }
  ProgramMemory::Release(list->pieces);
}

}  // namespace whale::client
