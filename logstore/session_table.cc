#include "logstore/session_table.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "common/check.h"

namespace whale::logstore {
namespace {

constexpr uint64_t kFirstSize = 4;

}  // namespace

SessionTable::SessionTable(uint64_t window) : window_(window) {
  WHALE_CHECK(std::has_single_bit(window));
}

const SessionTable::Session* SessionTable::FindOther(SessionId session) const {
  const auto it = sessions_.find(session.value());
  if (it == sessions_.end()) return nullptr;
  last_id_ = session;
  last_ = &it->second;
  return last_;
}

void SessionTable::Open(SessionId session, Lsn lsn, int64_t now_ns) {
  const auto [it, is_new] = sessions_.try_emplace(session.value());
  if (is_new) {
    it->second.opened = lsn;
    CountOpened(session.value());
  }
  it->second.active_ns = std::max(it->second.active_ns, now_ns);
}

void SessionTable::End(SessionId session, Lsn lsn) {
  Session* found = Find(session);
  if (found == nullptr || found->ended()) return;
  found->ended_at = lsn;
  oldest_end_ = ended_ == 0 ? lsn : std::min(oldest_end_, lsn);
  ++ended_;
  CountClosed(session.value());
}

void SessionTable::CountClosed(uint64_t session) {
  const auto it = open_by_client_.find(wire::ClientOf(session));
  if (--it->second == 0) open_by_client_.erase(it);
}

uint32_t SessionTable::OpenOfClient(SessionId session) const {
  const auto it = open_by_client_.find(wire::ClientOf(session.value()));
  return it == open_by_client_.end() ? 0 : it->second;
}

bool SessionTable::IsOpen(SessionId session) const {
  const Session* found = Find(session);
  return found != nullptr && !found->ended();
}

Lsn SessionTable::OpenedAt(SessionId session) const {
  const Session* found = Find(session);
  WHALE_CHECK(found != nullptr);
  return found->opened;
}

// Makes `request` the newest: room for it, and what falls out of the window
// forgotten.
void SessionTable::Advance(Session& session, uint64_t request) const {
  const uint64_t size = session.outcomes.size();
  uint64_t wanted = std::max(size, kFirstSize);
  while (wanted < window_ && wanted <= request) wanted *= 2;
  wanted = std::min(wanted, window_);
  if (wanted != size) {
    // Below the window nothing has been forgotten yet: all requests so far
    // are smaller than `size`.
    session.outcomes.resize(wanted, 0);
    session.stamps.resize(wanted, 0);
  }
  const uint64_t skipped = std::min(request - session.newest, wanted);
  for (uint64_t i = 0; i < skipped; ++i) {
    session.outcomes[(request - i) & (wanted - 1)] = 0;
  }
  session.newest = request;
}

void SessionTable::ForgetBelow(SessionId session, uint32_t oldest) {
  Session* found = Find(session);
  WHALE_CHECK(found != nullptr);
  if (oldest > found->newest + 1) Advance(*found, oldest - 1);
  found->oldest = std::max<uint64_t>(found->oldest, oldest);
}

void SessionTable::Undo(Lsn from) {
  last_ = nullptr;
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    Session& session = it->second;
    if (session.ended_at >= from && session.ended()) {
      session.ended_at = Lsn();
      --ended_;
      CountOpened(it->first);
    }
    if (session.opened >= from) {
      CountClosed(it->first);
      it = sessions_.erase(it);
      continue;
    }
    for (uint64_t& lsn : session.outcomes) {
      if (lsn >= from.value()) lsn = 0;
    }
    ++it;
  }
}

bool SessionTable::Release(Lsn committed) {
  if (ended_ == 0 || oldest_end_ >= committed) return false;
  last_ = nullptr;
  oldest_end_ = kMaxLsn;
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    if (it->second.ended() && it->second.ended_at < committed) {
      it = sessions_.erase(it);
      --ended_;
    } else {
      if (it->second.ended()) {
        oldest_end_ = std::min(oldest_end_, it->second.ended_at);
      }
      ++it;
    }
  }
  return true;
}

void SessionTable::TouchAll(int64_t now_ns) {
  for (auto& [id, session] : sessions_) {
    session.active_ns = std::max(session.active_ns, now_ns);
  }
}

size_t SessionTable::memory_bytes() const {
  size_t bytes = sessions_.bucket_count() * sizeof(void*);
  for (const auto& [id, session] : sessions_) {
    bytes += sizeof(session) + 3 * sizeof(void*) +
             session.outcomes.capacity() * sizeof(uint64_t) +
             session.stamps.capacity() * sizeof(uint32_t);
  }
  return bytes;
}

void SessionTable::Clear() {
  last_ = nullptr;
  sessions_.clear();
  open_by_client_.clear();
  ended_ = 0;
}

}  // namespace whale::logstore
