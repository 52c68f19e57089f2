#include "volume/core/reader.h"

#include <algorithm>
#include <cstring>
#include <string_view>

#include "volume/core/page.h"

namespace whale::volume {

std::shared_ptr<Reader> Reader::Start(Access* access, Journal* journal,
                                      uint64_t born, uint64_t offset,
                                      std::span<char> buffer) {
  auto reader = std::make_shared<Reader>(access, born, offset, buffer);
  const uint64_t end = offset + buffer.size();
  const Extents unfolded = journal->Unfolded(offset, end);
  unfolded.CopyTo(offset, buffer);
  reader->missing_.Assign({.offset = offset, .bytes = buffer.size()});
  unfolded.ForEachIn(offset, end, [&](const Piece& piece) {
    reader->missing_.Erase(piece.offset, piece.end());
  });
  reader->SkipHoles(journal->census());
  Reader* const self = reader.get();
  reader->pipeline_.Run([self] { return self->ReadNextPage(); },
                        [self] { self->Finish(); });
  return reader;
}

void Reader::SkipHoles(const Census& census) {
  const uint64_t end = offset_ + buffer_.size();
  for (uint64_t at = census.NextHole(offset_, end); at < end;) {
    const uint64_t data = std::min(census.NextData(at), end);
    missing_.ForEachIn(at, data, [this](const Piece& range) {
      has_absent_page_ = true;
      std::memset(buffer_.data() + (range.offset - offset_), 0, range.bytes);
    });
    missing_.Erase(at, data);
    at = census.NextHole(data, end);
  }
}

bool Reader::ReadNextPage() {
  const std::optional<uint64_t> offset = missing_.FirstFrom(next_);
  if (!offset) return false;
  const Layout& layout = access_->layout();
  const uint64_t page = *offset / layout.page_bytes;
  next_ = (page + 1) * layout.page_bytes;
  access_->Read(layout.PageKey(born_, page),
                [self = shared_from_this(), page](const Stored& stored) {
                  self->OnPage(page, stored);
                  self->pipeline_.OnJobDone();
                });
  return true;
}

void Reader::OnPage(uint64_t page, const Stored& stored) {
  ++pages_read_;
  has_absent_page_ |= !stored.exists();
  const absl::StatusOr<std::string_view> bytes =
      DecodePage(*access_, page, stored);
  if (!bytes.ok()) {
    status_ = bytes.status();
    return;
  }
  const uint64_t page_bytes = access_->layout().page_bytes;
  const uint64_t begin = page * page_bytes;
  missing_.ForEachIn(begin, begin + page_bytes, [&](const Piece& range) {
    char* const to = buffer_.data() + (range.offset - offset_);
    if (bytes->empty()) {
      std::memset(to, 0, range.bytes);
    } else {
      std::memcpy(to, bytes->data() + (range.offset - begin), range.bytes);
    }
  });
}

void Reader::Finish() {
  if (!has_absent_page_) {
    result_ = status_;
    return;
  }
  // The page may have been deleted with the volume. Then the head has a higher
  // generation, which ends the access.
  access_->Read(access_->layout().HeadKey(),
                [self = shared_from_this()](const Stored&) {
                  self->result_ = self->status_;
                });
}

}  // namespace whale::volume
