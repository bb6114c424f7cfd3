#include "conclave/election/state_removal.h"

#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/machine/driver.h"
#include "conclave/session/fields.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/store/expected_refusal.h"
#include "conclave/store/reads.h"

namespace conclave::election {
namespace {

// Deletes the state that a leader has published. It first polls until the leader's key is gone,
// because from then on the leader cannot rewrite the state. It deletes the state only if the state
// is unchanged since the last poll, so that a late request cannot delete the next leader's state.
class StateRemoval {
 public:
  struct Finished {};
  using Action = std::variant<machine::SendTxn, Finished>;

  StateRemoval(std::string key, std::string state_key, LeaseId lease)
      : key_(std::move(key)), state_key_(std::move(state_key)), lease_(lease) {}

  void on_timer(Instant now) { send(now, {.success = {Get{.key = key_}, Get{.key = state_key_}}}); }

  void on_txn(Instant now, std::uint64_t /*request*/, const Result<TxnResult>& response) {
    if (!response) return on_error(now, response.error());
    if (!response->succeeded) return try_later(now);
    is_deleting_ ? finish() : on_read(now, *response);
  }

  Instant timer() const { return retry_at_; }
  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }

 private:
  void on_read(Instant now, const TxnResult& response) {
    const KeyValue& own = key_at(response, 0);
    const KeyValue& state = key_at(response, 1);
    // If the leader's key is still on our lease, or is being broken, wait for its deletion.
    // Otherwise the election has been paused and the term continues, so keep the state.
    if (own.version != 0)
      return own.lease == lease_ || session::is_broken_leader(own) ? try_later(now) : finish();
    if (session::Fields::of(state.value).text("key") != key_) return finish();
    send(now, {.compares = {modified_at(state_key_, state.mod_revision),
                            value_is(state_key_, state.value)},
               .success = {Delete{state_key_}}});
  }

  void on_error(Instant now, const Error& error) {
    const bool is_retryable = machine::is_transient(error.code) || machine::is_store_full(error) ||
                              error.reason == ErrorReason::login_refused;
    if (is_retryable) return try_later(now);
    // Hide this error: a user without the permission probably never published a state to delete.
    if (error.reason == ErrorReason::missing_right) expect_refusal();
    finish();
  }

  void send(Instant now, Txn txn) {
    retry_at_ = Instant::max();
    is_deleting_ = !is_read_only(txn);
    actions_.emplace_back(machine::SendTxn{0, std::move(txn), now + machine::kRequestTimeout});
  }
  void try_later(Instant now) { retry_at_ = now + backoff_.next(); }
  void finish() { actions_.emplace_back(Finished{}); }

  std::string key_;
  std::string state_key_;
  LeaseId lease_;
  bool is_deleting_ = false;
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
  std::vector<Action> actions_;
};

// Runs a StateRemoval after a leader's term has ended. The session owns this object.
class StateRemover final : public machine::Driver<StateRemover>, public session::SessionMember {
 public:
  static void follow(const std::shared_ptr<session::Claim>& turn, const std::string& state_key) {
    session::SessionCore& session = turn->session();
    if (session.is_lost()) return;
    const std::string name = state_key + "/" + turn->key();
    std::shared_ptr<SessionMember>& companion = session.companions()[name];
    if (const auto former = std::static_pointer_cast<StateRemover>(companion)) {
      if (former->turn_.lock() == turn) return;
      former->stop();  // replace the old remover, because the term has resumed after a pause
    }
    const auto remover = std::make_shared<StateRemover>(turn, state_key, name);
    companion = remover;
    // Register a wait that never succeeds. When the term ends, its `fail` starts the removal.
    turn->add_wait({.attempt = [] { return false; },
                    .fail = machine::if_alive(
                        *remover, [self = remover.get()](const Error&) { self->start(); })});
  }

  StateRemover(const std::shared_ptr<session::Claim>& turn, std::string state_key, std::string name)
      : Driver(turn->store()),
        session_(turn->session()),
        turn_(turn),
        name_(std::move(name)),
        removal_(turn->key(), std::move(state_key), session_.lease()) {}

  // The store deletes the state when the session's lease expires, so we need not delete it.
  void on_session_lost(const Error& /*reason*/) override { stop(); }

 private:
  friend Driver;

  void start() {
    if (stopped() || executor().shutdown_token().stop_requested()) return;
    removal_.on_timer(executor().now());
    run();
  }
  StateRemoval& machine() { return removal_; }
  void report(StateRemoval::Finished) {
    stop();
    session_.companions().erase(name_);
  }

  session::SessionCore& session_;
  std::weak_ptr<session::Claim> turn_;
  std::string name_;
  StateRemoval removal_;
};

}  // namespace

void remove_state_after(std::shared_ptr<session::Claim> turn, std::string state_key) {
  Executor& executor = turn->executor();
  if (!executor.runs_here()) return;
  executor.post(
      [turn = std::move(turn), key = std::move(state_key)] { StateRemover::follow(turn, key); });
}

}  // namespace conclave::election
