#include "volume/core/record.h"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <span>
#include <utility>

#include "common/check.h"
#include "volume/core/layout.h"

namespace whale::volume {
namespace {

constexpr uint64_t kMaxPieceBytes = (uint64_t{1} << 63) - 1;

// Finds the data of a record's entries, one after the other.
class PieceCursor {
 public:
  PieceCursor(const std::string& value, std::span<const Loan> loans)
      : data_(value.data() + sizeof(RecordHeader)), loans_(loans) {}

  Piece Next(const PieceEntry& entry) {
    Piece piece{.offset = entry.offset, .bytes = entry.bytes};
    if (!loans_.empty() && loans_.front().piece == index_) {
      piece.data = loans_.front().data.data();
      loans_ = loans_.subspan(1);
    } else if (!entry.has_no_data) {
      piece.data = std::exchange(data_, data_ + entry.bytes);
    }
    ++index_;
    return piece;
  }

 private:
  const char* data_;
  std::span<const Loan> loans_;
  uint32_t index_ = 0;
};

// The table need not be aligned.
PieceEntry EntryAt(const Record& record, uint32_t index) {
  const size_t from_end = (record.header.pieces - index) * sizeof(PieceEntry);
  PieceEntry entry;
  std::memcpy(&entry, record.value.data() + record.value.size() - from_end,
              sizeof(entry));
  return entry;
}

// Sorted ranges that cover `pieces`, and have gaps of more than `max_gap`.
std::vector<Piece> Joined(const std::vector<Piece>& pieces, uint64_t max_gap) {
  std::vector<Piece> ranges;
  for (const Piece& piece : pieces) {
    if (ranges.empty() || piece.offset > ranges.back().end() + max_gap) {
      ranges.push_back({.offset = piece.offset, .bytes = piece.bytes});
    } else if (piece.end() > ranges.back().end()) {
      ranges.back().bytes = piece.end() - ranges.back().offset;
    }
  }
  return ranges;
}

// At most `max_ranges` ranges that cover the record's pieces, and little else.
std::vector<Piece> RangesOf(const Record& record, size_t max_ranges) {
  std::vector<Piece> pieces;
  record.ForEachPiece([&](const Piece& piece) {
    if (piece.bytes > 0) pieces.push_back(piece);
  });
  std::sort(pieces.begin(), pieces.end(),
            [](const Piece& a, const Piece& b) { return a.offset < b.offset; });
  std::vector<Piece> ranges = Joined(pieces, 0);
  if (ranges.size() <= max_ranges) return ranges;
  std::vector<uint64_t> gaps;
  for (size_t i = 1; i < ranges.size(); ++i) {
    gaps.push_back(ranges[i].offset - ranges[i - 1].end());
  }
  const auto last_closed = gaps.end() - static_cast<ptrdiff_t>(max_ranges);
  std::nth_element(gaps.begin(), last_closed, gaps.end());
  return Joined(ranges, *last_closed);
}

template <typename T>
void AppendStruct(const T& value, std::string* to) {
  to->append(reinterpret_cast<const char*>(&value), sizeof(value));
}

// Returns the number of entries that it has appended.
uint32_t AppendLink(const Link& link, std::string* to) {
  if (link.own == 0) return 0;
  AppendStruct(PieceEntry{.offset = link.previous, .has_no_data = 1}, to);
  AppendStruct(PieceEntry{.offset = link.own, .has_no_data = 1}, to);
  return 2;
}

}  // namespace

uint64_t Record::bytes() const {
  uint64_t sum = value.size();
  for (const Loan& loan : loans) sum += loan.data.size();
  return sum;
}

std::vector<std::string_view> Record::Parts() const {
  std::vector<std::string_view> parts;
  const auto append = [&parts](std::string_view part) {
    if (!parts.empty() &&
        parts.back().data() + parts.back().size() == part.data()) {
      parts.back() = {parts.back().data(), parts.back().size() + part.size()};
    } else {
      parts.push_back(part);
    }
  };
  const std::string_view all = value;
  append(all.substr(0, sizeof(RecordHeader)));
  ForEachPiece([&](const Piece& piece) {
    if (piece.data != nullptr) append({piece.data, piece.bytes});
  });
  append(all.substr(all.size() - header.pieces * sizeof(PieceEntry)));
  return parts;
}

void Record::ForEachPiece(PieceVisitor visit) const {
  PieceCursor cursor(value, loans);
  for (uint32_t i = 0; i < header.pieces; ++i) {
    visit(cursor.Next(EntryAt(*this, i)));
  }
}

Link Record::link() const {
  if (header.pieces < 2) return {};
  const PieceEntry previous = EntryAt(*this, header.pieces - 2);
  const PieceEntry own = EntryAt(*this, header.pieces - 1);
  if (previous.bytes != 0 || own.bytes != 0) return {};
  return {.previous = previous.offset, .own = own.offset};
}

bool IsOfLosingCopy(const Record& record, const Record* before) {
  // A later writer changes the slot only after it has judged `record`, and it
  // need not keep the link.
  if (before == nullptr || before->header.number + 1 != record.header.number ||
      before->header.generation != record.header.origin ||
      record.header.kind == RecordKind::kFolded) {
    return false;
  }
  const uint64_t previous = record.link().previous;
  return previous != 0 && previous != before->link().own;
}

RecordPtr DecodeRecord(std::string value) {
  if (value.size() < sizeof(RecordHeader)) return nullptr;
  auto record = std::make_shared<Record>();
  RecordHeader& header = record->header;
  std::memcpy(&header, value.data(), sizeof(header));
  record->value = std::move(value);
  uint64_t left = record->value.size() - sizeof(header);
  if (header.kind < RecordKind::kPart || header.kind > RecordKind::kFolded ||
      header.pieces > left / sizeof(PieceEntry)) {
    return nullptr;
  }
  left -= header.pieces * sizeof(PieceEntry);
  for (uint32_t i = 0; i < header.pieces; ++i) {
    const PieceEntry entry = EntryAt(*record, i);
    const uint64_t bytes = entry.bytes;
    const uint64_t data_bytes = entry.has_no_data ? 0 : bytes;
    if (entry.offset > kMaxVolumeBytes ||
        bytes > kMaxVolumeBytes - entry.offset || data_bytes > left) {
      return nullptr;
    }
    left -= data_bytes;
  }
  if (left != 0) return nullptr;
  return record;
}

std::string BlankSlot(uint64_t generation, bool is_padded) {
  std::string value;
  AppendStruct(RecordHeader{.generation = generation,
                            .kind = RecordKind::kFolded,
                            .pieces = is_padded ? 1U : 0U},
               &value);
  if (is_padded) AppendStruct(PieceEntry{.has_no_data = 1}, &value);
  return value;
}

std::string FoldedSlot(const Record& record, uint64_t generation,
                       uint64_t max_bytes) {
  WHALE_CHECK(max_bytes >= kMinSlotBytes + kLinkBytes);
  std::vector<Piece> ranges =
      RangesOf(record, (max_bytes - sizeof(RecordHeader) - kLinkBytes) /
                           sizeof(PieceEntry));
  if (ranges.empty()) ranges.emplace_back();  // see kMinSlotBytes
  RecordHeader header = {.generation = generation,
                         .origin = record.header.origin,
                         .number = record.header.number,
                         .kind = RecordKind::kFolded,
                         .pieces = static_cast<uint32_t>(ranges.size())};
  std::string value(sizeof(header), '\0');
  for (const Piece& range : ranges) {
    AppendStruct(PieceEntry{.offset = range.offset,
                            .bytes = range.bytes & kMaxPieceBytes,
                            .has_no_data = 1},
                 &value);
  }
  header.pieces += AppendLink(record.link(), &value);
  std::memcpy(value.data(), &header, sizeof(header));
  return value;
}

void RecordBuilder::Add(const Piece& piece, bool is_loan) {
  const bool has_no_data = piece.data == nullptr;
  const bool follows_loan =
      !loans_.empty() && loans_.back().piece + 1 == entries_.size();
  if (entries_.empty() || is_loan || follows_loan ||
      (entries_.back().has_no_data != 0) != has_no_data ||
      entries_.back().offset + entries_.back().bytes != piece.offset) {
    entries_.push_back({.offset = piece.offset, .has_no_data = has_no_data});
  }
  entries_.back().bytes += piece.bytes;
  if (value_.empty()) {
    // Few transactions need a second allocation.
    constexpr uint64_t kSpareBytes = 1536;
    Reserve(std::max(kSpareBytes, has_no_data || is_loan
                                      ? 0
                                      : piece.bytes + sizeof(PieceEntry)));
    value_.resize(sizeof(RecordHeader));
  }
  if (has_no_data) return;
  if (is_loan) {
    loans_.push_back({static_cast<uint32_t>(entries_.size() - 1),
                      {piece.data, piece.bytes}});
  } else {
    value_.append(piece.data, piece.bytes);
  }
  data_bytes_ += piece.bytes;
}

RecordPtr RecordBuilder::Finish(uint64_t generation, uint64_t number,
                                RecordKind kind, const Link& link) {
  auto record = std::make_shared<Record>();
  record->header = {.generation = generation,
                    .origin = generation,
                    .number = number,
                    .kind = kind,
                    .pieces = static_cast<uint32_t>(entries_.size())};
  if (value_.empty()) value_.resize(sizeof(RecordHeader));
  for (const PieceEntry& entry : entries_) AppendStruct(entry, &value_);
  record->header.pieces += AppendLink(link, &value_);
  std::memcpy(value_.data(), &record->header, sizeof(RecordHeader));
  record->value = std::exchange(value_, {});
  record->loans = std::exchange(loans_, {});
  data_bytes_ = 0;
  entries_.clear();
  return record;
}

void RecordBuilder::ForEachPiece(PieceVisitor visit) const {
  if (empty()) return;
  PieceCursor cursor(value_, loans_);
  for (const PieceEntry& entry : entries_) visit(cursor.Next(entry));
}

}  // namespace whale::volume
