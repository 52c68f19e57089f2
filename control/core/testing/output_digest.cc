#include "control/core/testing/output_digest.h"

#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>

#include "common/hash.h"

namespace whale::control {
namespace {

// A status costs more than an event, and most events change nothing in it.
constexpr uint64_t kEventsPerStatus = 16;

}  // namespace

OutputDigest* OutputDigest::OfProcess() {
  static OutputDigest digest;
  const auto print = [] {
    std::printf("digest %016" PRIx64 " of %" PRIu64 " events, %" PRIu64
                " writes\n",
                digest.hash_, digest.events_, digest.writes_);
  };
  static const bool is_wanted =
      std::getenv("WHALE_DIGEST") != nullptr && std::atexit(print) == 0;
  return is_wanted ? &digest : nullptr;
}

void OutputDigest::AddEvent(const CoordinatorCore& core, const Effects& effects,
                            int64_t now_ns) {
  ++events_;
  for (const SendDirective& send : effects.directives) {
    AddHash(send.server.value());
    AddBytes(send.directive.SerializeAsString());
  }
  for (const TicketIssued& ticket : effects.tickets) {
    AddBytes(ticket.reply.SerializeAsString());
  }
  for (const std::string& warning : effects.warnings) AddBytes(warning);
  if (effects.store) {
    ++writes_;
    AddBytes(effects.store->state.SerializeAsString());
  }
  if (std::exchange(map_version_, core.map().version()) !=
      core.map().version()) {
    AddBytes(core.map().SerializeAsString());
  }
  if (effects.store || events_ % kEventsPerStatus == 0) {
    AddStatus(core.Status(now_ns));
  }
}

void OutputDigest::AddStatus(proto::ClusterStatus status) {
  status.clear_reports();  // the real clock times their stages
  AddBytes(status.SerializeAsString());
}

void OutputDigest::AddBytes(std::string_view bytes) { AddHash(HashKey(bytes)); }

}  // namespace whale::control
