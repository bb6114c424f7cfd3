#include "conclave/failover/candidate/candidate_core.h"

#include <utility>

#include "conclave/base/check.h"
#include "conclave/election/leader_state.h"
#include "conclave/election/state_removal.h"
#include "conclave/failover/leftovers.h"
#include "conclave/session/turn/turn_machine.h"

namespace conclave::election {
namespace {

// How long a candidate waits for its key's deletion. The session keeps trying after that.
constexpr Duration kLeavingTimeout = std::chrono::seconds(1);

CandidateConfig with_link(CandidateConfig config, const FailsafeLink* link, Duration margin) {
  CONCLAVE_CHECK(config.opens_sessions(), "a candidate without a session has to open its own");
  if (link != nullptr) config.failsafe = FailsafeConfig{link->address(), link->seed(), margin};
  return config;
}

CandidateConfig on_given_session(CandidateConfig config) {
  config.lifetime = Lifetime::given_session;
  return config;
}

}  // namespace

CandidateCore::CandidateCore(Store& store, CandidateConfig config, session::SessionConfig sessions,
                             std::uint64_t seed, std::unique_ptr<FailsafeLink> link)
    : Driver(store),
      name_to_expire_(config.is_remembered && !config.rank_changes && !config.has_follow_hook()
                          ? config.name
                          : ""),
      machine_(with_link(std::move(config), link.get(), sessions.margin)),
      sessions_(sessions),
      random_(seed),
      link_(std::move(link)) {
  // CandidateMachine revokes a lost lease itself, but only after the service has been demoted.
  sessions_->leave_lost_lease = true;
  // In failsafe mode, renew often, so that followers notice an outage well before leases expire.
  if (link_ &&
      (sessions.renew_interval == Duration() || sessions.renew_interval > sessions.ttl / 10)) {
    sessions_->renew_interval = sessions.ttl / 10;
  }
}

CandidateCore::CandidateCore(std::shared_ptr<session::SessionCore> session, CandidateConfig config)
    : Driver(session->store()),
      machine_(on_given_session(std::move(config))),
      random_(0),
      session_(std::move(session)) {}

// The callback is posted as a new task to avoid reentrancy: sessions and claims may call it
// synchronously, while the state machine's earlier actions are still being carried out.
template <class Then>
auto CandidateCore::later(const std::uint64_t& serial, Then then) {
  return [weak = weak_from_this(), &executor = executor(), current = &serial, expected = serial,
          then](const auto&... arguments) {
    executor.post([weak, current, expected, then, arguments...] {
      const std::shared_ptr<CandidateCore> self = weak.lock();
      if (!self || self->stopped() || *current != expected) return;
      std::invoke(then, *self, arguments...);
      self->run();
    });
  };
}

void CandidateCore::post(std::function<void(CandidateCore&)> call) {
  executor().post([self = shared_from_this(), call = std::move(call)] { call(*self); });
}

void CandidateCore::start(CandidateListener listener) {
  listener_ = std::move(listener);
  keep_alive();
  if (link_) {
    link_->start(executor(), machine::if_alive(*this, [this](const std::string& bytes) {
                   if (!stopped()) input(&CandidateMachine::on_datagram, bytes);
                 }));
  }
  input(&CandidateMachine::on_timer);
}

void CandidateCore::resign() {
  quit();
  on_report(Report::demoted);
}

session::Moment CandidateCore::present() const {
  const bool valid = session_ && session_->valid();
  return {executor().now(), valid ? session_->renewed_until() : Instant{},
          executor().wall_clock_ms()};
}

void CandidateCore::report(OpenSession) {
  ++session_serial_;
  const auto opened = later(session_serial_, &CandidateCore::on_opened);
  if (!sessions_) return opened(Result<void>{});
  session_ = std::make_shared<session::SessionCore>(store(), *sessions_, random_.next());
  session_->open(opened);
}

void CandidateCore::report(const CloseSession& close) {
  if (session_) session_->close(close.reason, [session = session_](const Result<void>&) {});
}

void CandidateCore::on_opened(const Result<void>& opened) {
  if (!opened) {
    session_.reset();
    return machine_.on_opened(present(), opened.error());
  }
  const auto id = static_cast<std::uint32_t>(session_->draw_nonce());
  if (session_->lost().stop_requested()) {
    on_session_lost({Errc::session_lost, "the session is lost"});
  } else {
    session_->enlist(shared_from_this());
  }
  machine_.on_opened(present(), CandidateMachine::Link{session_->lease(), id});
}

void CandidateCore::on_session_lost(const Error& reason) {
  later(session_serial_, &CandidateCore::drop_session)(reason);
}

void CandidateCore::drop_session(const Error& reason) {
  ++turn_serial_;
  on_turn_lost_.reset();
  turn_.reset();
  session_.reset();
  machine_.on_session_lost(present(), reason);
}

void CandidateCore::report(Enter enter) {
  ++turn_serial_;
  waits_ = true;
  leaving_ = false;
  on_turn_lost_.reset();
  const std::string needed_key = enter.turn.enters_with;
  turn_ = std::make_shared<session::Claim>(session_,
                                           [turn = std::move(enter.turn)](LeaseId, std::uint64_t) {
                                             return std::make_unique<session::TurnMachine>(turn);
                                           });
  turn_->start(later(turn_serial_, &CandidateCore::on_turn),
               later(turn_serial_, [](CandidateCore& self) {
                 self.machine_.on_waiting();
                 self.listener_.waiting(self.turn_->key());
               }));
  // When a paused term resumes, this claim must also clean up the state that the term published.
  if (needed_key == turn_->key()) remove_state_after(turn_, state_key_of(needed_key));
}

void CandidateCore::on_turn(const Result<void>& granted) {
  waits_ = false;
  if (leaving_) return granted ? report(Leave{}) : machine_.on_left(present(), {});
  if (!granted) return machine_.on_turn(present(), granted.error());
  on_turn_lost_ = std::make_unique<std::stop_callback<std::function<void()>>>(
      turn_->lost(), later(turn_serial_, [](CandidateCore& self) {
        if (self.leaving_) return;
        if (self.turn_->needs_release()) return self.machine_.on_turn_broken(self.present());
        self.machine_.on_turn_lost(self.present());
      }));
  machine_.on_turn(present(), turn_->fence());
}

void CandidateCore::report(Leave) {
  leaving_ = true;
  if (waits_) return turn_->cancel();
  turn_->release(executor().now() + kLeavingTimeout,
                 later(turn_serial_, [](CandidateCore& self, const Result<void>& left) {
                   self.machine_.on_left(self.present(), left);
                 }));
}

void CandidateCore::report(ExtendDeadline deadline) {
  if (session_) session_->vouch(deadline.until);
  listener_.deadline_extended(deadline.until);
}

void CandidateCore::report(const Finished& finished) {
  stop();
  link_.reset();
  on_turn_lost_.reset();
  const std::shared_ptr<session::Claim> turn = std::move(turn_);
  const auto tell = [told = std::exchange(listener_, {}).finished, finished] { told(finished); };
  const std::shared_ptr<session::SessionCore> session = std::move(session_);
  if (!session) return tell();
  session->dismiss(shared_from_this());
  if (sessions_) {
    return session->close({Errc::session_lost, "the candidate has ended"},
                          [session, tell, name = name_to_expire_](const Result<void>& closed) {
                            if (!closed || name.empty()) return tell();
                            expire_leftovers(session->store(), name, tell);
                          });
  }
  if (!finished.entry_key.empty()) session->remove_key({.key = finished.entry_key}, nullptr);
  // Our `ready` key may still exist, and the caller's session lives on, so delete the key later.
  if (!finished.entry_key.empty() && turn && turn->fence().revision != 0) {
    remove_state_after(turn, Keys(turn->key().substr(0, turn->key().rfind('/'))).ready);
  }
  tell();
}

}  // namespace conclave::election
