#include "fabric/verbs/probe.h"

#include <array>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/clock.h"
#include "common/status_macros.h"
#include "fabric/shared_memory.h"
#include "fabric/verbs/local_exchange.h"

namespace whale::fabric::verbs {
namespace {

constexpr int64_t kProbeStepNs = 10'000'000'000;
// Several packets with every MTU.
constexpr uint32_t kProbeBytes = 16384;

absl::StatusOr<Event> AwaitEvent(Fabric& fabric, EventKind kind,
                                 const std::string& step) {
  const int64_t until_ns = BootClock().NowNs() + kProbeStepNs;
  std::string why = "no result in time";
  while (BootClock().NowNs() < until_ns) {
    Event event;
    if (fabric.Poll(std::span(&event, 1)) == 0) {
      fabric.Wait(until_ns);
    } else if (event.kind == EventKind::kConnectFailed ||
               event.kind == EventKind::kDisconnected) {
      why = event.detail;
      break;
    } else if (event.kind == kind && event.outcome == Outcome::kOk) {
      return event;
    }
  }
  return absl::UnavailableError(
      absl::StrCat("the device opens, but cannot ", step, ": ", why));
}

// Returns the accepting end of a connection over which a message has come.
absl::StatusOr<ConnectionId> ConnectToItself(Fabric& fabric) {
  const std::string step = "connect to itself";
  const ConnectionId client = fabric.Connect(fabric.address(), {});
  WHALE_ASSIGN_OR_RETURN(const Event request,
                         AwaitEvent(fabric, EventKind::kConnectRequest, step));
  fabric.Accept(request.connection, {});
  for (int end = 0; end < 2; ++end) {
    WHALE_RETURN_IF_ERROR(
        AwaitEvent(fabric, EventKind::kConnected, step).status());
  }
  if (fabric.BeginMessage(client, 1) != nullptr) fabric.EndMessage(client, 1);
  WHALE_RETURN_IF_ERROR(
      AwaitEvent(fabric, EventKind::kReceived, "send a message").status());
  return request.connection;
}

// `memory`: a pool, a client's buffer and a server's buffer.
absl::Status MoveBytes(Fabric& fabric, std::byte* memory) {
  std::byte* const pool = memory;
  std::byte* const remote = pool + kProbeBytes;
  std::byte* const buffer = remote + kProbeBytes;
  Access shared{.remote_read = true, .remote_write = true};
  WHALE_ASSIGN_OR_RETURN(const RegionId region,
                         fabric.Register({remote, kProbeBytes}, shared));
  shared.clients = ClientUse::kSource;
  WHALE_RETURN_IF_ERROR(fabric.Register({pool, kProbeBytes}, shared).status());
  WHALE_RETURN_IF_ERROR(
      fabric.Register({buffer, kProbeBytes}, {.clients = ClientUse::kOnly})
          .status());
  WHALE_ASSIGN_OR_RETURN(const ConnectionId server, ConnectToItself(fabric));
  for (uint32_t i = 0; i < kProbeBytes; ++i) pool[i] = std::byte(i % 251 + 1);
  const Grant grant = fabric.MakeGrant(region, 0, kProbeBytes);
  const auto request = [&](Opcode opcode, void* local, uint32_t length_bytes) {
    return WorkRequest{.opcode = opcode,
                       .signaled = true,
                       .local = local,
                       .length_bytes = length_bytes,
                       .remote_key = grant.key,
                       .remote_address = grant.address};
  };
  // A cell comes from memory that is not registered, and replaces the start of
  // what the first WRITE has brought.
  std::array<std::byte, kMaxInlineBytes> cell{};
  WorkRequest inlined = request(Opcode::kWrite, cell.data(), cell.size());
  inlined.inline_data = true;
  WorkRequest waking = request(Opcode::kWriteWithImm, pool, kProbeBytes);
  waking.signaled = false;
  waking.immediate = kMaxImmediate;

  fabric.Post(server, std::span(&waking, 1));
  WHALE_ASSIGN_OR_RETURN(
      const Event woken,
      AwaitEvent(fabric, EventKind::kReceivedImm, "WRITE with an immediate"));
  if (woken.immediate != kMaxImmediate || woken.length_bytes != kProbeBytes) {
    return absl::UnavailableError(
        "the device misreports a WRITE with an immediate");
  }
  std::memset(remote, 0, kProbeBytes);
  const std::pair<const char*, WorkRequest> steps[] = {
      {"WRITE", request(Opcode::kWrite, pool, kProbeBytes)},
      {"WRITE inline data", inlined},
      {"WRITE no bytes", {.signaled = true}},
      {"flush", request(Opcode::kRemoteFlush, nullptr, kProbeBytes)},
      {"READ", request(Opcode::kRead, buffer, kProbeBytes)}};
  for (const auto& [name, step] : steps) {
    fabric.Post(server, std::span(&step, 1));
    WHALE_RETURN_IF_ERROR(
        AwaitEvent(fabric, EventKind::kCompleted, name).status());
  }
  std::memcpy(pool, cell.data(), cell.size());
  return std::memcmp(pool, buffer, kProbeBytes) == 0
             ? absl::OkStatus()
             : absl::UnavailableError(
                   "the device reads other bytes than it has written");
}

absl::StatusOr<DeviceAbilities> ProbeOnce(const VerbsOptions& options) {
  WHALE_ASSIGN_OR_RETURN(const SharedMemory memory,
                         SharedMemory::CreatePrivate(size_t{3} * kProbeBytes));
  LocalExchangeHub hub;
  WHALE_ASSIGN_OR_RETURN(const auto fabric,
                         CreateVerbsFabric(options, hub.Listen("this device")));
  WHALE_RETURN_IF_ERROR(MoveBytes(*fabric, memory.data()));
  return DeviceAbilities{.max_connections = fabric->max_connections(),
                         .on_demand_paging = fabric->CheckOnDemandPaging()};
}

}  // namespace

absl::StatusOr<DeviceAbilities> ProbeDevice(VerbsOptions options) {
  options.serves_clients = true;
  // The probe's memory need not survive anything.
  options.persist = [](const std::byte*, size_t) { return uint64_t{0}; };
  options.is_durable = [](uint64_t) { return true; };
  WHALE_RETURN_IF_ERROR(ProbeOnce(options).status());
  // Pools on disks are flushed by their owners.
  options.flush.insist = FlushMethod::kReceiverFlush;
  return ProbeOnce(options);
}

}  // namespace whale::fabric::verbs
