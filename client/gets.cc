// Hands gets to the bundler, and turns its requests into operations.
#include <algorithm>
#include <utility>

#include "client/core_impl.h"
#include "common/hash.h"
#include "proto/get_bundle.h"

namespace whale::client {

class Core::Impl::GetSender {
 public:
  explicit GetSender(Impl* core) : core_(core) {}

  void operator()(const GetRequest& request, Done&& done) {
    PendingOperation* const pending = core_->NewOperation();
    pending->done = std::move(done);
    pending->timeout_ns = request.options.timeout_ns;
    ++core_->in_flight_;
    StartDeadline(request, pending);
    const Operation get{.key = request.keys,
                        .read_level = request.options.read_level,
                        .any_replica = request.options.any_replica,
                        .replica = request.options.replica};
    if (!core_->IsPlain(get)) {
      absl::Status limits = core_->CheckLimits(get);
      if (!limits.ok()) return core_->Finish(pending, std::move(limits));
    }
    core_->FillIn(get, pending);
    if (request.count > 1) {
      FillInBundle(request, pending);
    } else {
      FillInSingle(request, pending);
    }
    // Only a first attempt goes to a backup.
    if (pending->shard == nullptr || !core_->reads_at_home_ ||
        request.is_repeated || !core_->SendsHome(pending)) {
      core_->Place(pending);
    }
  }

 private:
  // A repeated get has an old deadline. In a call with very many keys, its
  // place is far from the end of the list, but near that of the last repeated
  // one.
  void StartDeadline(const GetRequest& request, PendingOperation* pending) {
    PendingOperation* before =
        request.is_repeated ? std::exchange(last_repeated_, pending) : nullptr;
    if (before == nullptr || !before->ListNode<ByDeadline>::linked() ||
        before->deadline_ns > request.deadline_ns) {
      core_->StartDeadline(pending, request.deadline_ns);
    } else {
      DeadlineList& list = core_->deadlines_;
      while (list.Next(before) != nullptr &&
             list.Next(before)->deadline_ns < request.deadline_ns) {
        before = list.Next(before);
      }
      pending->deadline_ns = request.deadline_ns;
      list.InsertAfter(before, pending);
    }
    pending->caller = request.name;
  }

  void FillInBundle(const GetRequest& request, PendingOperation* pending) {
    WHALE_DCHECK(request.shard < core_->shards_.size());
    pending->flags |= wire::kBundled;
    pending->room_bytes = 0;
    pending->shard = core_->shards_[request.shard].get();
    core_->habits_.OnFurtherGets(request.count - 1);
  }

  void FillInSingle(const GetRequest& request, PendingOperation* pending) {
    const size_t bytes = request.value_bytes;
    if (sizeof(wire::Reply) + bytes > fabric::kMaxMessageBytes) {
      pending->room_bytes = bytes;
      // It must not wait for space that it may not need, or can never get.
      pending->room_is_guess =
          core_->MayBeLongPut(bytes) || bytes > core_->buffer_.capacity_bytes();
    }
    if (request.max_value_bytes != 0) {
      pending->max_value_bytes = request.max_value_bytes;
      pending->room_bytes =
          std::min<uint64_t>(pending->room_bytes, request.max_value_bytes);
    }
    if (request.was_pending) core_->habits_.OnLateReply();
    if (!core_->has_map_) return;
    const ShardId shard =
        core_->placement_.ShardOf(pending->key, pending->key_hash);
    pending->shard = core_->shards_[shard.value()].get();
  }

  Impl* core_;
  PendingOperation* last_repeated_ = nullptr;  // may be in other use by now
};

GetBundler::Send Core::Impl::MakeGetSender() { return GetSender(this); }

void Core::Impl::Get(std::string_view key, const GetOptions& options,
                     ReadSink* sink, uint32_t index, uint32_t max_value_bytes) {
  const uint32_t shard = has_map_ && !bundler_.IsPaused(now_ns_)
                             ? placement_.ShardOf(key, HashKey(key)).value()
                             : GetBundler::kAlone;
  bundler_.Add(key, shard, options, DeadlineAfter(options.timeout_ns),
               {sink, caller_.name, index, max_value_bytes});
}

[[gnu::flatten]] void Core::Get(std::string_view key, const GetOptions& options,
                                ReadSink* sink, uint32_t index,
                                uint32_t max_value_bytes) {
  impl_->Get(key, options, sink, index, max_value_bytes);
}

}  // namespace whale::client
