#include "client/sdk/map_pool.h"

#include <utility>

#include "client/sdk/shared_by_name.h"

namespace whale::client {

std::shared_ptr<MapPool> MapPool::Of(const std::string& name) {
  return SharedByName<MapPool>(name,
                               [] { return std::make_shared<MapPool>(); });
}

bool MapPool::Join(const void* client, uint64_t known_version, Done done) {
  const std::lock_guard lock(mutex_);
  const auto [request, is_new] = waiting_.try_emplace(known_version);
  request->second[client] = std::move(done);
  return is_new;
}

void MapPool::Finish(uint64_t known_version, const Reply& reply) {
  // The others just ask again.
  const Reply closed = absl::UnavailableError("it has not answered");
  const std::lock_guard lock(mutex_);
  for (const auto& [client, done] : waiting_[known_version]) {
    done(absl::IsCancelled(reply.status()) ? closed : reply);
  }
  waiting_.erase(known_version);
}

void MapPool::Leave(const void* client) {
  const std::lock_guard lock(mutex_);
  for (auto& [version, clients] : waiting_) clients.erase(client);
}

}  // namespace whale::client
