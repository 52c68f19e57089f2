// Append streams: order, a full stream, wrong appends, and senders that end.
#include <algorithm>
#include <array>
#include <cstring>
#include <map>
#include <string>
#include <vector>

#include "common/units.h"
#include "fabric/conformance/suite.h"

namespace whale::fabric {
namespace {

constexpr uint64_t kStreamAt = 8192;
constexpr uint32_t kSlotBytes = 2048;  // more than a packet
constexpr uint64_t kSlots = 16;
constexpr uint64_t kStreamBytes = kSlots * kSlotBytes;
constexpr uint64_t kFlushCookie = 1'000'000;

uint32_t LengthOf(uint64_t number) { return 1 + number * 331 % kSlotBytes; }

std::string TextOf(const Link& link, uint64_t number, uint32_t length_bytes) {
  std::string text(length_bytes, '\0');
  for (size_t i = 0; i < text.size(); ++i) {
    text[i] = static_cast<char>(link.from * 101 + number * 7 + i);
  }
  return text;
}

}  // namespace

// B owns a stream, and A and C send.
class StreamScene {
 public:
  explicit StreamScene(FabricConformance* suite)
      : suite_(*suite), ends_(suite->ends_) {}

  Fabric& owner() { return *ends_[1].fabric; }

  // Returns false, after checking the refusal, if the provider has no streams.
  bool Open() {
    const absl::StatusOr<StreamId> stream = owner().OpenStream(
        ends_[1].region, kStreamAt, kStreamBytes, kSlotBytes);
    EXPECT_EQ(stream.ok(), suite_.fixture_->has_streams()) << stream.status();
    if (!stream.ok()) {
      EXPECT_NE(stream.status().message().find("; use "), std::string::npos)
          << "no cure in " << stream.status();
      return false;
    }
    stream_ = *stream;
    return true;
  }

  Link Dial(size_t from) {
    Link link{.from = from, .to = 1, .near = {}, .far = {}};
    size_t next = ends_[1].seen.size();
    link.near = ends_[from].fabric->Connect(owner().address(), {});
    EXPECT_TRUE(suite_.PollUntil([&] {
      for (; next < ends_[1].seen.size(); ++next) {
        const Event& event = ends_[1].seen[next].event;
        if (event.kind == EventKind::kConnectRequest)
          link.far = event.connection;
      }
      return link.far != ConnectionId{};
    }));
    return link;
  }

  Link AddSender(size_t from) {
    const Link link = Dial(from);
    owner().TrustPeer(link.far);
    owner().AcceptSender(link.far, Bytes("welcome"), stream_);
    EXPECT_TRUE(suite_.PollUntil([&] {
      return ends_[from].Count(EventKind::kConnected, link.near) == 1;
    }));
    ends_[from].fabric->TrustPeer(link.near);
    return link;
  }

  void Append(const Link& link, uint64_t number, uint32_t length_bytes,
              bool is_inline = false) {
    std::byte* const source = ends_[link.from].at(next_source_);
    next_source_ += kSlotBytes + 64;
    std::memcpy(source, TextOf(link, number, length_bytes).data(),
                length_bytes);
    const WorkRequest request{.opcode = Opcode::kAppend,
                              .signaled = true,
                              .inline_data = is_inline,
                              .local = source,
                              .length_bytes = length_bytes,
                              .cookie = number};
    suite_.PostPatiently(link.from, link.near, std::span(&request, 1));
    if (is_inline) std::memset(source, 0, length_bytes);
  }

  WorkRequest Flush() {
    const Grant grant =
        owner().MakeGrant(ends_[1].region, kStreamAt, kStreamBytes);
    return {.opcode = Opcode::kRemoteFlush,
            .length_bytes = kStreamBytes,
            .remote_key = grant.key,
            .remote_address = grant.address,
            .cookie = kFlushCookie};
  }

  void Fill(const Link& link) {
    for (uint64_t number = 0; number < kSlots; ++number) {
      Append(link, number, kSlotBytes);
    }
    EXPECT_EQ(suite_.Do(link.from, link.near, Flush()), Outcome::kOk);
  }

  size_t Completed(const Link& link) {
    return static_cast<size_t>(
        std::ranges::count_if(ends_[link.from].seen, [&](const Seen& seen) {
          const Event& event = seen.event;
          return event.kind == EventKind::kCompleted &&
                 event.connection == link.near &&
                 event.opcode == Opcode::kAppend &&
                 event.outcome == Outcome::kOk;
        }));
  }

  std::string TextAt(uint64_t position, uint32_t length_bytes) {
    return {reinterpret_cast<const char*>(
                ends_[1].at(kStreamAt + position % kStreamBytes)),
            length_bytes};
  }

  // Returns the position before which all slots are taken.
  uint64_t Take() {
    std::array<Filled, 5> slots;
    while (const size_t count = owner().TakeFilled(stream_, slots)) {
      for (const Filled& slot : std::span(slots.data(), count)) OnSlot(slot);
    }
    for (auto next = ahead_.find(taken_end_); next != ahead_.end();
         next = ahead_.find(taken_end_)) {
      taken_end_ += next->second;
    }
    return taken_end_;
  }

  void OnSlot(const Filled& slot) {
    EXPECT_TRUE(ahead_.emplace(slot.position, slot.slot_bytes).second);
    EXPECT_LE(slot.position % kStreamBytes + slot.slot_bytes, kStreamBytes);
    total_bytes_ += slot.slot_bytes;
    if (slot.length_bytes == 0) return;
    EXPECT_EQ(slot.slot_bytes,
              owner().packs_appends()
                  ? RoundUp(slot.length_bytes, kStreamStepBytes)
                  : kSlotBytes);
    texts_[slot.from].push_back(TextAt(slot.position, slot.length_bytes));
  }

  // Takes and releases until so many appends of `link` have come.
  bool Drain(const Link& link, size_t appends) {
    return suite_.PollUntil([&] {
      owner().ReleaseSlots(stream_, Take());
      return texts_[link.far].size() >= appends;
    });
  }

  void ExpectTexts(const Link& link, size_t appends) {
    const std::vector<std::string>& texts = texts_[link.far];
    ASSERT_EQ(texts.size(), appends);
    for (uint64_t number = 0; number < appends; ++number) {
      ASSERT_TRUE(texts[number] == TextOf(link, number, LengthOf(number)))
          << "append " << number;
    }
  }

  void ExpectSecondFails(const Link& link) {
    ASSERT_TRUE(suite_.PollUntil([&] {
      return ends_[0].Count(EventKind::kDisconnected, link.near) == 1;
    }));
    const std::vector<Seen> done =
        ends_[0].Of(EventKind::kCompleted, link.near);
    ASSERT_EQ(done.size(), 2u);
    EXPECT_EQ(done[0].event.outcome, Outcome::kOk);
    EXPECT_NE(done[1].event.outcome, Outcome::kOk);
    EXPECT_EQ(done[1].event.opcode, Opcode::kAppend);
  }

  void ExpectRejected(const Link& link, const std::string& reason) {
    ASSERT_TRUE(suite_.PollUntil([&] {
      return ends_[0].Count(EventKind::kConnectFailed, link.near) == 1;
    }));
    const Seen seen = ends_[0].Of(EventKind::kConnectFailed, link.near)[0];
    EXPECT_NE(seen.data.find(reason), std::string::npos) << seen.data;
  }

  void ExpectNothingMoreLands(const Link& link) {
    const std::string before = TextAt(0, kStreamBytes);
    Append(link, 99, kSlotBytes);
    ASSERT_TRUE(suite_.PollUntil([&] {
      return ends_[0].Count(EventKind::kDisconnected, link.near) == 1;
    }));
    EXPECT_TRUE(TextAt(0, kStreamBytes) == before);
  }

  StreamId stream() const { return stream_; }
  size_t Landed(const Link& link) { return texts_[link.far].size(); }
  uint64_t total_bytes() const { return total_bytes_; }

 private:
  FabricConformance& suite_;
  std::array<End, 3>& ends_;
  StreamId stream_;
  uint64_t next_source_ = 0;
  std::map<uint64_t, uint32_t> ahead_;  // all slots that were taken
  uint64_t taken_end_ = 0;
  uint64_t total_bytes_ = 0;
  std::map<ConnectionId, std::vector<std::string>> texts_;  // by sender
};

namespace {

TEST_P(FabricConformance, StreamAppendsOfAllSendersLandInARow) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  constexpr uint64_t kAppends = 200;
  const std::array links = {scene.AddSender(0), scene.AddSender(2),
                            scene.AddSender(0)};
  for (uint64_t number = 0; number < kAppends; ++number) {
    for (const Link& link : links) scene.Append(link, number, LengthOf(number));
    if (number % 8 == 7) {
      for (const Link& link : links) ASSERT_TRUE(scene.Drain(link, number + 1));
    }
  }
  for (const Link& link : links) scene.ExpectTexts(link, kAppends);
  EXPECT_EQ(scene.Take(), scene.total_bytes()) << "a gap";
  EXPECT_GT(scene.Take(), 10 * kStreamBytes);
  EXPECT_EQ(*ends_[1].at(kStreamAt - 1), std::byte{0});
  EXPECT_EQ(*ends_[1].at(kStreamAt + kStreamBytes), std::byte{0});
}

TEST_P(FabricConformance, StreamFlushShowsAppendsWithoutTheOwner) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  const Link link = scene.AddSender(0);
  scene.Append(link, 0, 100);
  scene.Append(link, 1, 8, /*is_inline=*/true);
  ASSERT_EQ(Do(0, link.near, scene.Flush()), Outcome::kOk);
  EXPECT_EQ(scene.TextAt(0, 100), TextOf(link, 0, 100));
  EXPECT_EQ(scene.TextAt(scene.owner().packs_appends() ? 128 : kSlotBytes, 8),
            TextOf(link, 1, 8));
}

TEST_P(FabricConformance, StreamSendersWaitWhileItIsFull) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  const Link first = scene.AddSender(0);
  const Link second = scene.AddSender(2);
  scene.Fill(first);
  scene.Append(second, 0, kSlotBytes);
  scene.Append(second, 1, kSlotBytes);
  ASSERT_TRUE(PollUntil([&] { return scene.Take() == kStreamBytes; }));
  PollMore();
  EXPECT_EQ(scene.Completed(second), 0u) << "taken slots are not free yet";
  scene.owner().ReleaseSlots(scene.stream(), kSlotBytes);
  ASSERT_TRUE(PollUntil([&] { return scene.Completed(second) == 1; }));
  PollMore();
  EXPECT_EQ(scene.Completed(second), 1u);
  EXPECT_EQ(scene.TextAt(kSlotBytes, kSlotBytes), TextOf(first, 1, kSlotBytes));
  ASSERT_TRUE(scene.Drain(second, 2));
}

TEST_P(FabricConformance, StreamSlotsStayUntilTheyAreTaken) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  const Link link = scene.AddSender(0);
  scene.Fill(link);
  scene.owner().ReleaseSlots(scene.stream(), kStreamBytes);
  scene.Append(link, kSlots, kSlotBytes);
  PollMore();
  ASSERT_EQ(scene.TextAt(0, kSlotBytes), TextOf(link, 0, kSlotBytes));
  ASSERT_EQ(scene.Completed(link), kSlots);
  // The owner reads a slot after it has taken it.
  ASSERT_TRUE(PollUntil([&] { return scene.Take() >= kStreamBytes; }));
  PollMore();
  ASSERT_EQ(scene.TextAt(0, kSlotBytes), TextOf(link, 0, kSlotBytes));
  ASSERT_TRUE(scene.Drain(link, kSlots + 1));
}

TEST_P(FabricConformance, StreamWrongAppendsEndOnlyTheirConnection) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  const Link good = scene.AddSender(2);
  uint64_t number = 0;
  for (const uint32_t length_bytes : {kSlotBytes + 1, 0u}) {
    const Link link = scene.AddSender(0);
    scene.Append(link, 0, LengthOf(0));
    scene.Append(link, 1, length_bytes);
    scene.ExpectSecondFails(link);
    ASSERT_TRUE(scene.Drain(link, 1));
    scene.Append(good, number, LengthOf(number));
    ASSERT_TRUE(scene.Drain(good, ++number));
  }
  const Link plain = ConnectEnds();
  ASSERT_EQ(Do(0, plain.near, Write(ends_[0], 0, ends_[1], 0, 8, 0)),
            Outcome::kOk);
  scene.Append(plain, 1, 8);
  scene.ExpectSecondFails(plain);
  scene.ExpectTexts(good, number);
}

TEST_P(FabricConformance, StreamOnlyTrustedPeersAreAccepted) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  const Link untrusted = scene.Dial(0);
  scene.owner().AcceptSender(untrusted.far, {}, scene.stream());
  scene.ExpectRejected(untrusted, "trusted");
  const Link late = scene.Dial(0);
  scene.owner().TrustPeer(late.far);
  scene.owner().AcceptSender(late.far, {}, StreamId{scene.stream().value + 1});
  scene.ExpectRejected(late, "not open");
}

TEST_P(FabricConformance, StreamWrongSizesAreRefused) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  const RegionId region = ends_[1].region;
  const auto local = scene.owner().Register(fixture_->MakeMemory(1, 4096), {});
  ASSERT_TRUE(local.ok());
  for (const auto& opened :
       {scene.owner().OpenStream(region, 0, 4096, 0),
        scene.owner().OpenStream(region, 0, 4000, 100),
        scene.owner().OpenStream(region, 0, 0, 64),
        scene.owner().OpenStream(region, 0, 4096 + 64, 4096),
        scene.owner().OpenStream(region, 8, 4096, 64),
        scene.owner().OpenStream(region, 0, 2 * kMaxSlotBytes,
                                 2 * kMaxSlotBytes),
        scene.owner().OpenStream(region, kMemoryBytes - 64, 128, 64),
        scene.owner().OpenStream(region, ~uint64_t{63}, 128, 64),
        scene.owner().OpenStream(*local, 0, 4096, 64),
        scene.owner().OpenStream(RegionId{999}, 0, 4096, 64)}) {
    EXPECT_TRUE(absl::IsInvalidArgument(opened.status())) << opened.status();
  }
}

// With appends on their way, and others waiting for a slot.
TEST_P(FabricConformance, StreamSenderThatEndsHarmsNoOther) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  const Link good = scene.AddSender(2);
  const Link link = scene.AddSender(0);
  scene.Append(link, 0, LengthOf(0));
  ASSERT_TRUE(scene.Drain(link, 1));
  for (uint64_t number = 1; number < 40; ++number) {
    scene.Append(link, number, LengthOf(number));
  }
  PollOnce(0);
  fixture_->Pump();
  ends_[0].fabric->Close(link.near);
  for (uint64_t number = 0; number < 4 * kSlots; ++number) {
    scene.Append(good, number, LengthOf(number));
    ASSERT_TRUE(scene.Drain(good, number + 1));
  }
  scene.ExpectTexts(good, 4 * kSlots);
  scene.ExpectTexts(link, scene.Landed(link));
}

TEST_P(FabricConformance, StreamRevokeLeavesAllSlotsOfThePeer) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  const Link link = scene.AddSender(0);
  scene.Append(link, 0, LengthOf(0));
  ASSERT_EQ(Do(0, link.near, scene.Flush()), Outcome::kOk);
  for (uint64_t number = 1; number < 6; ++number) {
    scene.Append(link, number, LengthOf(number));
  }
  PollOnce(0);
  fixture_->Pump();
  ASSERT_EQ(scene.owner().Revoke(link.far), Revocation::kFenced);
  scene.Take();
  const size_t landed = scene.Landed(link);
  EXPECT_GE(landed, 1u);
  scene.ExpectNothingMoreLands(link);
  scene.Take();
  scene.ExpectTexts(link, landed);
}

TEST_P(FabricConformance, StreamClosingRevokesTheSenders) {
  StreamScene scene(this);
  if (!scene.Open()) return;
  const Link link = scene.AddSender(0);
  scene.Fill(link);
  scene.Append(link, kSlots, 8);
  ASSERT_EQ(scene.owner().CloseStream(scene.stream()), Revocation::kFenced);
  EXPECT_EQ(scene.Take(), 0u);
  scene.ExpectNothingMoreLands(link);
}

}  // namespace
}  // namespace whale::fabric
