#include "conclave/semaphore/permit_keeper.h"

#include "conclave/base/check.h"

namespace conclave::semaphore {

void PermitKeeper::send(Instant now, Request request, Txn txn) {
  CONCLAVE_CHECK(pending_ == Request::none, "requests have no ids, so only one may be under way");
  pending_ = request;
  read_at_ = Instant::max();
  // Restart the watch: a restore lowers the store's revision, so the old watch would miss events.
  if (request == Request::reinstatement) watched_.clear();
  has_reinstated_ = has_reinstated_ || request == Request::reinstatement;
  has_sent_result_ = has_sent_result_ || request == Request::result;
  actions_.emplace_back(machine::SendTxn{0, std::move(txn), now + machine::kRequestTimeout});
}

void PermitKeeper::read(Instant now) {
  stale_ = false;
  // This bypasses report(), to avoid a false "uninitialized value" warning from GCC 14.
  actions_.emplace_back(std::in_place_type<Fact>, Polling{});
  send(now, Request::read, read_request());
}

void PermitKeeper::on_txn(machine::Clocks clocks, std::uint64_t /*request*/,
                          const Result<TxnResult>& response) {
  if (ended_) return;
  const Request request = std::exchange(pending_, Request::none);
  if (!response) {
    if (request == Request::result && machine::may_have_been_applied(response.error())) {
      result_in_doubt_ = true;
    }
    const bool is_denied =
        request == Request::reinstatement && response.error().code == Errc::permission_denied;
    if (is_denied && !std::exchange(was_denied_, true)) return read(clocks.now);
    return on_error(clocks.now, response.error());
  }
  if (request == Request::read) return decide(clocks, *response);
  end_outage();
  if (!response->succeeded) return read(clocks.now);
  if (request == Request::result) {
    return end(revoked_ ? Error{Errc::not_held, why_revoked()} : Result<void>());
  }
  if (request == Request::reinstatement) report(Reinstated{});
  if (request == Request::update) on_updated(response->revision);
  read(clocks.now);
}

void PermitKeeper::decide(machine::Clocks clocks, const TxnResult& response) {
  const Result<Evidence> evidence = take_snapshot(clocks, response);
  if (!evidence) return on_error(clocks.now, evidence.error());
  revoked_ = !evidence->held && evidence->receipt;
  if (evidence->held) return on_held(clocks);
  if (conclude(clocks)) return;
  if (revoked_ || evidence->superseded) return end(Error{Errc::not_held, why_revoked()});
  reinstate(clocks);
}

void PermitKeeper::wait(Instant now, const std::string& key, std::int64_t revision) {
  end_outage();
  if (std::exchange(watched_, key) != key) {
    actions_.emplace_back(
        machine::StartWatch{{}, {.key = key, .start_revision = revision + 1, .no_put = true}});
  }
  if (stale_) return read(now);
  read_at_ = now + kPollInterval;
}

void PermitKeeper::on_watch(machine::Clocks clocks, const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (ended_ || notice.kind == Kind::created || notice.kind == Kind::progress) return;
  // The watch has ended. Forget its key, so that wait() starts a new watch after the next read.
  if (notice.kind != Kind::events) return watched_.clear();
  stale_ = true;
  if (pending_ == Request::none) read(clocks.now);
}

void PermitKeeper::on_timer(machine::Clocks clocks) {
  if (clocks.now >= read_at_) read(clocks.now);
}

// With Goal::keep, retry after every error. Giving up would hide a later revocation of the permit.
void PermitKeeper::on_error(Instant now, const Error& error) {
  const bool is_retryable =
      machine::is_transient(error.code) || error.code == Errc::resource_exhausted;
  if (!is_retryable && goal_ != Goal::keep) return end(error);
  timers_.note_outage();
  if (!outage_) report(machine::Outage{error});
  outage_ = error;
  read_at_ = now + lasting_refusal_.pause(now, error, backoff_.next());
}

void PermitKeeper::end_outage() {
  backoff_.reset();
  if (std::exchange(outage_, std::nullopt)) report(machine::OutageOver{});
}

void PermitKeeper::give_up(machine::Clocks /*clocks*/, bool cancelled) {
  if (ended_) return;
  if (cancelled) return end(Error{Errc::cancelled, "the wait was interrupted"});
  const Error cause =
      outage_.value_or(Error{Errc::unavailable, "no answer from the cluster in time"});
  end(Error{Errc::unavailable, cause.message, cause.reason});
}

void PermitKeeper::end(Result<void> result) {
  if (result) end_outage();
  if (!result && result.error().code == Errc::not_held) lost_.request_stop();
  ended_ = true;
  read_at_ = Instant::max();
  report(machine::Ended<void>{std::move(result)});
}

}  // namespace conclave::semaphore
