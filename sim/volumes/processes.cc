#include "sim/volumes/processes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/rare_branch.h"
#include "volume/core/exporter.h"
#include "volume/core/journal.h"
#include "volume/core/page.h"
#include "volume/core/reader.h"
#include "volume/core/takeover.h"

namespace whale::sim {
namespace {

using volume::Piece;

uint64_t DrawSeed(const VolumeStage& stage) {
  return stage.cluster->world().random().Next();
}

std::string NonzeroBytes(Prng& random, uint64_t count) {
  std::string bytes(count, '\0');
  for (char& byte : bytes) byte = static_cast<char>(1 + random.Below(255));
  return bytes;
}

void ApplyPiece(const Piece& piece, std::string* image) {
  if (piece.data == nullptr) {
    image->replace(piece.offset, piece.bytes, piece.bytes, '\0');
  } else {
    image->replace(piece.offset, piece.bytes, piece.data, piece.bytes);
  }
}

// A process that takes the volume over.
class OwnerProcess : public VolumeProcess {
 public:
  OwnerProcess(const VolumeStage& stage, uint64_t seed, bool is_copy,
               bool may_leave_records)
      : VolumeProcess(stage, seed, is_copy),
        takeover_(
            &access_, &folder_,
            {.writer = random_.Next(),
             .admit = [](const volume::Found& found) { return found.loss; },
             .may_leave_records = may_leave_records}) {}

 protected:
  volume::Folder folder_{&access_};
  volume::Takeover takeover_;
};

class WriterProcess final : public OwnerProcess {
 public:
  // A copy has its original's `seed`, and makes so many of the same writes.
  WriterProcess(const VolumeStage& stage, uint64_t seed,
                std::optional<uint64_t> same_writes)
      : OwnerProcess(stage, seed, /*is_copy=*/same_writes.has_value(),
                     /*may_leave_records=*/true),
        seed_(seed),
        same_writes_(same_writes),
        contents_(random_.Next()) {
    store_.set_on_step([this] { Notice(); });
    takeover_.Run([this] {
      journal_.emplace(&access_, folder_.head(), takeover_.slot_versions(),
                       takeover_.TakeUnfolded());
      StartRead(0, stage_.volume_bytes);
      Act();
    });
  }

  std::unique_ptr<VolumeProcess> Copy() override {
    WHALE_CHECK(!has_copies_);
    if (!status().ok() || !store_.can_be_copied()) return nullptr;
    has_copies_ = true;
    // Copies of a program often begin with the same writes.
    auto copy = std::make_unique<WriterProcess>(
        stage_, seed_, writes_ + stage_.cluster->world().random().Below(3));
    copy->store_.BecomeCopyOf(store_);
    // Work has piled up, so the copy overtakes its original.
    copy->burst_chance_ = 0.9;
    return copy;
  }

 private:
  struct Commit {
    uint64_t number;
    VolumeHistory::Position position;
  };

  void Act() {
    if (!status().ok()) return;
    const bool is_burst = random_.Chance(burst_chance_);
    store_.After(
        is_burst ? 1 : 1 + static_cast<int64_t>(random_.Below(stage_.think_ns)),
        [this] { Act(); });
    if (!is_folding_ && journal_->can_fold() &&
        (journal_->should_fold() || random_.Chance(0.05))) {
      StartFold();
    }
    if (reader_ != nullptr || journal_->is_full()) return;
    if (random_.Chance(0.05)) {
      const uint64_t offset = random_.Below(stage_.volume_bytes);
      StartRead(offset, 1 + random_.Below(stage_.volume_bytes - offset));
      return;
    }
    const bool has_written = Write();
    if ((has_written && contents_.Chance(0.4)) ||
        journal_->transaction_bytes() == 0)
      return;
    commits_.push_back(
        {journal_->Commit(),
         stage_.history->Committed(access_.generation(), image_, copy_)});
  }

  // Returns false if the transaction has no space.
  bool Write() {
    if (writes_++ == same_writes_) contents_ = Prng(~seed_);
    const uint64_t page_bytes = stage_.layout.page_bytes;
    const bool undoes = contents_.Chance(0.2);
    if (!undoes) {
      const bool is_aligned = contents_.Chance(0.4);
      range_.offset = contents_.Below(stage_.volume_bytes);
      if (is_aligned) range_.offset -= range_.offset % page_bytes;
      range_.bytes = std::min(
          is_aligned ? page_bytes : 1 + contents_.Below(3 * page_bytes),
          stage_.volume_bytes - range_.offset);
    }
    const std::string bytes = NonzeroBytes(contents_, range_.bytes);
    Piece piece = range_;
    if (!undoes && !contents_.Chance(stage_.discard_chance))
      piece.data = bytes.data();
    if (!journal_->CheckWrite(piece).ok()) return false;
    journal_->Write(piece, [] {});
    ApplyPiece(piece, &image_);
    return true;
  }

  void StartRead(uint64_t offset, uint64_t bytes) {
    read_offset_ = offset;
    buffer_.assign(bytes, '?');
    reader_ = volume::Reader::Start(
        &access_, &*journal_, folder_.head().contents->born, offset, buffer_);
  }

  void StartFold() {
    is_folding_ = true;
    folder_.Fold(journal_->SlotsToFold(),
                 [this](std::vector<volume::Slot> slots) {
                   is_folding_ = false;
                   journal_->OnFolded(std::move(slots));
                 });
  }

  void Notice() {
    std::erase_if(commits_, [this](const Commit& commit) {
      if (!journal_->IsAcknowledged(commit.number)) return false;
      stage_.history->Acknowledged(commit.position, copy_);
      has_succeeded_ = true;
      return true;
    });
    if (reader_ == nullptr || !reader_->result()) return;
    reader_ = nullptr;
    if (image_.empty()) {
      image_ = stage_.history->Opened(access_.generation(), buffer_, copy_);
      return;
    }
    // A copy that has lost may read the winner's pages until it notices.
    if (!has_copies_ &&
        image_.compare(read_offset_, buffer_.size(), buffer_) != 0) {
      stage_.history->Complain(
          absl::StrCat("writer ", access_.generation(),
                       " reads other bytes than it has written"));
    }
  }

  const uint64_t seed_;
  const std::optional<uint64_t> same_writes_;
  const uint64_t copy_ = same_writes_ ? 1 : 0;  // its number in the history
  Prng contents_;  // draws the writes, whatever their timing is
  double burst_chance_ = 0.25;
  uint64_t writes_ = 0;
  std::optional<volume::Journal> journal_;
  std::string image_;  // with the open transaction; empty until it is read
  Piece range_;        // of the last write
  std::vector<Commit> commits_;  // that are not acknowledged
  bool is_folding_ = false;
  std::shared_ptr<volume::Reader> reader_;
  uint64_t read_offset_ = 0;
  std::string buffer_;
};

class ImportProcess final : public OwnerProcess {
 public:
  explicit ImportProcess(const VolumeStage& stage)
      : OwnerProcess(stage, DrawSeed(stage), /*is_copy=*/false,
                     /*may_leave_records=*/false) {
    takeover_.Run([this] { WritePages(); });
  }

 private:
  void WritePages() {
    const uint64_t page_bytes = stage_.layout.page_bytes;
    image_.assign(stage_.volume_bytes, '\0');
    // The last page may be incomplete, and stays zeros.
    for (uint64_t page = 0; page < image_.size() / page_bytes; ++page) {
      if (page > 0 && random_.Chance(0.8)) continue;
      const std::string bytes = NonzeroBytes(random_, page_bytes);
      image_.replace(page * page_bytes, page_bytes, bytes);
      ++in_flight_;
      volume::WriteNewPage(&access_, page, bytes, [this] {
        if (--in_flight_ == 0) Publish();
      });
    }
  }

  void Publish() {
    stage_.history->Importing(access_.generation(), image_);
    folder_.Publish({.born = access_.generation(), .bytes = image_.size()},
                    [this] {
                      RareBranch<"volume: an import is published">();
                      stage_.history->Acknowledged({access_.generation(), 1});
                      has_succeeded_ = true;
                    });
  }

  std::string image_;
  int in_flight_ = 0;
};

class ExportProcess final : public VolumeProcess, volume::Exporter::Target {
 public:
  explicit ExportProcess(const VolumeStage& stage)
      : VolumeProcess(stage, DrawSeed(stage)) {
    exporter_.Run([this, min = stage_.history->newest_acknowledged()] {
      stage_.history->Exported(min, image_);
      has_succeeded_ = true;
    });
  }

 private:
  absl::Status Begin(const volume::Head& head) override {
    if (!image_.empty()) RareBranch<"volume: an export starts over">();
    image_.assign(head.contents->bytes, '\0');
    return absl::OkStatus();
  }
  absl::Status Write(const Piece& piece) override {
    ApplyPiece(piece, &image_);
    return absl::OkStatus();
  }

  volume::Exporter exporter_{&access_, this};
  std::string image_;
};

}  // namespace

std::unique_ptr<VolumeProcess> StartVolumeWriter(const VolumeStage& stage) {
  return std::make_unique<WriterProcess>(stage, DrawSeed(stage), std::nullopt);
}

std::unique_ptr<VolumeProcess> StartVolumeImport(const VolumeStage& stage) {
  return std::make_unique<ImportProcess>(stage);
}

std::unique_ptr<VolumeProcess> StartVolumeExport(const VolumeStage& stage) {
  return std::make_unique<ExportProcess>(stage);
}

}  // namespace whale::sim
