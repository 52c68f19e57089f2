// The values of slots: records, which carry transactions.
//
//   RecordHeader | the bytes of all pieces | a PieceEntry for each piece
//
// The table comes last, so that bytes are copied once, and lie together. It may
// end with a Link.
#ifndef WHALE_VOLUME_CORE_RECORD_H_
#define WHALE_VOLUME_CORE_RECORD_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"

namespace whale::volume {

enum class RecordKind : uint32_t {
  kPart = 1,  // of a transaction that continues
  kLast = 2,  // ends a transaction
  // Stands for a record that is folded. Its pieces have no bytes, and cover all
  // that the record has changed. With number 0 it stands for nothing.
  kFolded = 3,
};

struct RecordHeader {
  uint64_t generation;  // of the writer of the slot
  uint64_t origin;      // of the writer of the record; differs only in kFolded
  uint64_t number;
  RecordKind kind;
  uint32_t pieces;
};
static_assert(sizeof(RecordHeader) == 32);

struct PieceEntry {
  uint64_t offset;
  uint64_t bytes : 63;
  uint64_t has_no_data : 1;  // zeros
};
static_assert(sizeof(PieceEntry) == 16);

// A range of the volume and its new bytes; `data` is null for zeros.
struct Piece {
  uint64_t offset = 0;
  uint64_t bytes = 0;
  const char* data = nullptr;

  uint64_t end() const { return offset + bytes; }
};
using PieceVisitor = absl::FunctionRef<void(const Piece&)>;

// The data of a piece that has stayed in the program's memory.
struct Loan {
  uint32_t piece;  // its place in the table
  std::string_view data;
};

// Ties a record to its predecessor, because copies of a writer may each win
// some slots. The numbers are the offsets of two empty pieces.
struct Link {
  uint64_t previous = 0;  // `own` of the predecessor; 0: it was stored before
  uint64_t own = 0;       // random; 0: the record has no link
};
inline constexpr uint64_t kLinkBytes = 2 * sizeof(PieceEntry);

// Immutable, so the threads that commit and fold can share it.
struct Record {
  RecordHeader header{};
  std::string value;  // of the slot, without the data of the loans
  std::vector<Loan> loans;

  // Of the slot's value.
  uint64_t bytes() const;
  // The slot's value is their concatenation.
  std::vector<std::string_view> Parts() const;
  // In the order of the writes.
  void ForEachPiece(PieceVisitor visit) const;
  Link link() const;
};
using RecordPtr = std::shared_ptr<const Record>;

// Whether a copy of the writer has sent `record` after a record that lost its
// slot. `before` is what that slot has now, or null.
bool IsOfLosingCopy(const Record& record, const Record* before);

// Returns null if `value` is no record.
RecordPtr DecodeRecord(std::string value);

// A full pool takes only values that do not grow. So slots have at least this
// size where they can, and a record with one range of zeros always fits.
inline constexpr uint64_t kMinSlotBytes =
    sizeof(RecordHeader) + sizeof(PieceEntry);

// The value of a slot that has no record. `is_padded`: to kMinSlotBytes.
std::string BlankSlot(uint64_t generation, bool is_padded = false);
// What `record` is shortened to: a kFolded of at most `max_bytes`, with the
// same link. Its ranges tell an export that has missed the record which pages
// to read again. REQUIRES: `max_bytes` holds a header, one entry and a link.
std::string FoldedSlot(const Record& record, uint64_t generation,
                       uint64_t max_bytes);

class RecordBuilder {
 public:
  // Copies the data, unless it `is_loan`.
  void Add(const Piece& piece, bool is_loan = false);
  void Reserve(uint64_t bytes) {
    value_.reserve(sizeof(RecordHeader) + bytes + kLinkBytes);
  }
  // Builds the next record in this memory. REQUIRES: empty().
  void Reuse(std::string buffer) {
    value_ = std::move(buffer);
    value_.clear();
  }
  // Leaves the builder empty.
  RecordPtr Finish(uint64_t generation, uint64_t number, RecordKind kind,
                   const Link& link = {});

  bool empty() const { return entries_.empty(); }
  // Of data and table.
  uint64_t bytes() const {
    return data_bytes_ + entries_.size() * sizeof(PieceEntry);
  }
  // The pointers are valid until the builder changes.
  void ForEachPiece(PieceVisitor visit) const;

 private:
  std::string value_;        // empty, or space for the header and then the data
  uint64_t data_bytes_ = 0;  // with those of the loans
  std::vector<PieceEntry> entries_;
  std::vector<Loan> loans_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_RECORD_H_
