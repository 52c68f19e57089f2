#include "common/job_thread.h"

#include <utility>

#include "common/check.h"
#include "common/quiet_thread.h"

namespace whale {

JobThread::JobThread(Start start) {
  if (start == Start::kWithFirstJob) return;
  const std::lock_guard lock(mutex_);
  const bool has_thread = EnsureThread();
  WHALE_CHECK_MSG(has_thread, "cannot start a thread; raise `ulimit -u`");
}

void JobThread::Add(Job job) {
  WHALE_CHECK(job != nullptr);
  std::unique_lock lock(mutex_);
  WHALE_CHECK(!has_ended_);
  if (!EnsureThread()) {
    // No job was queued without a thread, so this one overtakes none.
    lock.unlock();
    return job(std::stop_token());
  }
  jobs_.push_back(std::move(job));
  lock.unlock();
  added_.notify_one();
}

void JobThread::RequestStop() {
  {
    const std::lock_guard lock(mutex_);
    if (!has_started_) has_ended_ = true;
  }
  thread_.request_stop();
}

void JobThread::Stop() {
  RequestStop();
  WHALE_CHECK(thread_.get_id() != std::this_thread::get_id());
  if (thread_.joinable()) thread_.join();
}

bool JobThread::EnsureThread() {
  if (!has_started_) {
    const auto run = [this](const std::stop_token& stop) { Run(stop); };
    has_started_ = StartQuietThread(run, &thread_).ok();
  }
  return has_started_;
}

void JobThread::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  // Once the stop has begun, the wait only says whether a job is left.
  while (added_.wait(lock, stop, [this] { return !jobs_.empty(); })) {
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    job(stop);
    // The destructors of what the job has captured may call Add.
    job = nullptr;
    lock.lock();
  }
  has_ended_ = true;
}

}  // namespace whale
