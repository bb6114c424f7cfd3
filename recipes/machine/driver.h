#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <variant>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/actions.h"
#include "conclave/machine/store_timer.h"
#include "conclave/machine/wait_list.h"
#include "conclave/store/executor.h"
#include "conclave/store/store.h"

namespace conclave::machine {

// A callback that does not keep `owner` alive, and calls `task` only if it still exists. So `task`
// may capture `this`.
template <class Owner, class Task>
auto if_alive(std::enable_shared_from_this<Owner>& owner, Task task) {
  return [weak = owner.weak_from_this(), task = std::move(task)](const auto&... arguments) {
    if (const auto alive = weak.lock()) task(arguments...);
  };
}

// Runs a machine on a Store: sends the requests that the machine decides on, keeps its watches and
// its timer, and gives it the answers.
//
// A machine only decides. It has no clock, no thread and no store, so a test can lead it through
// any schedule. Its functions are
//
//   take_actions()      returns what it has decided since the last call: a std::vector of a
//                       std::variant of the actions in actions.h and of facts of its own
//   timer()             the Instant at which it wants on_timer(); Instant::max(): not at all
//   on_timer(present)
//
// and, for those of the actions that it uses,
//
//   on_get(present, request, answer)      on_txn(present, request, answer)
//   on_grant(present, answer)             on_renew(present, answer)     on_revoke(present, answer)
//   on_watch(present, id, notice)         or on_watch(present, notice), if it has a single watch
//
// A machine chooses the deadline of a get, a transaction or a grant for a healthy cluster. While
// the cluster is slow, the driver extends it to Store::write_timeout(). So a machine keeps its
// user's deadline with its timer, or else has
//
//   last_deadline()     the Instant beyond which the driver extends no deadline
//
// The host is the class that derives from the driver and owns the machine. It has
//
//   machine()        returns the machine
//   report(fact)     one overload for each kind of fact, which it passes on to its user
//
// and it may override the functions under "Hooks". The host must call run() whenever it has given
// the machine an input directly.
//
//   class Watchdog final : public machine::Driver<Watchdog> {
//    public:
//     explicit Watchdog(Store& store) : Driver(store) {}
//     void start() { machine_.start(executor().now()); run(); }
//    private:
//     friend Driver;
//     WatchdogMachine& machine() { return machine_; }
//     void report(const Barked& fact);
//     WatchdogMachine machine_;
//   };
//
// Threads: the executor's tasks. Lifetime: hosts are shared; the Store must outlive them. Requests,
// watches and the timer hold the host weakly: when it is destroyed, its machine hears nothing more.
template <class Host>
class Driver : public std::enable_shared_from_this<Host> {
 public:
  Driver(const Driver&) = delete;
  Driver& operator=(const Driver&) = delete;

  Store& store() const { return store_; }
  Executor& executor() const { return store_.executor(); }

  // Attempts the wait now and after each input of the machine, until it ends or the host stops.
  void add_wait(ChangeWait wait) {
    if (!waits_) waits_ = std::make_shared<WaitList>(executor());
    if (stopped_) waits_->close();
    waits_->add(std::move(wait));
  }

  // Any thread may call this to drop its reference to `host`, which may be null. The task gets that
  // reference, because watches must be closed on the executor's thread.
  static void stop_later(std::shared_ptr<Host> host) {
    if (!host) return;
    Executor& executor = host->executor();
    const std::shared_ptr<void> memory = executor.keep_in_memory();
    executor.post([host = std::move(host)] { host->stop(); });
  }

 protected:
  explicit Driver(Store& store) : memory_(store.executor().keep_in_memory()), store_(store) {}
  ~Driver() = default;

  // Carries out what the machine has decided.
  void run() {
    // A report may drop the last reference to the host.
    const std::shared_ptr<Host> alive = this->shared_from_this();
    host().before_actions();
    // A report may also give the machine another input.
    for (auto actions = host().machine().take_actions(); !actions.empty();
         actions = host().machine().take_actions()) {
      for (auto& action : actions) {
        if (stopped_) return;
        std::visit([this](auto& one) { this->carry_out(one); }, action);
      }
    }
    if (stopped_) return;
    arm_timer();
    host().after_actions();
    if (waits_) waits_->wake();
  }

  // Keeps the host alive, even without an owner, until it calls stop() or its client is destroyed.
  void keep_alive() {
    self_ = this->shared_from_this();
    on_shutdown_.emplace(executor().shutdown_token(), if_alive(*this, [this] { self_.reset(); }));
  }

  // Cancels the watches, the timer and the waits. The driver then gives the machine no more input,
  // and ignores its actions.
  void stop() {
    stopped_ = true;
    watches_.clear();
    executor().cancel(std::exchange(timer_, 0));
    if (waits_) waits_->close();
    self_.reset();
  }
  bool stopped() const { return stopped_; }

  // Hooks.
  // The first argument of the machine's on_ functions: the time, unless the machine needs more.
  Instant present() const { return executor().now(); }
  // Before the machine gets an answer or a notice.
  void before_answer() {}
  // Before and after the actions that follow from one input.
  void before_actions() {}
  void after_actions() {}
  // Hands a transaction of the machine to the store.
  void transmit(SendTxn send, Store::Done<TxnResult> done) {
    send_txn(store_, std::move(send.txn), send.deadline, std::move(done));
  }

 private:
  Host& host() { return static_cast<Host&>(*this); }

  // Reads get the time too, since etcd lets them wait for the writes before them.
  Instant extended(Instant deadline) {
    const Duration needed = store_.write_timeout();
    if (needed == Duration::zero()) return deadline;
    Instant later = executor().now() + needed;
    if constexpr (requires { host().machine().last_deadline(); }) {
      later = std::min(later, host().machine().last_deadline());
    }
    return std::max(deadline, later);
  }

  void carry_out(SendGet& send) {
    store_.get(std::move(send.get), extended(send.deadline),
               to_machine([request = send.request](Host& host, const Result<GetResult>& answer) {
                 host.machine().on_get(host.present(), request, answer);
               }));
  }
  void carry_out(SendTxn& send) {
    send.deadline = extended(send.deadline);
    auto done = to_machine([request = send.request](Host& host, const Result<TxnResult>& answer) {
      host.machine().on_txn(host.present(), request, answer);
    });
    host().transmit(std::move(send), std::move(done));
  }
  void carry_out(SendGrant& send) {
    store_.grant(send.ttl, send.id, extended(send.deadline),
                 to_machine([](Host& host, const Result<Grant>& answer) {
                   host.machine().on_grant(host.present(), answer);
                 }));
  }
  void carry_out(SendRenew& send) {
    store_.renew(send.id, send.deadline, to_machine([](Host& host, const Result<Renewal>& answer) {
                   host.machine().on_renew(host.present(), answer);
                 }));
  }
  void carry_out(SendRevoke& send) {
    store_.revoke(send.id, send.deadline, to_machine([](Host& host, const Result<void>& answer) {
                    host.machine().on_revoke(host.present(), answer);
                  }));
  }
  void carry_out(StartWatch& start) {
    const auto id = start.id;
    watches_[id] =
        store_.watch(std::move(start.watch), to_machine([=](Host& host, const WatchNotice& notice) {
                       auto& machine = host.machine();
                       if constexpr (requires { machine.on_watch(host.present(), id, notice); }) {
                         machine.on_watch(host.present(), id, notice);
                       } else {
                         machine.on_watch(host.present(), notice);
                       }
                     }));
  }
  void carry_out(StopWatch& stop) { watches_.erase(stop.id); }
  template <class Fact>
  void carry_out(Fact& fact) {
    host().report(std::move(fact));
  }

  // Makes a store callback that passes its argument to `give` and then runs the machine's actions.
  template <class Give>
  auto to_machine(Give give) {
    return if_alive(*this, [this, give = std::move(give)](const auto& heard) {
      if (stopped_) return;
      host().before_answer();
      give(host(), heard);
      run();
    });
  }

  void arm_timer() {
    executor().cancel(std::exchange(timer_, 0));
    const Instant when = host().machine().timer();
    if (when == Instant::max()) return;
    const auto ring = [this] {
      timer_ = 0;
      host().machine().on_timer(host().present());
      run();
    };
    timer_ = executor().run_at(when, if_alive(*this, ring));
  }

  std::shared_ptr<void> memory_;  // of store_, in case a handle outlives its Client
  Store& store_;
  std::map<WatchId, std::unique_ptr<WatchHandle>> watches_;
  Executor::TimerId timer_ = 0;
  std::shared_ptr<WaitList> waits_;  // made for the first wait
  bool stopped_ = false;
  std::shared_ptr<Host> self_;
  std::optional<std::stop_callback<std::function<void()>>> on_shutdown_;
};

}  // namespace conclave::machine
