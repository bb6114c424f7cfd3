#include "conclave/election/candidate.h"

#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

#include "conclave/base/backoff.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/election/standing/candidate_core.h"
#include "conclave/machine/own_thread.h"
#include "conclave/session/requeue_delay.h"

namespace conclave {
namespace election {

// Makes the callbacks of a Candidate the service of its core (standing/role.h).
class CandidateThread : public std::enable_shared_from_this<CandidateThread> {
 public:
  CandidateThread(std::shared_ptr<CandidateCore> core, CandidateOptions options)
      : core_(std::move(core)), options_(std::move(options)) {}
  CandidateThread(const CandidateThread&) = delete;
  CandidateThread& operator=(const CandidateThread&) = delete;
  // The thread shares this object, and so has nothing left to do.
  ~CandidateThread() {
    if (thread_.joinable()) thread_.detach();
  }

  void start() {
    CandidateListener listener;
    listener.order = [self = shared_from_this()](const Order& order, const auto& turn) {
      self->take(order, turn);
    };
    listener.trouble = [self = shared_from_this()](const Error& error) {
      self->tell([&] { self->trouble_ = error; });
    };
    listener.finished = [self = shared_from_this()](const Finished& finished) {
      self->tell([&] { self->finished_ = finished; });
    };
    post([listener = std::move(listener)](CandidateCore& core) { core.start(listener); });
    on_shutdown_.emplace(core_->executor().shutdown_token(), [this] { end_without_client(); });
    thread_ = std::thread([self = shared_from_this()] { self->run(); });
  }

  Result<void> close() {
    const Executor& executor = core_->executor();
    if (!executor.runs_here() && !executor.shutdown_token().stop_requested()) {
      return forked_child_error();
    }
    post([](CandidateCore& core) { core.quit(); });
    if (machine::is_own_thread(executor) || of_this_thread() == this) {
      return machine::background_error("closing the candidate");
    }
    const std::lock_guard closing(closing_);
    if (!thread_.joinable()) return {};
    thread_.join();
    if (!finished_.value().demotion_due) return {};
    return Error{Errc::refused, "on_demote has failed, and the candidate has left"};
  }

  template <class Call>
  void post(Call call) {
    core_->executor().post([core = core_, call = std::move(call)] { call(*core); });
  }

  bool leads() const {
    const std::lock_guard lock(mutex_);
    return promoted_ && !stops_ && turn_ && turn_->valid();
  }

 private:
  template <class Change>
  void tell(Change change) {
    const std::lock_guard lock(mutex_);
    change();
    changed_.notify_all();
  }

  static const CandidateThread*& of_this_thread() {
    thread_local const CandidateThread* candidate = nullptr;
    return candidate;
  }

  // On the executor, in its last task. The core can give no further order.
  void end_without_client() {
    over_.request_stop();
    tell([this] {
      stops_ = true;
      if (!finished_) finished_.emplace();
    });
  }

  // On the executor.
  void take(const Order& order, const std::shared_ptr<session::Claim>& turn) {
    if (order.kind == Order::Kind::lead) over_ = {};
    if (order.kind == Order::Kind::stop) over_.request_stop();
    tell([&] {
      leader_.reset();
      if (order.kind == Order::Kind::follow) {
        leader_ = Leader{order.key, order.value, order.fence, order.lease, order.mod_revision};
      }
      stops_ = order.kind == Order::Kind::stop || finished_;
      if (order.kind != Order::Kind::lead) return;
      turn_ = turn;
      over_token_ = over_.get_token();
    });
  }

  void report(Report what) {
    post([what](CandidateCore& core) { core.on_report(what); });
  }

  void run() {
    of_this_thread() = this;
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [this] { return finished_ || turn_ || leader_ || trouble_; });
      if (finished_) return;
      if (turn_) {
        serve_term(lock);
        continue;
      }
      const std::optional<Error> trouble = std::exchange(trouble_, std::nullopt);
      const std::optional<Leader> leader = std::exchange(leader_, std::nullopt);
      lock.unlock();
      if (trouble && options_.on_trouble) options_.on_trouble(*trouble);
      if (leader && options_.on_follower) options_.on_follower(*leader);
      lock.lock();
    }
  }

  void serve_term(std::unique_lock<std::mutex>& lock) {
    if (!stops_) {
      Leadership term(turn_);
      const std::stop_token over = over_token_;
      lock.unlock();
      const bool promoted = !options_.on_leader || options_.on_leader(term, over).has_value();
      if (promoted || !over.stop_requested()) {
        report(promoted ? Report::promoted : Report::promotion_failed);
      }
      lock.lock();
      promoted_ = promoted;
      changed_.wait(lock, [this] { return stops_; });
      promoted_ = false;
      demote(lock);
      // The core gives the turn back.
      term.let_go();
    }
    turn_.reset();
    report(Report::demoted);
  }

  void demote(std::unique_lock<std::mutex>& lock) {
    for (Backoff pauses = machine::kRetryBackoff; options_.on_demote;) {
      lock.unlock();
      const bool demoted = options_.on_demote().has_value();
      lock.lock();
      if (demoted) return;
      report(Report::demotion_failed);
      if (changed_.wait_for(lock, pauses.next(), [this] { return finished_.has_value(); })) return;
    }
  }

  std::shared_ptr<CandidateCore> core_;
  CandidateOptions options_;
  std::stop_source over_;  // of the executor
  std::mutex closing_;
  std::thread thread_;

  mutable std::mutex mutex_;  // for all below
  std::condition_variable changed_;
  std::shared_ptr<session::Claim> turn_;  // from the order to lead until the demotion
  std::stop_token over_token_;
  bool promoted_ = false;
  bool stops_ = false;
  std::optional<Leader> leader_;
  std::optional<Error> trouble_;
  std::optional<Finished> finished_;

  std::optional<std::stop_callback<std::function<void()>>> on_shutdown_;
};

}  // namespace election

Result<Candidate> Candidate::start(Store& store, std::string name, std::string value,
                                   CandidateOptions options) {
  if (!store.executor().runs_here()) return forked_child_error();
  if (name.empty()) return Error{Errc::invalid_argument, "a name must not be empty"};
  const Result<session::SessionConfig> sessions = session::config_of(options.session);
  if (!sessions) return sessions.error();
  election::CandidateConfig config{.name = std::move(name),
                                   .value = std::move(value),
                                   .process = HolderInfo::of_this_process({}),
                                   .rank = options.priority,
                                   .preempts = options.preempt,
                                   .healthy = options.healthy,
                                   .stays = true,
                                   .follows = static_cast<bool>(options.on_follower),
                                   .needs_entry = true,
                                   .outlasts_refusals = true,
                                   .stop_margin = sessions->ttl / 5,
                                   .requeue_delay = session::requeue_delay(sessions->ttl)};
  auto thread = std::make_shared<election::CandidateThread>(
      std::make_shared<election::CandidateCore>(store, std::move(config), *sessions, random_seed()),
      std::move(options));
  thread->start();
  return Candidate(std::move(thread));
}

Candidate::Candidate(std::shared_ptr<election::CandidateThread> thread)
    : thread_(std::move(thread)) {}

Candidate::Candidate(Candidate&&) noexcept = default;

Candidate& Candidate::operator=(Candidate&& other) noexcept {
  if (this != &other) {
    static_cast<void>(close());
    thread_ = std::move(other.thread_);
  }
  return *this;
}

Candidate::~Candidate() {
  static_cast<void>(close());
}

void Candidate::set_healthy(bool healthy) {
  if (!thread_) return;
  thread_->post([healthy](election::CandidateCore& core) { core.set_healthy(healthy); });
}

void Candidate::set_priority(std::int64_t priority) {
  if (!thread_) return;
  thread_->post([priority](election::CandidateCore& core) { core.set_rank(priority); });
}

bool Candidate::leads() const {
  return thread_ && thread_->leads();
}

Result<void> Candidate::close() {
  return thread_ ? thread_->close() : Result<void>{};
}

}  // namespace conclave
