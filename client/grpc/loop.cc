#include "conclave/client/grpc/loop.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>

#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include "conclave/base/check.h"
#include "conclave/base/os/clock_step.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/client/grpc/poller.h"

namespace conclave::client {

namespace {

// The longest single wait. ConditionVariable waits on CLOCK_MONOTONIC, which stands still while the
// host is suspended, so this limit bounds how late a timer fires after a suspension.
constexpr std::chrono::seconds kWaitMax{1};

// How often to forward signals that a task has raised. A system call per task would be too slow.
constexpr std::chrono::milliseconds kSignalInterval{100};

// A calling thread runs at most this many of the loop's tasks, so that its call returns in time.
constexpr int kInlineTasksMax = 16;

// After this many tasks have queued up, the loop thread runs all tasks for a while. It is then
// seldom asleep, so an inline run would save no wake-up, but would change the signal mask twice.
constexpr std::size_t kCrowdedTasks = 8;
constexpr std::chrono::milliseconds kCrowdedTime{5};

// The loop whose task this thread runs; null while the task calls a user's code.
thread_local const LoopExecutor* loop_of_running_task = nullptr;

class RunningTask {
 public:
  explicit RunningTask(const LoopExecutor* loop)
      : outer_(std::exchange(loop_of_running_task, loop)) {}
  ~RunningTask() { loop_of_running_task = outer_; }
  RunningTask(const RunningTask&) = delete;
  RunningTask& operator=(const RunningTask&) = delete;

 private:
  const LoopExecutor* outer_;
};

// Defers a user's signal handlers and pthread_cancel(). Either could keep a caller stuck inside the
// loop's tasks, and then no session would be renewed.
class SignalBlocker {
 public:
  SignalBlocker() { ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state_); }
  ~SignalBlocker() { ::pthread_setcancelstate(cancel_state_, nullptr); }
  SignalBlocker(const SignalBlocker&) = delete;
  SignalBlocker& operator=(const SignalBlocker&) = delete;

 private:
  ScopedSignalMask blocked_;
  int cancel_state_ = 0;
};

// The stack that inline tasks may need for gRPC, a TLS handshake and decoding nested transactions.
constexpr std::uintptr_t kInlineStack_bytes = std::uintptr_t{256} << 10;

// The range of stack addresses at which this thread still has kInlineStack_bytes left.
struct StackRange {
  std::uintptr_t lowest = 0;
  std::uintptr_t end = 0;
};

StackRange usable_stack() {
  pthread_attr_t attributes;
  if (::pthread_getattr_np(::pthread_self(), &attributes) != 0) return {};
  void* bottom = nullptr;
  std::size_t size = 0;
  ::pthread_attr_getstack(&attributes, &bottom, &size);
  ::pthread_attr_destroy(&attributes);
  const auto address = reinterpret_cast<std::uintptr_t>(bottom);
  return {.lowest = address + kInlineStack_bytes, .end = address + size};
}

// Whether this thread has a lower scheduling priority than the main thread. In these Linux calls,
// the id 0 means the calling thread, and the process id means the main thread.
bool is_background_thread() {
  const pid_t main_thread = ::getpid();
  if (::sched_getscheduler(0) == SCHED_IDLE) return ::sched_getscheduler(main_thread) != SCHED_IDLE;
  return ::getpriority(PRIO_PROCESS, 0) > ::getpriority(PRIO_PROCESS, main_thread);
}

// Whether this thread may run the loop's tasks. It needs enough stack, which rules out fibers. It
// must not have had a low priority at its first call, since all clients would wait for it.
bool can_run_inline() {
  thread_local const StackRange stack = is_background_thread() ? StackRange() : usable_stack();
  const auto here = reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0));
  return here >= stack.lowest && here < stack.end;
}

std::atomic<int> loops = 0;
std::atomic<unsigned> forks = 0;  // between the first process with a loop and this one
std::atomic<bool> forked_beside_a_loop = false;

unsigned count_forks() {
  static const int registered = ::pthread_atfork(nullptr, nullptr, [] {
    ++forks;
    if (loops > 0) forked_beside_a_loop = true;
  });
  CONCLAVE_CHECK(registered == 0, "no memory for a fork handler");
  return forks;
}

}  // namespace

LoopExecutor::LoopExecutor()
    : forks_before_(count_forks()),
      thread_(thread_without_signals<std::thread>([this] { run(); })) {
  ++loops;
}

LoopExecutor::~LoopExecutor() {
  stop();
  retire();
}

void LoopExecutor::retire() {
  if (std::exchange(is_retired_, true)) return;
  if (!allows_inline_.exchange(false) && poller_) poller_->count_dependents(-1);
  poller_.reset();
  --loops;
}

void LoopExecutor::stop_after(Task last) {
  forbid_inline();
  post_to_own_thread([this, last = std::move(last)] {
    shutdown_.request_stop();
    last();
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  });
  thread_.join();
  stop();
}

void LoopExecutor::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  if (thread_.joinable()) {
    CONCLAVE_CHECK(!on_loop_thread(), "a loop cannot be ended by one of its own tasks");
    thread_.join();
  }
  std::deque<Queued> dropped;
  {
    std::unique_lock lock(mutex_);
    wake_.wait(lock, [this] { return !is_busy_; });
    dropped.swap(tasks_);
  }
  // The destructor of a task may cancel a timer.
  timers_by_id_.clear();
  timers_.clear();
}

bool LoopExecutor::any_runs_here() {
  return !forked_beside_a_loop;
}

bool LoopExecutor::is_in_forked_child() const {
  return forks != forks_before_;
}

bool LoopExecutor::runs_here() const {
  return !is_closed_ && !is_in_forked_child();
}

bool LoopExecutor::runs_on_this_thread() const {
  return on_loop_thread() || loop_of_running_task == this;
}

Poller& LoopExecutor::attach_poller() {
  // The first poller starts gRPC, whose threads inherit the signal mask.
  const ScopedSignalMask blocked;
  poller_ = Poller::of_this_process();
  allows_inline_ = true;
  return *poller_;
}

void LoopExecutor::forbid_inline() {
  if (allows_inline_.exchange(false)) poller_->count_dependents(+1);
}

void LoopExecutor::count_sleepers(int change) {
  if (poller_) poller_->count_dependents(change);
}

bool LoopExecutor::is_crowded() const {
  return now() < crowded_until_.load(std::memory_order_relaxed);
}

void LoopExecutor::post(Task task) {
  if (loop_of_running_task != this && runs_here()) forbid_inline();
  enqueue({.task = std::move(task)});
}

void LoopExecutor::post_to_own_thread(Task task) {
  enqueue({.task = std::move(task), .is_for_own_thread = true});
}

void LoopExecutor::call_user(Task code) {
  if (!on_loop_thread()) {
    return post_to_own_thread([this, code = std::move(code)] { call_user(code); });
  }
  const RunningTask none(nullptr);
  code();
  forward_raised_signals();
}

void LoopExecutor::enqueue(Queued queued) {
  if (is_in_forked_child()) {
    // A forked child can neither lock the mutex nor destroy the task: threads that exist only in
    // the parent may have been using them.
    static_cast<void>(new Task(std::move(queued.task)));
    return;
  }
  {
    const std::lock_guard lock(mutex_);
    if (stopping_) return;
    tasks_.push_back(std::move(queued));
    if (tasks_.size() == kCrowdedTasks) crowded_until_ = now() + kCrowdedTime;
    // The thread that is running tasks checks the queue before it stops, so no wake-up is needed.
    if (is_busy_) return;
  }
  wake_.notify_one();
}

void LoopExecutor::run_or_post(Task task) {
  if (!allows_inline_ || is_crowded() || !runs_here() || !can_run_inline()) {
    return enqueue({.task = std::move(task)});
  }
  const SignalBlocker blocker;
  // Poll first to notice a closed connection: a write sent on it would have an unknown outcome.
  poller_->catch_up();
  const caller_runs::DeferredWakeups deferred;
  deliver(std::move(task));
}

void LoopExecutor::deliver(Task task) {
  if (is_crowded()) return enqueue({.task = std::move(task)});
  std::unique_lock lock(mutex_);
  if (stopping_) return;
  tasks_.push_back({.task = std::move(task)});
  if (is_busy_) return;
  is_busy_ = true;
  for (int left = kInlineTasksMax; left > 0 && allows_inline_ && !stopping_; --left) {
    if (tasks_.empty() || tasks_.front().is_for_own_thread) break;
    // Stop if a timer is due, or a series of callers could keep the loop from renewing sessions.
    if (timers_.next() <= now()) break;
    run_first_task(lock);
  }
  is_busy_ = false;
  if (tasks_.empty() && !stopping_ && timers_.next() >= wakes_at_) return;
  wakes_at_ = Instant::min();
  lock.unlock();
  wake_.notify_all();
}

bool LoopExecutor::is_idle() {
  const std::lock_guard lock(mutex_);
  return !is_busy_ && tasks_.empty();
}

// Polls only while the loop is idle: a task on another thread could set `done` during the poll.
void LoopExecutor::work_until(const std::atomic<bool>& done) {
  if (!allows_inline_ || !can_run_inline() || !poller_->is_pausing()) return;
  const SignalBlocker blocker;
  poller_->poll_while([&] { return is_idle() && !done; });
}

Executor::TimerId LoopExecutor::run_at(Instant when, Task task) {
  // A user's callback may start a request, whose response would run user code on a caller's thread.
  if (loop_of_running_task != this) forbid_inline();
  const TimerId id = next_timer_++;
  timers_by_id_.emplace(id, timers_.at(when, {id, std::move(task)}));
  return id;
}

void LoopExecutor::cancel(TimerId timer) {
  if (timer == 0) return;
  const auto found = timers_by_id_.find(timer);
  if (found == timers_by_id_.end()) return;
  // The task's destructor may cancel timers, so destroy the task only after updating both tables.
  const auto cancelled = timers_.take(found->second);
  timers_by_id_.erase(found);
}

Duration LoopExecutor::age_of_running_task() const {
  const Instant began = task_began_.load(std::memory_order_relaxed);
  return began == Instant::max() ? Duration() : now() - began;
}

// Also destroys the task. An exception ends the process, on whichever thread the task runs.
void LoopExecutor::run_task(Task& task) noexcept {
  const RunningTask running(this);
  task_began_.store(now(), std::memory_order_relaxed);
  std::exchange(task, nullptr)();
  task_began_.store(Instant::max(), std::memory_order_relaxed);
}

void LoopExecutor::run_due_timer() {
  if (timers_.next() > now()) return;
  auto [id, task] = timers_.take_next();
  timers_by_id_.erase(id);
  run_task(task);
}

void LoopExecutor::run_first_task(std::unique_lock<std::mutex>& lock) {
  Task task = std::exchange(tasks_.front().task, nullptr);
  tasks_.pop_front();
  lock.unlock();
  if (task) run_task(task);
  lock.lock();
}

void LoopExecutor::run() {
  std::unique_lock lock(mutex_);
  Instant signals_due = now() + kSignalInterval;
  while (!stopping_) {
    const Instant present = now();
    if (present >= signals_due) {
      signals_due = present + kSignalInterval;
      forward_raised_signals();
      wake_grpc_timers_after_clock_step();
    }
    if (is_busy_ || (tasks_.empty() && timers_.next() > present)) {
      // A caller wakes this thread if it leaves tasks behind, or a timer before `wakes_at_`.
      wakes_at_ = std::min(present + kWaitMax, is_busy_ ? Instant::max() : timers_.next());
      wake_.wait_for(lock, wakes_at_ - present);
      continue;
    }
    is_busy_ = true;
    if (!tasks_.empty()) run_first_task(lock);
    if (!stopping_) {
      lock.unlock();
      run_due_timer();
      lock.lock();
    }
    is_busy_ = false;
  }
}

}  // namespace conclave::client
