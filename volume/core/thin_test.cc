// Volumes that are mostly holes, and pools that are full.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/prng.h"
#include "volume/core/data_map.h"
#include "volume/core/exporter.h"
#include "volume/core/memory_store.h"
#include "volume/core/page.h"
#include "volume/core/reader.h"
#include "volume/core/takeover.h"

namespace whale::volume::thin_test {
namespace {

constexpr uint64_t kPage = 4096;
constexpr uint64_t kTiB = uint64_t{1} << 40;

// Its requests run only when the test lets them.
class ThinWriter {
 public:
  ThinWriter(MemoryCluster* cluster, const Layout& layout, uint64_t bytes)
      : store(cluster),
        access(&store, layout),
        takeover_(&access, &folder,
                  {.writer = cluster->last_version + 1,
                   .admit = [](const Found& found) { return found.loss; },
                   .may_leave_records = true}) {
    takeover_.Run([this, bytes] {
      if (folder.head().contents) return Begin();
      folder.Publish({.born = access.generation(), .bytes = bytes},
                     [this] { Begin(); });
    });
    Run();
  }

  // The second round ends the pause of a fold that was refused.
  void Run() {
    store.Run();
    store.Run();
  }
  bool Commit(const Piece& piece) {
    journal().Write(piece, [] {});
    const uint64_t number = journal().Commit();
    Run();
    return journal().IsAcknowledged(number);
  }
  void StartFold() {
    if (!journal().can_fold()) return;
    folder.Fold(journal().SlotsToFold(), [this](std::vector<Slot> slots) {
      journal().OnFolded(std::move(slots));
    });
  }
  void Fold() {
    StartFold();
    Run();
  }
  absl::StatusOr<std::string> Read(uint64_t offset, uint64_t bytes) {
    std::string buffer(bytes, '?');
    const auto reader = Reader::Start(&access, &journal(), 1, offset, buffer);
    Run();
    const absl::Status status = reader->result().value_or(access.status());
    if (!status.ok()) return status;
    return buffer;
  }
  std::vector<MappedRange> Map(uint64_t begin, uint64_t end) {
    if (!journal().census().is_started()) journal().census().Start(1);
    Run();
    return MapData(&journal(), begin, end);
  }
  bool is_open() const { return journal_ != nullptr; }
  Journal& journal() { return *journal_; }

  MemoryStore store;
  Access access;
  Folder folder{&access};

 private:
  void Begin() {
    journal_ = std::make_unique<Journal>(&access, folder.head(),
                                         takeover_.slot_versions(),
                                         takeover_.TakeUnfolded());
  }

  Takeover takeover_;
  std::unique_ptr<Journal> journal_;
};

// Keeps the first `bytes` of the volume.
class ThinExport final : Exporter::Target {
 public:
  ThinExport(MemoryCluster* cluster, const Layout& layout, uint64_t bytes)
      : store(cluster), access(&store, layout), image(bytes, '?') {
    exporter.Run([this] { is_done = true; });
  }

  MemoryStore store;
  Access access;
  Exporter exporter{&access, this};
  std::string image;
  bool is_done = false;

 private:
  absl::Status Begin(const Head&) override {
    image.assign(image.size(), '\0');
    return absl::OkStatus();
  }
  absl::Status Write(const Piece& piece) override {
    Extents extents;
    extents.Assign(piece);
    extents.CopyTo(0, image);
    return absl::OkStatus();
  }
};

class ThinVolume : public ::testing::Test {
 protected:
  ThinVolume() {
    ThinWriter first(&cluster_, layout_, kTiB);
    first.Commit({kPage, data_.size(), data_.data()});
    first.Fold();
  }

  const Layout layout_{.name = "v", .slots = 64};
  const std::string data_ = std::string(256 * kPage, 'd');
  MemoryCluster cluster_;
};

TEST_F(ThinVolume, DiscardCostsItsPagesAlsoIfTheNextWriterFoldsIt) {
  ASSERT_TRUE(ThinWriter(&cluster_, layout_, 0).Commit({.bytes = kTiB}));
  ThinWriter next(&cluster_, layout_, 0);
  EXPECT_FALSE(next.journal().can_fold());
  EXPECT_LT(next.store.requests(), 2 * 256 + 100U);
  EXPECT_EQ(next.Map(0, kTiB), (std::vector<MappedRange>{{0, kTiB, true}}));
}

TEST_F(ThinVolume, MapAndReadFollowTheData) {
  ThinWriter writer(&cluster_, layout_, 0);
  const uint64_t before = writer.store.requests();
  writer.journal().Write({kTiB - 1, 1, "x"}, [] {});
  EXPECT_EQ(
      writer.Map(0, kTiB),
      (std::vector<MappedRange>{{0, kPage, true},
                                {kPage, 256 * kPage, false},
                                {257 * kPage, kTiB - 1 - 257 * kPage, true},
                                {kTiB - 1, 1, false}}));
  EXPECT_TRUE(IsAllZeros(writer.Read(300 * kPage, 1000 * kPage).value()));
  EXPECT_LT(writer.store.requests() - before, 10U);
}

TEST_F(ThinVolume, ExportThatMissesALargeDiscardStaysCheap) {
  ThinWriter writer(&cluster_, layout_, 0);
  ThinExport copy(&cluster_, layout_, 300 * kPage);
  while (copy.image[kPage] != 'd') ASSERT_TRUE(copy.store.Step());
  writer.journal().Write({.bytes = kTiB}, [] {});
  ASSERT_TRUE(writer.Commit({299 * kPage, kPage, data_.data()}));
  writer.Fold();
  for (int i = 0; i < 5000 && copy.store.Step(); ++i) {
  }
  ASSERT_TRUE(copy.is_done);
  EXPECT_TRUE(copy.image ==
              std::string(299 * kPage, '\0') + data_.substr(0, kPage));
}

TEST_F(ThinVolume, LostPageIsNoHole) {
  cluster_.keys[layout_.PageKey(1, 7)] = {.is_lost = true};
  ThinWriter writer(&cluster_, layout_, 0);
  EXPECT_EQ(writer.Map(7 * kPage, 8 * kPage),
            (std::vector<MappedRange>{{7 * kPage, kPage, false}}));
  EXPECT_TRUE(absl::IsDataLoss(writer.Read(7 * kPage, 1).status()));
  ThinExport copy(&cluster_, layout_, 0);
  copy.store.Run();
  EXPECT_TRUE(absl::IsDataLoss(copy.access.status()));
}

TEST_F(ThinVolume, FullPoolOpensReadsAndDiscards) {
  ASSERT_TRUE(ThinWriter(&cluster_, layout_, 0)
                  .Commit({kTiB / 2, kPage, data_.data()}));
  cluster_.is_full = true;
  ThinWriter writer(&cluster_, layout_, 0);
  ASSERT_TRUE(writer.is_open());
  EXPECT_EQ(writer.Read(kTiB / 2, 2).value(), "dd");
  ASSERT_TRUE(writer.Commit({.offset = kPage, .bytes = kPage}));
  writer.Fold();
  EXPECT_EQ(cluster_.keys.at(layout_.PageKey(1, 1)).value.size(),
            kPageHeaderBytes);
  EXPECT_TRUE(absl::IsResourceExhausted(writer.access.obstacle()));

  cluster_.is_full = false;
  writer.Fold();
  EXPECT_FALSE(writer.journal().can_fold());
  EXPECT_TRUE(writer.access.obstacle().ok());
  EXPECT_EQ(writer.Read(kTiB / 2, 2).value(), "dd");
}

TEST_F(ThinVolume, HeadDoesNotPassZerosWhosePageIsRefused) {
  ThinWriter writer(&cluster_, layout_, 0);
  ASSERT_TRUE(writer.Commit({.offset = kPage, .bytes = 2}));
  ASSERT_TRUE(writer.Commit({kPage + 2, 1, "x"}));
  cluster_.refused_key = layout_.PageKey(1, 1);
  writer.Fold();
  cluster_.refused_key.clear();
  EXPECT_EQ(ThinWriter(&cluster_, layout_, 0).Read(kPage, 4).value(),
            std::string("\0\0xd", 4));
}

TEST_F(ThinVolume, SlotsOfVersion12ArePaddedWhileThereIsSpace) {
  for (uint64_t slot = 10; slot < layout_.slots; ++slot) {
    cluster_.keys[layout_.SlotKey(slot)].value = BlankSlot(1);
  }
  cluster_.is_full = true;
  EXPECT_TRUE(ThinWriter(&cluster_, layout_, 0).is_open());
  cluster_.is_full = false;
  ThinWriter writer(&cluster_, layout_, 0);
  cluster_.is_full = true;
  for (uint64_t page = 0; page < 20; ++page) {
    EXPECT_TRUE(writer.Commit({.offset = page * kPage, .bytes = kPage}));
  }
}

// Writers write, zero, fold, and are replaced while their folds are on the way.
// The pool is full now and then.
class RandomUse {
 public:
  explicit RandomUse(uint64_t seed) : random_(seed) {
    cluster_.max_listed_keys = 7;
    Reopen();
  }

  void Step() {
    const uint64_t choice = random_.Below(10);
    if (choice < 4) return Change();
    if (choice < 6) return writer().Fold();
    if (choice == 6) return Check();
    if (choice == 7) {
      cluster_.is_full = random_.Chance(0.5);
    } else if (choice == 8) {
      writer().StartFold();
      for (uint64_t i = random_.Below(4); i > 0; --i) writer().store.Step();
      Reopen();
    } else {
      writers_[random_.Below(writers_.size())]->Run();  // late puts land
    }
  }

  void CheckExport() {
    ThinExport copy(&cluster_, layout_, kBytes);
    copy.store.Run();
    EXPECT_TRUE(copy.is_done && copy.image == image_);
  }

 private:
  static constexpr uint64_t kSmallPage = 16;
  static constexpr uint64_t kBytes = 200 * kSmallPage - 3;

  ThinWriter& writer() { return *writers_.back(); }

  void Reopen() {
    // A ring without a free slot needs a fold before the seal.
    if (!writers_.empty() && writer().journal().is_full_for({.data = ""})) {
      cluster_.is_full = false;
    }
    writers_.push_back(
        std::make_unique<ThinWriter>(&cluster_, layout_, kBytes));
    ASSERT_TRUE(writer().is_open());
  }

  void Change() {
    const bool is_zero = random_.Chance(0.4);
    Piece piece = {.offset = random_.Below(kBytes)};
    piece.bytes = 1 + random_.Below(std::min(kBytes - piece.offset,
                                             is_zero ? kBytes : uint64_t{90}));
    const std::string bytes(
        piece.bytes, is_zero ? '\0' : static_cast<char>(1 + random_.Below(99)));
    if (!is_zero) piece.data = bytes.data();
    if (writer().journal().is_full_for({.data = ""})) return;
    // Records find space, so that it is the folds that are refused.
    const bool was_full = std::exchange(cluster_.is_full, false);
    ASSERT_TRUE(writer().Commit(piece));
    cluster_.is_full = was_full;
    image_.replace(piece.offset, piece.bytes, bytes);
  }

  void Check() {
    if (random_.Chance(0.5)) {
      uint64_t end = 0;
      for (const MappedRange& range : writer().Map(0, kBytes)) {
        ASSERT_EQ(range.offset, std::exchange(end, end + range.bytes));
        ASSERT_TRUE(!range.is_hole ||
                    IsAllZeros(image_.substr(range.offset, range.bytes)));
      }
      ASSERT_EQ(end, kBytes);
    }
    ASSERT_TRUE(writer().Read(0, kBytes).value() == image_);
  }

  Prng random_;
  const Layout layout_{.name = "v",
                       .slots = 64,
                       .page_bytes = kSmallPage,
                       .short_slot_bytes = 96,
                       .min_listed_pages = 20};
  MemoryCluster cluster_;
  std::vector<std::unique_ptr<ThinWriter>> writers_;
  std::string image_ = std::string(kBytes, '\0');
};

TEST(ThinVolumes, KeepTheirBytesUnderRandomUse) {
  for (uint64_t seed = 1; seed <= 40 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RandomUse use(seed);
    for (int step = 0; step < 150 && !HasFailure(); ++step) use.Step();
    use.CheckExport();
  }
}

}  // namespace
}  // namespace whale::volume::thin_test
