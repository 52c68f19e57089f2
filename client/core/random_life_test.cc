// Random calls, replies, maps, tickets and pauses. Each call must end once.
//
// With WHALE_DIGEST it prints a hash of all that the core has done: bytes sent,
// results with their messages, and wake-up times. sim/compare_builds.py
// compares that of two builds. The simulator's trace has none of these texts.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <deque>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/base/batch_request.h"
#include "client/base/key_list.h"
#include "client/core/core.h"
#include "client/testing/core_fixture.h"
#include "client/testing/scan_pages.h"
#include "common/hash.h"
#include "common/prng.h"
#include "proto/get_bundle.h"
#include "proto/request_traits.h"
#include "proto/shard_counts.h"

namespace whale::client::random_life_test {
namespace {

constexpr char kUuid[] = "sixteen bytes id";
constexpr uint32_t kServers = 3;

template <typename T>
std::string BytesOf(const T& value) {
  return std::string(reinterpret_cast<const char*>(&value), sizeof(value));
}

// It is the fabric, the coordinator and the program of one core.
class Life final : public FakeFabric, public MapSource, public ReadSink {
 public:
  explicit Life(uint64_t seed) : prng_(seed) {
    is_costly = OneIn(2);
    provider = is_costly ? "tcp" : "fake";
    round_trip_ns = Pick({0, 50'000});
    map_.set_cluster_uuid(kUuid);
    map_.set_cluster_version(OneIn(8) ? kReleaseVersions.oldest
                                      : kReleaseVersions.newest);
    for (uint32_t id = 1; id <= kServers; ++id) {
      map_.add_servers()->set_server_id(id);
      Restart(id);
    }
    for (uint32_t i = 0; i < counts_.named; ++i) AddShard();
    core_ =
        std::make_unique<Core>(CoreOptions{.max_in_flight = Pick({2U, 256U}),
                                           .buffer_bytes = 256 << 10,
                                           .inline_value_max_bytes = 1024,
                                           .seed = seed,
                                           .own_ips = {"10.0.0.2"}},
                               this, &clock_, this);
  }

  uint64_t Run() {
    for (int turn = 0; turn < 600; ++turn) {
      for (int calls = Pick({0, 0, 1, 4}); calls > 0; --calls) Call();
      if (OneIn(calm_)) Disturb();
      Step(OneIn(4 * calm_) ? Pick({120 * kMs, 3 * kSecond, 25 * kSecond})
                            : Pick({kMs / 20, 2 * kMs}));
      Coordinate();
      Serve();
    }
    for (int i = 0; i < 100 && core_->in_flight() > 0; ++i) Step(10 * kSecond);
    EXPECT_EQ(ends_, std::vector<int>(ends_.size(), 1));
    for (int i = 0; i < 8; ++i) Call();  // these end with the core
    Step(kMs);
    core_ = nullptr;
    EXPECT_LE(std::ranges::max(ends_), 1);
    return digest_;
  }

 private:
  bool OneIn(uint64_t count) { return prng_.Below(count) == 0; }
  template <typename T>
  T Pick(std::initializer_list<T> values) {
    return values.begin()[prng_.Below(values.size())];
  }
  template <typename... Parts>
  void Note(const Parts&... parts) {
    ((digest_ = digest_ * 31 + HashKey(absl::StrCat(parts))), ...);
  }

  void Step(int64_t after_ns) {
    clock_.Advance(after_ns);
    Note(core_->NextDeadlineNs());
    Note(core_->Step());
    Note(core_->NextDeadlineNs(), core_->in_flight(), core_->AwaitsOthers(),
         core_->SourceOf(1), core_->gets_at_backups(), core_->is_rolled_back(),
         core_->is_cluster_replaced());
  }

  // --- The program ---
  uint32_t Begin() {
    ends_.push_back(0);
    return ends_.size() - 1;
  }
  void OnNoValue(uint32_t index, const absl::Status& status) override {
    ++ends_[index];
    Note(index, status.ToString());
    if (OneIn(10)) Call();
  }
  void OnValue(uint32_t index, const ValueView& found) override {
    Note(HashKey(found.value), found.version, found.lifetime_ms);
    OnNoValue(index, absl::OkStatus());
  }
  Core::Done Callback() {
    return [this, index = Begin()](OperationResult&& result) {
      Note(result.value, result.version, result.copies, result.lifetime_ms,
           result.expires_ms, result.watermark, result.typed);
      OnNoValue(index, result.status);
    };
  }
  std::string_view Value() {
    return {memory_.data(),
            OneIn(4) ? Pick<size_t>({2000, 60'000, 60'000, 300'000}) : 9};
  }

  void Call() {
    const std::string key = OneIn(100) ? "" : absl::StrCat(prng_.Below(12));
    Operation operation{.key = key,
                        .timeout_ns = Pick({5 * kMs, 300 * kMs, 8 * kSecond})};
    if (OneIn(4)) {
      operation.read_level = static_cast<ReadLevel>(prng_.Below(3));
      operation.any_replica = OneIn(2);
      operation.replica = Pick({0, 0, 0, 2, 9});
    }
    core_->OnBehalfOf(
        {&callers_[prng_.Below(callers_.size())], Pick({0, 1000})}, [&] {
          if (OneIn(gets_per_other_)) return CallOther(operation);
          if (OneIn(2)) return core_->Submit(operation, Callback());
          for (int gets = Pick({1, 3}); gets > 0; --gets) {
            core_->Get(key, {.timeout_ns = operation.timeout_ns}, this, Begin(),
                       Pick({0, 10'000}));
          }
        });
  }

  void CallOther(Operation operation) {
    const int64_t timeout_ns = operation.timeout_ns;
    const uint32_t shard = prng_.Below(4);
    operation.type = OperationType::kPut;
    operation.value = Value();
    switch (prng_.Below(12)) {
      case 0:
        return core_->Sleep(timeout_ns, Callback());
      case 1:
        return core_->ReadLog(shard, 8, operation.value.size(), timeout_ns,
                              Callback(), Pick({0, 2000}), "filter");
      case 2:
        return core_->Scan(
            {.start = "a", .end = Pick({"", "", "a"}), .limit = 5}, timeout_ns,
            [this, index = Begin()](absl::StatusOr<ScanResult>&& result) {
              if (result.ok()) Note(result->entries.size(), result->next);
              OnNoValue(index, result.status());
            });
      case 3: {
        BatchRequest batch;
        if (OneIn(3)) batch.IfVersion("1", 8);
        if (!OneIn(4)) batch.Write(operation);
        return core_->SubmitBatch(batch, OneIn(2), timeout_ns, Callback());
      }
      case 4:
        Note(core_->Unregister(memory_.data()).ToString());
        Note(core_
                 ->Register({reinterpret_cast<std::byte*>(memory_.data()),
                             memory_.size()})
                 .ToString());
        return core_->SubmitPieces(
            operation,
            std::array{operation.value, Pick<std::string_view>({"", "copied"})},
            Callback());
      default:
        break;
    }
    operation.type = static_cast<OperationType>(prng_.Below(10));
    const std::string cursor =
        OneIn(9) ? "?" : CursorTo({.shard = static_cast<uint16_t>(shard)});
    if (operation.type == OperationType::kList) operation.value = cursor;
    for (bool* flag : {&operation.if_absent, &operation.if_present,
                       &operation.returns_old, &operation.keep_lifetime,
                       &operation.full_durability, &operation.typed}) {
      *flag = OneIn(12);
    }
    if (OneIn(12)) operation.if_value = "old";
    if (OneIn(6))
      operation.expires_ms = operation.lifetime_ms = Pick({-1, 500, 500});
    core_->Submit(operation, Callback());
  }

  // --- The coordinator ---
  void RequestMap(uint64_t known_version) override {
    Note("map", known_version);
    owes_map_ = true;
  }
  void RequestTicket(const proto::GetTicketRequest& request) override {
    Note("ticket", request.SerializeAsString());
    owes_ticket_ = true;
  }
  void Coordinate() {
    if ((owes_map_ || owes_ticket_) && OneIn(calm_)) {
      core_->OnMapError(Pick({absl::UnavailableError("down"),
                              absl::UnauthenticatedError("no token")}));
    }
    if (OneIn(4) && std::exchange(owes_map_, false)) {
      proto::ClusterMap map = map_;
      if (OneIn(calm_)) map.mutable_servers()->RemoveLast();
      if (OneIn(calm_)) map.set_cluster_uuid(Pick({"", "another cluster!"}));
      if (OneIn(calm_)) map.mutable_shards()->RemoveLast();
      core_->OnMap(map);
    }
    if (OneIn(4) && std::exchange(owes_ticket_, false)) {
      holder_ += OneIn(6);
      key_ += OneIn(2);
      proto::TicketReply reply;
      tickets::PutPass(
          tickets::MakePass(
              KeyOf(key_),
              OneIn(12) ? wire::Role::kReader : wire::Role::kWriter, holder_),
          &reply);
      reply.set_session_lease_us(OneIn(calm_) ? 0 : 6'000'000);
      reply.set_renew_after_us(Pick({400'000, 10'000'000}));
      core_->OnTicket(reply);
    }
  }
  void Restart(uint32_t id) {
    Disconnect(id);
    proto::ServerEntry* entry = map_.mutable_servers(id - 1);
    entry->set_incarnation(entry->incarnation() + 1);
    entry->set_fabric_address(AddressOf(id));
    entry->set_fabric_ip(absl::StrCat("10.0.0.", id));
    FakeServer& added =
        AddServer(id, entry->incarnation(), Pick({3, 64}), kUuid);
    added.hello.version = map_.cluster_version();
    added.hello.features = OneIn(4) ? prng_.Below(128) : 127;
  }
  void AddShard() {
    proto::ShardEntry* shard = map_.add_shards();
    shard->set_shard(map_.shards_size() - 1);
    ChangeChain(shard);
  }
  void ChangeChain(proto::ShardEntry* shard) {
    shard->set_epoch(shard->epoch() + 1);
    shard->set_active(!OneIn(8));
    shard->clear_members();
    const uint64_t first = prng_.Below(kServers);
    for (uint32_t i = 0; i < kServers; ++i) {
      shard->add_members(1 + (first + i) % kServers);
    }
  }
  void AdvanceSplit() {
    if (counts_.kept < counts_.routed) {
      proto::Handover* handover = map_.add_handovers();
      handover->set_child(counts_.kept++);
      handover->set_child_lsn(lsn_);
    } else {
      counts_.routed = ++counts_.named;
      AddShard();
    }
    SetShardCounts(counts_, &map_);
  }
  void Disturb() {
    const uint32_t id = 1 + prng_.Below(kServers);
    map_.set_version(map_.version() + 1);
    switch (prng_.Below(12)) {
      case 0:
        return Disconnect(id);
      case 1:
        return Restart(id);
      case 2:
        return AdvanceSplit();
      case 3:
        return core_->Cancel(&callers_[id - 1]);
      case 4:
        return core_->RefreshMap();
      case 5:
        stalled_ = Pick({0U, id});
        return;
      case 6:
        server(id).accepts = !OneIn(5);
        server(id).proves = !OneIn(8);
        server(id).forbids = OneIn(5);
        server(id).is_backlogged = OneIn(5);
        return;
      case 7:
        send_queue_messages = Pick<size_t>({2, SIZE_MAX});
        revocation = Pick(
            {fabric::Revocation::kFenced, fabric::Revocation::kMoveMemory});
        return;
      case 8:
        if (OneIn(3)) core_->EndAtRollback(snapshot_);
        if (OneIn(2)) snapshot_ = core_->footprint();
        return;
      case 9:
        if (snapshot_.map.servers_size() != kServers || !OneIn(3)) return;
        snapshot_.map.mutable_servers()->CopyFrom(map_.servers());
        map_ = snapshot_.map;
        counts_ = CountsOf(map_);
        for (uint32_t each = 1; each <= kServers; ++each) Restart(each);
        return;
      default:
        ChangeChain(map_.mutable_shards(prng_.Below(map_.shards_size())));
    }
  }

  // --- The servers ---
  absl::StatusOr<fabric::RegionId> Register(
      const fabric::Memory& memory, const fabric::Access& access) override {
    Note("register", memory.length_bytes, access.remote_write);
    return FakeFabric::Register(memory,
                                {.remote_read = true, .remote_write = true});
  }
  fabric::ConnectionId Connect(const std::string& address,
                               std::span<const std::byte> hello) override {
    Note(address,
         HashKey({reinterpret_cast<const char*>(hello.data()), hello.size()}));
    return FakeFabric::Connect(address, hello);
  }
  // The core may close a connection whose end it has not polled yet.
  void Close(fabric::ConnectionId connection) override {
    Note("close", connection.value);
    FakeFabric::Revoke(connection);
  }
  fabric::Revocation Revoke(fabric::ConnectionId connection) override {
    Note("revoke", connection.value);
    return FakeFabric::Revoke(connection);
  }
  bool HasRoomForLongMessage(fabric::ConnectionId connection) const override {
    return connection.value % 2 == 0;
  }
  void FlushMessages() override {
    Note("flush");
    FakeFabric::FlushMessages();
    for (SentRequest& request : TakeRequests()) {
      Note(request.connection.value, BytesOf(request.header), request.key,
           request.value);
      if (request.grant) Note(BytesOf(*request.grant));
      unanswered_.push_back(std::move(request));
    }
  }
  void Serve() {
    std::erase_if(unanswered_, [this](const SentRequest& request) {
      if (request.server == stalled_ || OneIn(3)) return false;
      Answer(request);
      return !OneIn(10 * calm_);  // a second reply follows
    });
  }
  void Answer(const SentRequest& request) {
    using wire::Result;
    wire::Reply reply{.epoch = request.header.epoch - OneIn(10 * calm_),
                      .version = lsn_ += 8,
                      .lsn = lsn_,
                      .copies = 2,
                      .lifetime_ms = Pick({0U, 70U})};
    std::string body;
    if (OneIn(calm_)) {
      reply.result =
          OneIn(2)
              ? static_cast<Result>(1 + prng_.Below(17))
              : Pick({Result::kMoved, Result::kUnknownSession,
                      Result::kResourceExhausted, Result::kBufferTooSmall});
      reply.detail = Pick<uint64_t>({prng_.Below(17), 2, 3, 300});
      if (reply.result == Result::kBufferTooSmall) {
        reply.value_bytes = Pick({20'000, 60'000, 300'000});
      }
    } else if (request.header.type == wire::RequestType::kGet &&
               request.grant && OneIn(2)) {
      reply.value_bytes = 100;  // in the client's buffer
    } else {
      body = BodyFor(request);
      reply.value_bytes = body.size();
    }
    Reply(request, reply, body);
  }
  std::string BodyFor(const SentRequest& request) {
    const wire::Request& header = request.header;
    if (wire::IsBundle(header.type, header.flags)) {
      std::string body;
      for (std::string_view keys = request.key;
           !wire::TakeBundledKey(&keys).empty();) {
        const auto kind = static_cast<wire::BundleEntry::Kind>(
            Pick({0, 1, 2, 2, 2, 2, 2, 2}));
        body += BytesOf(wire::BundleEntry{
            .version = lsn_,
            .value_bytes =
                kind == wire::BundleEntry::kAskAlone ? Pick({0U, 20'000U}) : 0,
            .kind = kind});
      }
      return body;
    }
    if (header.type != wire::RequestType::kList) return "7";
    if ((header.flags & wire::kOrdered) == 0) return BytesOf(wire::ListPage{});
    if (header.shard >= counts_.routed) return "";
    return ScanPageOf(RangeOf(header.shard, counts_.first, counts_.routed),
                      {{.key = absl::StrCat("k", header.shard),
                        .value_bytes = Pick({0U, 20'000U})}},
                      wire::kScanEnded);
  }

  Prng prng_;
  const uint64_t calm_ = Pick({6, 20, 200});  // events for each fault
  const uint64_t gets_per_other_ = Pick({1, 2, 30});
  uint64_t digest_ = 0;
  VirtualClock clock_;
  std::string memory_ = std::string(300'000, 'v');
  std::array<char, kServers> callers_ = {};
  std::vector<int> ends_;  // by call
  proto::ClusterMap map_;
  ShardCounts counts_ = ShardCounts::Unsplit(2);
  Footprint snapshot_;
  bool owes_map_ = false;
  bool owes_ticket_ = false;
  uint64_t holder_ = 77;
  uint32_t key_ = 1;
  uint32_t stalled_ = 0;
  uint64_t lsn_ = 8;
  std::deque<SentRequest> unanswered_;
  std::unique_ptr<Core> core_;
};

TEST(RandomLife, EachCallEndsOnce) {
  const bool prints = std::getenv("WHALE_DIGEST") != nullptr;
  uint64_t digest = 0;
  for (uint64_t seed = 1; seed <= (prints ? 1000 : 30); ++seed) {
    SCOPED_TRACE(seed);
    digest = digest * 31 + Life(seed).Run();
  }
  if (prints) std::cout << "digest " << digest << "\n";
}

}  // namespace
}  // namespace whale::client::random_life_test
