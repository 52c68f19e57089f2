#include "volume/session.h"

#include <cstring>
#include <random>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "volume/patience.h"

namespace whale::volume {
namespace {

VolumeId RandomId() {
  const uint64_t words[] = {RandomWord(), RandomWord()};
  VolumeId id;
  std::memcpy(id.data(), words, id.size());
  return id;
}

}  // namespace

uint64_t RandomWord() {
  std::random_device device;
  return std::uniform_int_distribution<uint64_t>()(device);
}

absl::StatusOr<std::unique_ptr<Session>> Session::Connect(
    const ClientOptions& options, std::string_view name) {
  WHALE_RETURN_IF_ERROR(CheckName(name));
  WHALE_ASSIGN_OR_RETURN(auto client, Client::Connect(options));
  auto store = std::make_shared<SdkStore>(std::move(client));
  store->core().EndAtRollback();
  return std::make_unique<Session>(std::move(store), name, options.timeout);
}

Session::Session(std::shared_ptr<SdkStore> store, std::string_view name,
                 absl::Duration timeout)
    : timeout_(timeout),
      store_(std::move(store)),
      access_(store_.get(), {.name = std::string(name)}) {}

absl::Status Session::CheckCluster() {
  const ClusterInfo cluster = store_->client().cluster();
  if (cluster.evicts) {
    return absl::FailedPreconditionError(
        "volumes need a cluster that keeps all keys, and this one evicts when "
        "it is full: run `whale admin set-policy --when-full refuse`");
  }
  if (cluster.disks_may_lag) {
    return absl::FailedPreconditionError(
        "the cluster's disks may lag, so a loss of power could tear a volume: "
        "start its servers with --persist always");
  }
  return absl::OkStatus();
}

absl::StatusOr<Found> Session::LookUp() {
  std::optional<Found> result;
  volume::LookUp(&access_,
                 [&result](Found found) { result = std::move(found); });
  WHALE_RETURN_IF_ERROR(RunUntil([&result] { return result.has_value(); }));
  return std::move(result).value_or(Found());
}

absl::Status Session::TakeOver(TakeoverOptions options, uint64_t owner) {
  if (owner == 0) owner = NewOwner(RandomWord(), /*is_standby=*/false);
  options.writer = WriterOf(owner, RandomWord());
  takeover_ =
      std::make_unique<Takeover>(&access_, &folder_, std::move(options));
  return Await([this](Done done) { takeover_->Run(std::move(done)); });
}

absl::Status Session::Publish(uint64_t bytes,
                              const std::optional<VolumeId>& id) {
  const Contents contents{.born = access_.generation(),
                          .bytes = bytes,
                          .loss_mark = access_.loss_mark(),
                          .id = id.value_or(RandomId())};
  return Await([&](Done done) { folder_.Publish(contents, std::move(done)); });
}

absl::Status Session::Await(absl::FunctionRef<void(Done)> start) {
  bool is_done = false;
  start([&is_done] { is_done = true; });
  return RunUntil([&is_done] { return is_done; });
}

absl::Status Session::RunUntil(absl::FunctionRef<bool()> is_done) {
  Patience patience(timeout_, access_.completed());
  while (access_.status().ok() && !is_done()) {
    store_->Poll(Patience::kInterval);
    const absl::Status status = patience.Check(
        access_.completed(), access_.obstacle(), access_.layout().name);
    // This also ends the callbacks, whose variables are about to go.
    if (!status.ok()) access_.Fail(status);
  }
  return access_.status();
}

VolumeInfo InfoOf(std::string_view name, const Head& head) {
  VolumeInfo info{.name = std::string(name),
                  .generation = head.generation,
                  .owner = OwnerOf(head)};
  if (head.contents) {
    const VolumeId& id = head.contents->id;
    info.bytes = head.contents->bytes;
    info.id = absl::BytesToHexString({id.data(), id.size()});
  }
  return info;
}

absl::Status CheckSize(uint64_t bytes) {
  static_assert(Volume::kMaxBytes == kMaxVolumeBytes);
  if (bytes >= 1 && bytes <= kMaxVolumeBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "a volume cannot have ", bytes, " bytes; give it 1 byte to 1 TiB"));
}

}  // namespace whale::volume
