#include "volume/vm/image.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "common/unit_text.h"

namespace whale::vm {

Image::Image(Store* store, const GuestHeader& header, uint64_t max_memory_bytes)
    : store_(store),
      header_(header),
      layout_(header),
      max_memory_bytes_(max_memory_bytes),
      table_(header.memory_bytes / kPageBytes) {}

absl::StatusOr<Image> Image::Open(Store* store, uint64_t max_memory_bytes) {
  GuestHeader header;
  WHALE_RETURN_IF_ERROR(
      store->Read(0, {reinterpret_cast<char*>(&header), sizeof header}));
  if (header.magic != GuestHeader::kMagic ||
      header.device_bytes > Layout::kMaxDeviceBytes) {
    return absl::DataLossError(
        "another program has overwritten the guest's header; restore the "
        "volume from a backup");
  }
  Image image(store, header, max_memory_bytes);
  if (!header.is_on()) {
    image.ForgetMemory();
    return image;
  }
  image.devices_.resize(header.device_bytes);
  WHALE_RETURN_IF_ERROR(store->Read(image.layout_.devices, image.devices_));
  WHALE_RETURN_IF_ERROR(store->Read(
      image.layout_.table,
      {reinterpret_cast<char*>(image.table_.data()), image.table_.size()}));
  return image;
}

void Image::ForgetMemory() {
  std::fill(table_.begin(), table_.end(), Slot::kZeros);
  for (uint64_t page = 0; page * kPageBytes < table_.size(); ++page) {
    changed_table_pages_.insert(page);
  }
}

absl::Status Image::LoadMemory(
    GuestMemory* memory,
    const std::function<absl::Status(uint64_t, uint64_t)>& progress) {
  constexpr uint64_t kMaxReadPages = 4 * kMiB / kPageBytes;
  for (uint64_t first = 0, end = 0; first < table_.size(); first = end) {
    const uint64_t limit = std::min(table_.size(), first + kMaxReadPages);
    while (end < limit && table_[end] == table_[first]) ++end;
    if (table_[first] == Slot::kZeros) continue;
    WHALE_RETURN_IF_ERROR(
        store_->Read(layout_.OffsetOf(first, table_[first]),
                     {memory->page(first), (end - first) * kPageBytes}));
    WHALE_RETURN_IF_ERROR(progress(end * kPageBytes, header_.memory_bytes));
  }
  return absl::OkStatus();
}

absl::Status Image::Write(uint64_t offset, std::string_view bytes,
                          bool is_in_place) {
  written_bytes_ += bytes.size();
  return is_in_place ? store_->WriteInPlace(offset, bytes)
                     : store_->Write(offset, bytes);
}

void Image::SetSlot(uint64_t page, Slot slot) {
  if (std::exchange(table_[page], slot) != slot) {
    changed_table_pages_.insert(page / kPageBytes);
  }
}

// Writes each page to the slot that the table names; neighbours in one piece.
absl::Status Image::WritePages(std::span<const MemoryPage> pages,
                               bool is_in_place) {
  for (size_t first = 0, count = 0; first < pages.size(); first += count) {
    const MemoryPage& start = pages[first];
    const Slot slot = table_[start.number];
    for (count = 1; first + count < pages.size(); ++count) {
      const MemoryPage& next = pages[first + count];
      if (next.number != start.number + count || table_[next.number] != slot ||
          next.bytes != start.bytes + count * kPageBytes) {
        break;
      }
    }
    if (slot == Slot::kZeros) continue;
    WHALE_RETURN_IF_ERROR(Write(layout_.OffsetOf(start.number, slot),
                                {start.bytes, count * kPageBytes},
                                is_in_place));
  }
  return absl::OkStatus();
}

absl::Status Image::WriteMemory(const Checkpoint& checkpoint) {
  const size_t max_pages = max_memory_bytes_ / kPageBytes;
  const bool is_large = checkpoint.pages.size() > max_pages;
  for (const MemoryPage& page : checkpoint.pages) {
    const Slot old = table_[page.number];
    if (IsZero(page.bytes)) {
      SetSlot(page.number, Slot::kZeros);
    } else if (is_large || old == Slot::kZeros) {
      SetSlot(page.number, old == Slot::kA ? Slot::kB : Slot::kA);
    }
  }
  std::span<const MemoryPage> pages = checkpoint.pages;
  for (; pages.size() > max_pages; pages = pages.subspan(max_pages)) {
    WHALE_RETURN_IF_ERROR(
        WritePages(pages.first(max_pages), checkpoint.is_in_place));
    WHALE_RETURN_IF_ERROR(store_->Commit());
  }
  return WritePages(pages, checkpoint.is_in_place);
}

absl::Status Image::WriteTable() {
  const std::string_view table(reinterpret_cast<const char*>(table_.data()),
                               table_.size());
  for (const uint64_t page : std::exchange(changed_table_pages_, {})) {
    WHALE_RETURN_IF_ERROR(Write(layout_.table + page * kPageBytes,
                                table.substr(page * kPageBytes, kPageBytes)));
  }
  return absl::OkStatus();
}

// Most of the stream is firmware, which stays as it is.
absl::Status Image::WriteDevices(std::string_view devices) {
  const std::string_view old = devices_;
  for (size_t at = 0; at < devices.size(); at += kPageBytes) {
    const std::string_view page = devices.substr(at, kPageBytes);
    if (at < old.size() && page == old.substr(at, kPageBytes)) continue;
    WHALE_RETURN_IF_ERROR(Write(layout_.devices + at, page));
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> Image::Commit(Checkpoint checkpoint) {
  if (checkpoint.devices.size() > Layout::kMaxDeviceBytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the guest's devices have ", HumanBytes(checkpoint.devices.size()),
        " of state, and a checkpoint takes ",
        HumanBytes(Layout::kMaxDeviceBytes), "; give it less video memory"));
  }
  written_bytes_ = 0;
  if (checkpoint.devices.empty()) {
    ForgetMemory();
  } else {
    WHALE_RETURN_IF_ERROR(WriteMemory(checkpoint));
    WHALE_RETURN_IF_ERROR(WriteTable());
    WHALE_RETURN_IF_ERROR(WriteDevices(checkpoint.devices));
  }
  if (checkpoint.disk != nullptr) {
    WHALE_RETURN_IF_ERROR(checkpoint.disk->WriteTo(store_));
    written_bytes_ += checkpoint.disk->pages.size() * kPageBytes;
  }
  GuestHeader header = header_;
  ++header.checkpoint;
  header.device_bytes = checkpoint.devices.size();
  header.memory_checksum = checkpoint.memory_checksum;
  WHALE_RETURN_IF_ERROR(Write(0, header.bytes()));
  if (checkpoint.fingerprint != 0) {
    const GuestSetup setup = {header.checkpoint, checkpoint.fingerprint};
    WHALE_RETURN_IF_ERROR(Write(
        sizeof header, {reinterpret_cast<const char*>(&setup), sizeof setup}));
  }
  WHALE_RETURN_IF_ERROR(store_->Commit());
  header_ = header;
  devices_ = std::move(checkpoint.devices);
  return written_bytes_;
}

}  // namespace whale::vm
