#include "conclave/node/password_thread.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include "conclave/base/os/condition_variable.h"
#include "conclave/base/os/resources.h"
#include "conclave/node/passwords.h"

namespace conclave::server {

// The state that the worker threads share. It lives until the last of them has ended.
struct PasswordThread::Shared {
  Shared(Options given, Done tell) : options(std::move(given)), done(std::move(tell)) {}

  bool is_too_costly(const Job& job) const {
    return bcrypt_cost_of(job.hash) > std::max(kCostMax, options.bcrypt_cost);
  }

  void carry_out(const Job& job) {
    std::optional<std::string> text;
    if (job.hash.empty()) text = hash_password(job.password, options.bcrypt_cost);
    const bool fits =
        !job.hash.empty() && !is_too_costly(job) && checker.fits(job.password, job.hash);
    const std::lock_guard guard(mutex);
    if (!done) return;  // the process may be exiting, so no library is called any more
    if (fits) text = options.signed_tokens ? options.signed_tokens->sign(job.caller) : draw_token();
    done(job.number, std::move(text));
  }

  const Options options;
  PasswordChecker checker;
  std::mutex mutex;
  Done done;  // protected by mutex; empty after the end
};

// One thread, and the jobs that wait for it.
class PasswordThread::Worker {
 public:
  static std::shared_ptr<Worker> start(std::shared_ptr<Shared> shared) {
    auto self = std::make_shared<Worker>();
    self->thread_ = std::thread([self, shared = std::move(shared)] { self->run(*shared); });
    return self;
  }

  void add(Job job) {
    const std::lock_guard guard(mutex_);
    std::deque<Job>& jobs = waiting_[job.caller.user];
    // Drop expired jobs, so that they do not pile up behind one slow hash.
    const Instant now = BootClock::now();
    while (!jobs.empty() && jobs.front().deadline <= now) jobs.pop_front();
    jobs.push_back(std::move(job));
    changed_.notify_all();
  }

  void stop(std::chrono::steady_clock::time_point deadline) {
    std::unique_lock lock(mutex_);
    stopping_ = true;
    changed_.notify_all();
    const bool is_idle = changed_.wait_until(lock, deadline, [this] { return !is_busy_; });
    lock.unlock();
    is_idle ? thread_.join() : thread_.detach();
  }

 private:
  void run(Shared& shared) {
    std::string last_user;
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [this] { return stopping_ || !waiting_.empty(); });
      if (stopping_) return;
      auto next = waiting_.upper_bound(last_user);
      if (next == waiting_.end()) next = waiting_.begin();
      last_user = next->first;
      const Job job = std::move(next->second.front());
      next->second.pop_front();
      if (next->second.empty()) waiting_.erase(next);
      is_busy_ = true;
      lock.unlock();
      if (BootClock::now() < job.deadline) shared.carry_out(job);
      lock.lock();
      is_busy_ = false;
      changed_.notify_all();
    }
  }

  // Protected by mutex_.
  std::mutex mutex_;
  ConditionVariable changed_;
  std::map<std::string, std::deque<Job>> waiting_;  // by user; "" for new passwords
  bool is_busy_ = false;
  bool stopping_ = false;

  std::thread thread_;
};

PasswordThread::PasswordThread(Options options, Done done)
    : shared_(std::make_shared<Shared>(std::move(options), std::move(done))) {
  workers_.emplace(0, Worker::start(shared_));
}

PasswordThread::~PasswordThread() {
  {
    const std::lock_guard guard(shared_->mutex);
    shared_->done = nullptr;
  }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(500);
  for (const auto& [cost, worker] : workers_) worker->stop(deadline);
}

void PasswordThread::run_soon(Job job) {
  int cost = job.hash.empty() ? shared_->options.bcrypt_cost : bcrypt_cost_of(job.hash);
  if (shared_->is_too_costly(job) || shared_->checker.knows(job.password, job.hash)) cost = 0;
  const auto start = [&] { workers_.emplace(cost, Worker::start(shared_)); };
  // If no thread can be started, use worker 0, which always exists.
  if (!workers_.contains(cost) && !try_to_start(start)) cost = 0;
  workers_.at(cost)->add(std::move(job));
}

}  // namespace conclave::server
