#include "control/core/testing/fake_server.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/version.h"
#include "control/core/state/server_list.h"
#include "proto/pool_replicas.h"
#include "tickets/ticket.h"

namespace whale::control {

FakeServer::FakeServer(uint32_t id, uint64_t incarnation) {
  base.set_oldest_version(kReleaseVersions.oldest);
  base.set_newest_version(kReleaseVersions.newest);
  base.set_server_id(id);
  base.set_incarnation(incarnation);
  base.set_pool_uuid(std::string(16, static_cast<char>('a' + id)));
  base.set_fabric("shm");
  base.set_fabric_address(absl::StrCat("fabric-", id));
  base.set_survives("process");
  base.set_segment_bytes(kTestSegmentBytes);
  base.set_ring_slots(64);
  base.mutable_witness();
}

void FakeServer::Restart(uint64_t incarnation) {
  base.set_incarnation(incarnation);
  base.set_sequence(0);
  base.clear_dead_peers();
  base.clear_reached();
  base.clear_leaving();
  base.clear_stopping();
  base.clear_rival();
  base.clear_ticket_key();
  base.mutable_witness()->Clear();
  alive = true;
  lease_until_sequence = 0;
  for (auto& [number, shard] : shards_) {
    shard.set_phase(proto::SHARD_RECOVERED);
    shard.set_ended_epoch(0);
    shard.clear_policy();
    shard.clear_has_adopted();
  }
}

proto::ServerReport FakeServer::Report() {
  base.set_sequence(base.sequence() + 1);
  base.set_data_progress(base.data_progress() + 1);
  proto::ServerReport report = base;
  for (const auto& [number, shard] : shards_) {
    *report.add_shards() = shard;
    report.mutable_shards()->rbegin()->set_shard(number);
  }
  return report;
}

void FakeServer::Append(uint32_t shard, uint64_t bytes, uint64_t committed) {
  proto::ShardReport& own = shards_[shard];
  own.set_announced(own.announced() + bytes);
  own.set_committed(std::max(own.committed(), committed));
}

bool FakeServer::Obey(const proto::Directive& directive) {
  if (!directive.refused().empty()) {
    refused = directive.refused();
    return false;
  }
  if (directive.rival() != 0) {
    base.set_rival(directive.rival());
    return true;
  }
  if (!directive.warning().empty()) {
    warning = directive.warning();
    return false;
  }
  *base.mutable_witness() = directive.witness();
  base.set_loss_mark(
      std::max(base.loss_mark(), directive.witness().loss_mark()));
  base.set_pool_replicas(NextPoolReplicas(
      base.pool_replicas(), directive,
      [this](uint32_t shard) { return shards_[shard].epoch() != 0; }));
  base.set_pool_version(std::max(base.pool_version(), directive.version()));
  const bool fresh = base.cluster_uuid().empty();
  base.set_cluster_uuid(directive.cluster_uuid());
  base.set_shard_count(directive.shard_count());
  const uint32_t key = tickets::KeyRing(directive.ticket_keys()).newest();
  bool changed = fresh || key != base.ticket_key();
  base.set_ticket_key(key);
  changed |= directive.token_generation() != base.token_generation();
  base.set_token_generation(directive.token_generation());
  if (dials) *base.mutable_reached() = directive.peers();
  for (const proto::ShardDirective& shard : directive.shards()) {
    changed |= ObeyShard(shard);
  }
  lease_until_sequence =
      std::max(lease_until_sequence, directive.lease_for_sequence());
  return changed;
}

void FakeServer::FetchTail(const proto::ShardDirective& directive,
                           proto::ShardReport* own) const {
  if (directive.tail_source() == 0 || tail_fetch == TailFetch::kHangs) return;
  if (tail_fetch == TailFetch::kSucceeds) {
    if (own->durable() == own->announced())
      own->set_durable(directive.tail_end());
    own->set_announced(directive.tail_end());
  } else if (!Contains(own->failed_tail_sources(), directive.tail_source())) {
    own->add_failed_tail_sources(directive.tail_source());
  }
}

bool FakeServer::ObeyShard(const proto::ShardDirective& directive) {
  proto::ShardReport& own = shards_[directive.shard()];
  *own.mutable_policy() = directive.policy();
  const std::string before = own.SerializeAsString();
  const uint64_t epoch = directive.epoch();
  switch (directive.step()) {
    case proto::STEP_STOP:
    case proto::STEP_SEAL: {
      if (epoch < own.ended_epoch()) break;
      const bool seal =
          directive.step() == proto::STEP_SEAL ||
          (own.ended_epoch() == epoch && own.phase() == proto::SHARD_SEALED);
      own.set_ended_epoch(epoch);
      own.set_phase(seal ? proto::SHARD_SEALED : proto::SHARD_STOPPED);
      if (seal) {
        own.set_announced(own.announced() +
                          std::exchange(delivered_[directive.shard()], 0));
      }
      if (directive.fetch_from() == 0) {
        own.clear_fetched_from();
      } else if (own.fetched_from().empty()) {
        own.add_fetched_from(directive.fetch_from());  // it had none of them
      }
      if (!seal) own.clear_failed_tail_sources();
      FetchTail(directive, &own);
      if (directive.empty_epoch() > own.epoch()) {
        own.set_epoch(directive.empty_epoch());
        own.set_announced(directive.start());
        own.set_durable(directive.start());
        own.set_limit(directive.start());
        own.clear_is_learner();
        own.clear_damaged();
      }
      break;
    }
    case proto::STEP_ADOPT:
    case proto::STEP_ACTIVATE:
      if (epoch < own.ended_epoch()) break;  // an old directive
      Adopt(directive, &own);
      if (directive.step() == proto::STEP_ACTIVATE) {
        if (own.phase() != proto::SHARD_ACTIVE) {
          own.set_applied(directive.start());
        }
        own.set_phase(proto::SHARD_ACTIVE);
      }
      break;
    case proto::STEP_LEARN:
      if (epoch < own.epoch()) break;
      own.set_ended_epoch(std::max(own.ended_epoch(), epoch));
      own.set_phase(proto::SHARD_LEARNING);
      own.set_is_learner(true);
      own.set_epoch(epoch);
      own.set_announced(directive.start());
      own.set_durable(directive.start());
      own.clear_holes();
      own.clear_damaged();
      own.clear_restored();
      *own.mutable_history() = directive.history();
      break;
    case proto::STEP_RELEASE:
      if (epoch < own.epoch()) break;
      own.set_ended_epoch(std::max(own.ended_epoch(), epoch));
      own.set_phase(directive.free() ? proto::SHARD_ABSENT
                                     : proto::SHARD_RELEASED);
      if (directive.free()) {
        own.clear_epoch();
        own.clear_announced();
        own.clear_durable();
        own.clear_history();
        own.clear_holes();
      }
      break;
    default:
      break;
  }
  return own.SerializeAsString() != before;
}

void FakeServer::Adopt(const proto::ShardDirective& directive,
                       proto::ShardReport* own) {
  const bool there = own->epoch() == directive.epoch() &&
                     (own->phase() == proto::SHARD_ADOPTED ||
                      own->phase() == proto::SHARD_ACTIVE);
  if (there) return;
  if (own->phase() == proto::SHARD_RECOVERED) {
    violations.push_back(absl::StrCat(
        "server ", id(), " is told to resume shard ", directive.shard(),
        " epoch ", directive.epoch(), " after a restart"));
  }
  own->set_phase(proto::SHARD_ADOPTED);
  own->set_has_adopted(true);
  own->clear_is_learner();
  own->set_epoch(directive.epoch());
  // The primary fetches what is missing, and delivers it again.
  own->set_announced(directive.start());
  own->set_durable(directive.start());
  own->clear_holes();
  own->clear_restored();
  *own->mutable_history() = directive.history();
}

}  // namespace whale::control
