// Volume::Import and Volume::Create.
//
// The pages are written without records, under a generation that no head names
// yet. One write of the head then makes them the volume.
#include "volume/import.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "volume/core/page.h"
#include "volume/old_pages.h"
#include "volume/session.h"
#include "volume/unfinished.h"
#include "whale/volume.h"

namespace whale {
namespace {

constexpr uint64_t kImportChunkBytes = 64 * Volume::kPageBytes;
constexpr uint64_t kMaxImportsInFlight = 64;  // pages, beside the next chunk

absl::StatusOr<std::optional<volume::VolumeId>> ParseVolumeId(
    const std::string& text) {
  if (text.empty()) return std::nullopt;
  volume::VolumeId id;
  if (text.size() != 2 * id.size() ||
      !std::all_of(text.begin(), text.end(), absl::ascii_isxdigit)) {
    return absl::InvalidArgumentError(absl::StrCat(
        QuotedInput(text),
        " is no id of a volume: give 32 hexadecimal digits, or none"));
  }
  for (size_t i = 0; i < id.size(); ++i) {
    id[i] = static_cast<char>(std::stoi(text.substr(2 * i, 2), nullptr, 16));
  }
  return id;
}

absl::StatusOr<std::unique_ptr<volume::Session>> TakeName(
    const ClientOptions& client, const VolumeImport& from,
    volume::Replaces replaces, bool discards) {
  WHALE_ASSIGN_OR_RETURN(auto session,
                         volume::Session::Connect(client, from.name));
  WHALE_RETURN_IF_ERROR(session->CheckCluster());
  const auto admit = [&from, replaces](const volume::Found& found) {
    if (replaces == volume::Replaces::kAny) return absl::OkStatus();
    if (!found.is_intact()) {
      return replaces == volume::Replaces::kLost ? absl::OkStatus()
                                                 : found.loss;
    }
    if (replaces == volume::Replaces::kIntact) return absl::OkStatus();
    return absl::AlreadyExistsError(
        absl::StrCat("volume ", from.name,
                     " exists; choose another name, or run `whale "
                     "volume delete ",
                     from.name, "` first"));
  };
  WHALE_RETURN_IF_ERROR(
      session->TakeOver({.admit = admit, .discards = discards}, from.owner));
  return session;
}

absl::Status ImportPages(volume::Session* session, const VolumeImport& from) {
  volume::Access& access = session->access();
  uint64_t in_flight = 0;
  std::string chunk;
  for (uint64_t offset = 0; offset < from.bytes; offset += kImportChunkBytes) {
    if (from.skip_zeros) {
      const uint64_t end = from.skip_zeros(offset);
      if (end >= from.bytes) break;
      offset = std::max(offset, end - end % Volume::kPageBytes);
    }
    const uint64_t bytes = std::min(kImportChunkBytes, from.bytes - offset);
    chunk.assign(kImportChunkBytes, '\0');
    absl::Status status = from.read(offset, std::span(chunk).first(bytes));
    if (status.ok() && from.progress)
      status = from.progress(offset, from.bytes);
    if (!status.ok()) {
      // Pages that land after the clean-up would stay.
      session->RunUntil([&] { return in_flight == 0; }).IgnoreError();
      return status;
    }
    for (uint64_t at = 0; at < bytes; at += Volume::kPageBytes) {
      const auto page = std::string_view(chunk).substr(at, Volume::kPageBytes);
      if (volume::IsAllZeros(page)) continue;
      ++in_flight;
      volume::WriteNewPage(&access, (offset + at) / Volume::kPageBytes, page,
                           [&in_flight] { --in_flight; });
    }
    WHALE_RETURN_IF_ERROR(
        session->RunUntil([&] { return in_flight <= kMaxImportsInFlight; }));
  }
  return session->RunUntil([&] { return in_flight == 0; });
}

// An import that fails must not keep the space, least of all in a full pool.
void AbandonImport(const ClientOptions& client, const std::string& name,
                   uint64_t generation, uint64_t mark) {
  const auto session = volume::Session::Connect(client, name);
  if (!session.ok()) return;
  if (volume::DeleteOldPages(session->get(), {.abandoned = generation}).ok()) {
    volume::ClearUnfinished(session->get(), mark);
  }
}

}  // namespace

absl::StatusOr<VolumeInfo> volume::ImportReplacing(const ClientOptions& client,
                                                   const VolumeImport& from,
                                                   Replaces replaces) {
  WHALE_RETURN_IF_ERROR(volume::CheckSize(from.bytes));
  WHALE_ASSIGN_OR_RETURN(const auto id, ParseVolumeId(from.id));
  auto taken = TakeName(client, from, replaces, /*discards=*/false);
  if (replaces == Replaces::kAny && absl::IsDataLoss(taken.status())) {
    taken = TakeName(client, from, replaces, /*discards=*/true);
  }
  WHALE_ASSIGN_OR_RETURN(auto session, std::move(taken));
  if (!session->takeover().found().is_new()) {
    WHALE_RETURN_IF_ERROR(volume::DeleteOldPages(session.get()));
  }
  const bool had_contents = session->folder().head().contents.has_value();
  const uint64_t mark = volume::MarkUnfinished(session.get());
  const absl::Status imported =
      from.read ? ImportPages(session.get(), from) : absl::OkStatus();
  if (!imported.ok()) {
    const uint64_t generation = session->access().generation();
    session = nullptr;
    AbandonImport(client, from.name, generation, mark);
    return imported;
  }
  if (from.owner == 0) session->folder().Disown();
  const absl::Status published = session->Publish(from.bytes, id);
  // The command that has taken the name may have cleared the mark, while this
  // import was still adding pages.
  if (absl::IsAborted(published)) volume::MarkUnfinished(session.get());
  WHALE_RETURN_IF_ERROR(published);
  if (had_contents)
    WHALE_RETURN_IF_ERROR(volume::DeleteOldPages(session.get()));
  volume::ClearUnfinished(session.get(), mark);
  return volume::InfoOf(from.name, session->folder().head());
}

absl::StatusOr<VolumeInfo> Volume::Import(const ClientOptions& client,
                                          const VolumeImport& from) {
  return volume::ImportReplacing(
      client, from,
      from.replace ? volume::Replaces::kAny : volume::Replaces::kNothing);
}

absl::StatusOr<VolumeInfo> Volume::Create(const ClientOptions& client,
                                          std::string_view name,
                                          uint64_t bytes) {
  return Import(client, {.name = std::string(name), .bytes = bytes});
}

}  // namespace whale
