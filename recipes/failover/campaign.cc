#include "conclave/election/campaign.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/base/os/host_identity.h"
#include "conclave/base/os/stop.h"
#include "conclave/election/election.h"
#include "conclave/failover/candidate/candidate_core.h"
#include "conclave/failover/commands/go_alone.h"
#include "conclave/failover/commands/hand_over.h"
#include "conclave/failover/commands/pause.h"
#include "conclave/machine/inbox.h"
#include "conclave/machine/operation.h"
#include "conclave/machine/own_thread.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/session_source.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/session/turn/queue_place.h"
#include "conclave/store/patience.h"

namespace conclave {
namespace election {
namespace {

constexpr Duration kOwnRequestTimeout = std::chrono::seconds(5);

// Runs an operator's command until it ends.
template <class Machine, class Config, class Options>
Result<typename Machine::Value> run_action(
    Store& store, Config config, const Options& options,
    const std::function<void(const typename Machine::Fact&)>& on_event = [](const auto&) {}) {
  config.force = options.force;
  config.deadline = options.deadline.value_or(Instant::max());
  return machine::run_operation(store, std::make_shared<Machine>(std::move(config)), options.stop,
                                options.deadline, on_event, /*keeps_deadline=*/true);
}

Result<HandOver> run_hand_over(Store& store, HandOverConfig config,
                               const HandOverOptions& options) {
  config.drained_host = options.drained_host;
  config.key_namespace = store.key_namespace();
  return run_action<HandOverMachine>(store, std::move(config), options, [&](const auto& event) {
    if (options.on_warning) options.on_warning(std::get<HandOverWarning>(event).text);
  });
}

}  // namespace

// Implements Election::stand(): campaigns on the caller's session, and leads for one term at most.
class SingleTermCampaign final : public Campaign {
 public:
  SingleTermCampaign(const std::shared_ptr<session::SessionCore>& session, CandidateConfig config)
      : name_(config.name),
        deadline_(config.first_campaign.deadline),
        session_(session),
        core_(std::make_shared<CandidateCore>(session, std::move(config))) {}
  ~SingleTermCampaign() override {
    const DestructorWait wait(core_->executor(), std::chrono::seconds(1));
    static_cast<void>(end(wait.timeout()));
  }

  Result<std::shared_ptr<session::Claim>> win(const AcquireOptions& options);
  Result<bool> end(Duration timeout) override;
  Result<void> ask_for(const std::string& own_key, const std::string& successor) override;
  std::stop_token asked() const override { return asked_.get_token(); }

 private:
  using Turn = std::shared_ptr<session::Claim>;
  // Tells the waiting thread that we lead, have a new queue key, or have stopped campaigning.
  using News = std::variant<Turn, std::string, Finished>;

  void start();
  std::optional<News> next(Instant deadline, const std::stop_token& stop = {}) {
    std::optional<News> news = inbox_->pop(core_->executor(), stop, deadline);
    if (news && std::holds_alternative<Finished>(*news)) finished_ = std::get<Finished>(*news);
    return news;
  }

  std::string name_;
  Instant deadline_;
  std::shared_ptr<session::SessionCore> session_;
  std::shared_ptr<CandidateCore> core_;
  std::shared_ptr<machine::Inbox<News>> inbox_ = std::make_shared<machine::Inbox<News>>();
  std::stop_source asked_;
  std::optional<Finished> finished_;
  bool ended_ = false;
};

void SingleTermCampaign::start() {
  CandidateListener listener;
  listener.order = [inbox = inbox_, asked = asked_, core = core_.get()](const Order& order,
                                                                        const Turn& turn) mutable {
    if (order.kind == Order::Kind::lead) {
      core->post([](CandidateCore& self) { self.on_report(Report::promoted); });
      turn->allow_last_commit(
          machine::if_alive(*core, [core] { core->post(&CandidateCore::resign); }));
      inbox->push(turn);
    } else if (order.kind == Order::Kind::stop && order.reason == StopReason::hand_over) {
      asked.request_stop();
    }
  };
  listener.waiting = [inbox = inbox_](const std::string& key) { inbox->push(key); };
  listener.finished = [inbox = inbox_](const Finished& finished) { inbox->push(finished); };
  core_->post([listener = std::move(listener)](CandidateCore& core) { core.start(listener); });
}

Result<std::shared_ptr<session::Claim>> SingleTermCampaign::win(const AcquireOptions& options) {
  using std::chrono::duration_cast;
  Executor& executor = core_->executor();
  const Instant started = executor.now();
  start();
  const std::stop_callback on_stop(options.stop, [this] { core_->post(&CandidateCore::quit); });
  session::QueuePlace place;
  Instant read_at{};
  Instant tell_at = Instant::max();
  Patience patience(executor, kOwnRequestTimeout);
  std::string key;
  for (;;) {
    const bool is_cancelled = options.stop.stop_requested();
    const std::optional<Duration> length = patience.next_wait(
        is_cancelled ? Instant::min() : std::min(deadline_, session_->valid_until()));
    const std::optional<News> news =
        next(std::min(tell_at, executor.now() + length.value_or(Duration())),
             is_cancelled ? std::stop_token() : options.stop);
    if (news && std::holds_alternative<Turn>(*news)) return std::get<Turn>(*news);
    if (finished_) {
      const Error cancelled{Errc::cancelled, "the wait was cancelled"};
      const Instant ended = std::clamp(deadline_, started, executor.now());
      return session::error_of_wait(finished_->error.value_or(cancelled), ended - started);
    }
    if (!length) {
      static_cast<void>(end(Duration()));
      return session::error_of_unanswered_wait(*session_, is_cancelled);
    }
    if (!options.on_wait || (!news && executor.now() < tell_at)) continue;
    if (news) key = std::get<std::string>(*news);
    const Instant now = executor.now();
    if (news || now >= read_at + session::status_lifetime(place.keys)) {
      const session::ScopedCallLimit limit(deadline_, options.stop);
      auto read = session::read_place(core_->store(), name_, key, place.status.position);
      place = read ? *std::move(read) : session::QueuePlace{};
      read_at = now;
    }
    WaitStatus status = place.status;
    status.waited = duration_cast<std::chrono::milliseconds>(now - started);
    if (status.position > 1) options.on_wait(status);
    tell_at = executor.now() + session::status_pause(options.status_interval);
  }
}

Result<bool> SingleTermCampaign::end(Duration timeout) {
  Executor& executor = core_->executor();
  if (std::exchange(ended_, true) || !executor.runs_here()) return false;
  core_->post(&CandidateCore::resign);
  if (machine::is_own_thread(executor)) return machine::background_error("the resignation");
  for (const Instant deadline = executor.now() + timeout; !finished_;) {
    if (next(deadline)) continue;
    return Error{Errc::unknown_outcome, "no answer to the release; the key goes with the session"};
  }
  if (finished_->error) return *finished_->error;
  return finished_->last_term == StopReason::hand_over;
}

Result<void> SingleTermCampaign::ask_for(const std::string& own_key, const std::string& successor) {
  Executor& executor = core_->executor();
  const Instant deadline = executor.now() + kOwnRequestTimeout;
  const Result<HandOver> asked =
      run_hand_over(core_->store(), {.name = name_, .successor = successor, .own_key = own_key},
                    {.deadline = deadline});
  if (!asked) return asked.error();
  if (asked->leader.value == successor) {
    return Error{Errc::invalid_argument, "the successor has the leader's own value"};
  }
  if (!sleep_for(deadline - executor.now(), asked_.get_token())) return {};
  return Error{Errc::timed_out, "the hand-over has not begun in time"};
}

}  // namespace election

Result<Leadership> Election::stand(std::string value, const StandOptions& options) {
  Executor& executor = session_->executor();
  if (!executor.runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor)) return own_thread_error();
  if (const Result<void> good = roots::check_unreserved(name_); !good) return good.error();
  const AcquireOptions& wait = options.wait;
  if (wait.stop.stop_requested()) {
    return Error{Errc::cancelled, "the wait for " + name_ + " was cancelled"};
  }
  const Instant try_by =
      options.only_if_free ? executor.now() + election::kOwnRequestTimeout : Instant::max();
  // The candidate subtracts from its deadline, which would overflow for the earliest Instant.
  const Instant deadline = std::max(wait.deadline.value_or(try_by), Instant{});
  using enum election::OnRefusal;
  election::CandidateConfig config{
      .name = name_,
      .value = std::move(value),
      .process = HolderInfo::of_this_process({}),
      .rank = options.priority,
      .preempts = options.preempt,
      .on_refusal = options.priority != 0 || options.preempt ? end : omit_entry,
      .first_campaign = {options.only_if_free, deadline,
                         /*ends_after_restore=*/session_->is_lasting()},
      .fingerprint = own_fingerprint()};
  std::shared_ptr<election::SingleTermCampaign> campaign;
  const session::SessionWait limits{wait.stop, deadline,
                                    session::in_pause_for(options.only_if_free)};
  auto turn = session_->acquire(limits, [&](const std::shared_ptr<session::SessionCore>& core) {
    campaign = std::make_shared<election::SingleTermCampaign>(core, config);
    return campaign->win(wait);
  });
  if (!turn) return turn.error();
  Leadership term(*std::move(turn));
  term.campaign_ = std::move(campaign);
  return term;
}

Result<HandOver> Election::hand_over(Store& store, const std::string& name,
                                     const std::string& successor, const std::stop_token& stop,
                                     std::optional<Instant> deadline) {
  return hand_over({.stop = stop, .deadline = deadline}, store, name, successor);
}

Result<HandOver> Election::hand_over(const HandOverOptions& options, Store& store,
                                     const std::string& name, const std::string& successor) {
  return election::run_hand_over(store, {.name = name, .successor = successor}, options);
}

Result<HandOver> Election::step_down(Store& store, const std::string& name,
                                     const HandOverOptions& options) {
  return election::run_hand_over(store, {.name = name, .steps_down = true}, options);
}

Result<PauseChange> Election::pause(Store& store, const std::string& name,
                                    const PauseOptions& options) {
  return election::run_action<election::PauseMachine>(store, election::PauseConfig{name}, options);
}

Result<PauseChange> Election::resume(Store& store, const std::string& name,
                                     const PauseOptions& options) {
  const election::PauseConfig config{.name = name, .resumes = true};
  return election::run_action<election::PauseMachine>(store, config, options);
}

Result<GoneAlone> Election::go_alone(Store& store, const std::string& name,
                                     const GoAloneOptions& options) {
  return election::run_action<election::GoAloneMachine>(store, election::GoAloneConfig{name},
                                                        options);
}

}  // namespace conclave
