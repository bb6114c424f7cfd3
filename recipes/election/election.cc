#include "conclave/election/election.h"

#include <chrono>
#include <memory>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/stop.h"
#include "conclave/election/campaign.h"
#include "conclave/election/leader_state.h"
#include "conclave/session/session_core.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/write_order.h"

namespace conclave {

Leadership::Leadership(std::shared_ptr<session::Claim> turn)
    : Holding(turn),
      proclamations_(std::make_shared<session::WriteOrder>(revision())),
      turn_(turn) {}

Result<void> Leadership::publish(std::string state) const {
  CONCLAVE_CHECK(!turn_.expired(), "publish() of a handle that was moved from");
  return election::publish(turn_.lock(), std::move(state));
}

void Leadership::async_publish(std::string state, AsyncOptions options, Handler<void> done) const {
  CONCLAVE_CHECK(!turn_.expired(), "publish() of a handle that was moved from");
  election::async_publish(turn_.lock(), std::move(state), std::move(options), std::move(done));
}

Result<void> Leadership::proclaim(std::string value) {
  GuardedTxn txn = this->txn();
  // A break or a pause may have moved the key to another lease, where it has to stay.
  txn.then(Put{.key = key(), .value = std::move(value), .ignore_lease = true});
  const Result<TxnResult> done =
      txn.read(proclamations_->commit(store(), txn.build(), key(), std::chrono::seconds(5)));
  if (!done) return done.error();
  return {};
}

Result<void> Leadership::resign(Timeout timeout) {
  if (!campaign_) return give_back(timeout);
  const Result<bool> handed_over = campaign_->end(timeout.length());
  const Result<void> given_back = give_back(handed_over ? timeout : Timeout());
  if (!handed_over) return handed_over.error();
  return *handed_over ? Result<void>{} : given_back;
}

std::stop_token Leadership::asked_to_resign() const {
  return campaign_ ? campaign_->asked() : std::stop_token{};
}

Result<void> Leadership::hand_over(const std::string& successor) {
  if (!campaign_) {
    return Error{Errc::invalid_argument, "only a term from Election::stand() can be handed over"};
  }
  if (Result<void> asked = campaign_->ask_for(key(), successor); !asked) return asked;
  return resign();
}

Election::Election(Session& session, std::string name)
    : session_(session.source()), name_(std::move(name)) {}

Result<Leadership> Election::campaign(std::string value, const AcquireOptions& options) {
  auto turn = session::wait_for_turn(session_, turn_config(std::move(value)), options);
  if (!turn) return turn.error();
  return Leadership(*std::move(turn));
}

void Election::async_campaign(std::string value, AsyncOptions options, Handler<Leadership> done) {
  session::async_wait_for_turn(
      session_, turn_config(std::move(value)), std::move(options),
      session::with_handle(std::move(done), [](auto turn) { return Leadership(std::move(turn)); }));
}

Result<Leadership> Election::try_campaign(std::string value) {
  auto turn = session::try_turn(session_, turn_config(std::move(value)));
  if (!turn) return turn.error();
  return Leadership(*std::move(turn));
}

session::TurnConfig Election::turn_config(std::string value) const {
  session::TurnConfig config;
  config.name = name_;
  config.kind = session::TurnKind::election;
  config.value = std::move(value);
  return config;
}

Result<void> Election::run(std::string value,
                           const std::function<void(Leadership&, std::stop_token)>& while_leading,
                           std::stop_token stop) {
  Result<Leadership> term = campaign(std::move(value), stop);
  if (!term) return term.error();
  const EitherStop over(stop, term->lost());
  while_leading(*term, over.token());
  return term->resign();
}

Result<std::optional<Leader>> Election::leader(Store& store, const std::string& name) {
  // It reads the whole queue, since keys below a deeper "/" may come first and are no candidates.
  const Result<QueueState> queue = list(store, name);
  if (!queue) return queue.error();
  if (queue->contenders.empty()) return std::optional<Leader>{};
  const Contender& head = queue->contenders.front();
  return std::optional<Leader>({head.key, head.value, head.fence, head.lease, head.mod_revision});
}

Result<QueueState> Election::list(Store& store, const std::string& name) {
  return session::read_queue_state(store, name);
}

Result<void> Election::break_leader(Store& store, const std::string& name, Fence leader,
                                    const BreakOptions& options) {
  return session::break_holder(store, name, leader, options);
}

}  // namespace conclave
