// Records whose data stays in the program's memory until it is acknowledged.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/prng.h"
#include "volume/core/journal.h"

namespace whale::volume::loans_test {
namespace {

constexpr uint64_t kBytes = 64 << 10;

// Carries requests out in any order, and reads the program's memory only then.
class LazyStore final : public Store {
 public:
  LazyStore(Prng* random, std::string_view memory)
      : random_(random), memory_(memory) {}

  void Get(std::string_view key, GetDone done) override {
    Pause([this, key = std::string(key), done = std::move(done)]() mutable {
      done(keys[key]);
    });
  }
  void Put(std::string_view key, std::optional<uint64_t> version,
           std::string_view value, PutDone done) override {
    PutParts(key, version, {&value, 1}, std::move(done));
  }
  void PutParts(std::string_view key, std::optional<uint64_t>,
                std::span<const std::string_view> parts,
                PutDone done) override {
    max_parts = std::max(max_parts, parts.size());
    std::string value;
    std::map<size_t, std::string_view> loans;  // by their place in the value
    for (const std::string_view part : parts) {
      if (part.data() >= memory_.data() &&
          part.data() < memory_.data() + memory_.size()) {
        loans[value.size()] = part;
        lent_bytes += part.size();
      }
      value += part;
    }
    Pause([this, key = std::string(key), value, loans,
           done = std::move(done)]() mutable {
      for (const auto& [at, loan] : loans) value.replace(at, loan.size(), loan);
      keys[key] = {.value = value, .version = ++version_};
      if (random_->Chance(0.1)) {
        done(absl::DeadlineExceededError("outcome unknown"));
      } else {
        done(version_);
      }
    });
  }
  void Pause(Done done) override { requests_.push_back(std::move(done)); }
  uint64_t FreshBits() override { return random_->Next(); }
  uint64_t loss_mark() const override { return 0; }

  bool RunOne() {
    if (requests_.empty()) return false;
    std::swap(requests_[random_->Below(requests_.size())], requests_.back());
    Done request = std::move(requests_.back());
    requests_.pop_back();
    request();
    return true;
  }

  std::map<std::string, Stored> keys;
  size_t max_parts = 0;
  uint64_t lent_bytes = 0;

 private:
  Prng* const random_;
  const std::string_view memory_;
  std::vector<Done> requests_;
  uint64_t version_ = 0;
};

class LoansTest : public ::testing::Test {
 protected:
  void Scramble() {
    for (char& byte : memory_) byte = static_cast<char>(random_.Next());
  }
  void Write(uint64_t from, uint64_t offset, uint64_t bytes, bool in_place) {
    journal_.Write(
        {offset, bytes, &memory_[from]}, [] {}, in_place);
    image_.replace(offset, bytes, memory_, from, bytes);
  }
  void CommitAndScramble() {
    const uint64_t number = journal_.Commit();
    while (!journal_.IsAcknowledged(number)) ASSERT_TRUE(store_.RunOne());
    Scramble();
  }
  std::string Read() {
    while (!journal_.can_read() && store_.RunOne()) {
    }
    std::string bytes(kBytes, '\0');
    journal_.Unfolded(0, kBytes).CopyTo(0, bytes);
    return bytes;
  }
  std::string Foldable() const {
    std::string bytes(kBytes, '\0');
    Extents changes;
    for (const Slot& slot : journal_.SlotsToFold()) changes.Apply(*slot.record);
    changes.CopyTo(0, bytes);
    return bytes;
  }

  Prng random_{1};
  std::string memory_ = std::string(kBytes, 'm');
  std::string image_ = std::string(kBytes, '\0');
  LazyStore store_{&random_, memory_};
  Access access_{&store_, {.name = "test", .record_bytes = 8192}};
  Journal journal_{&access_,
                   {.generation = 1, .contents = Contents{.bytes = kBytes}},
                   std::vector<uint64_t>(4096)};
};

TEST_F(LoansTest, ReadsAndFoldsSeeTheBytesAsTheyWereAcknowledged) {
  for (int transaction = 0; transaction < 100; ++transaction) {
    for (uint64_t i = 1 + random_.Below(10); i > 0; --i) {
      const uint64_t bytes = random_.Below(random_.Chance(0.2) ? 20'000 : 400);
      const uint64_t offset = random_.Below(kBytes - bytes);
      Write(random_.Below(kBytes - bytes), offset, bytes, random_.Chance(0.7));
      if (random_.Chance(0.2)) {
        journal_.Write({offset + bytes / 2, bytes / 2}, [] {});
        image_.replace(offset + bytes / 2, bytes / 2, bytes / 2, '\0');
      }
    }
    if (random_.Chance(0.3)) {
      ASSERT_TRUE(Read() == image_) << transaction;
    }
    ASSERT_NO_FATAL_FAILURE(CommitAndScramble());
    if (random_.Chance(0.5)) continue;
    ASSERT_TRUE(Read() == image_) << transaction;
    ASSERT_TRUE(Foldable() == image_) << transaction;
  }
  EXPECT_GT(store_.lent_bytes, journal_.counters().written_bytes / 2);
}

TEST_F(LoansTest, RecordHasNoMorePartsThanAPutMay) {
  for (const uint64_t bytes : {1, 127, 128, 129}) {
    for (uint64_t i = 0; i < 200; ++i) {
      Write(i * 300, i * 300, bytes, /*in_place=*/true);
      Write(0, i * 300 + bytes, 1, /*in_place=*/false);
    }
    ASSERT_NO_FATAL_FAILURE(CommitAndScramble());
  }
  EXPECT_GT(store_.max_parts, 100u);
  EXPECT_LE(store_.max_parts, 129u);
  EXPECT_TRUE(Read() == image_);
}

TEST_F(LoansTest, SlotThatIsLostBeforeItsFetchIsDataLoss) {
  Write(0, 0, 4096, /*in_place=*/true);
  ASSERT_NO_FATAL_FAILURE(CommitAndScramble());
  EXPECT_FALSE(journal_.can_fold());
  store_.keys.clear();
  while (store_.RunOne()) {
  }
  EXPECT_TRUE(absl::IsDataLoss(access_.status()));
  EXPECT_FALSE(journal_.can_read());
}

}  // namespace
}  // namespace whale::volume::loans_test
