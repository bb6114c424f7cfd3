#include "conclave/registry/presence_machine.h"

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::registry {
namespace {

constexpr Duration kPresenceTtl = std::chrono::hours(24);
constexpr Duration kPresenceRenewal = std::chrono::minutes(20);
// A read takes this many keys more than the service had. Without a limit, thousands of instances
// that start together would each read all the others.
constexpr std::int64_t kNewKeysInRead = 128;

}  // namespace

// The lease's id follows from the name, so that a process that keeps crashing leaves only one.
PresenceMachine::PresenceMachine(const Instance& instance, std::string_view key_namespace,
                                 std::uint64_t seed)
    : name_{.service = instance.service, .id = instance.id},
      lease_(static_cast<LeaseId>(
          digest_of(std::string(key_namespace) + presence_key(name_.service, name_.id)) >> 1 | 1)),
      random_(seed) {}

void PresenceMachine::keep(Instant now, const Instance& instance, const Origin& origin,
                           Incarnation incarnation) {
  std::string value = encode_location(instance, origin);
  if (incarnation == incarnation_ && value == wanted_.instance) return;
  pause();
  wanted_.instance = std::move(value);
  incarnation_ = incarnation;
  is_removed_ = false;
  if (incarnation_ != Incarnation()) next_at_ = now;
}

void PresenceMachine::remove(Instant now) {
  if (std::exchange(is_removed_, true)) return;
  pause();
  actions_.emplace_back(machine::SendRevoke{lease_, now + machine::kRequestTimeout});
}

void PresenceMachine::pause() {
  ++request_;
  incarnation_ = {};
  has_lease_ = false;
  next_at_ = renew_at_ = Instant::max();
  actions_.emplace_back(machine::StopWatch{});
}

void PresenceMachine::on_timer(Instant now) {
  const Instant deadline = now + machine::kRequestTimeout;
  if (now >= renew_at_) {
    renew_at_ = now + kPresenceRenewal;
    actions_.emplace_back(machine::SendRenew{lease_, deadline});
  }
  if (now < next_at_) return;
  next_at_ = Instant::max();
  if (!has_lease_) return actions_.push_back(machine::SendGrant{lease_, kPresenceTtl, deadline});
  const std::string prefix = service_prefix(name_.service);
  const Get all{.key = prefix, .range_end = prefix_end(prefix), .limit = keys_ + kNewKeysInRead};
  is_reading_ = true;
  actions_.emplace_back(machine::SendTxn{
      ++request_, {.success = {Get{.key = presence_key(name_.service, name_.id)}, all}}, deadline});
}

void PresenceMachine::on_grant(Instant now, const Result<Grant>& answer) {
  if (incarnation_ == Incarnation()) return;
  if (!answer && !machine::is_lease_taken(answer.error())) return retry(now, answer.error());
  has_lease_ = true;
  next_at_ = now;
  renew_at_ = answer ? now + kPresenceRenewal : now;
}

void PresenceMachine::on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer) {
  if (request != request_) return;
  if (!answer) return retry(now, answer.error());
  if (std::exchange(is_reading_, false)) return on_read(now, *answer);
  // The instance's key has changed hands, and keep() is about to hear of it.
  if (!answer->succeeded) return retry(now, {Errc::mismatch, ""});
  backoff_.reset();
  count_later(now);
}

void PresenceMachine::on_read(Instant now, const TxnResult& read) {
  const auto& own = std::get<GetResult>(read.results.at(0)).kvs;
  const auto& all = std::get<GetResult>(read.results.at(1));
  keys_ = all.count;
  wanted_.size = all.more ? 0 : count_and_tidy(now, all.kvs);
  const Put put{presence_key(name_.service, name_.id), wanted_.encode(cluster_id_, lease_), lease_};
  if (own.empty() || own.front().value != put.value) {
    has_written_ = true;
    return actions_.push_back(machine::SendTxn{++request_,
                                               {still_registered(name_, incarnation_), {put}},
                                               now + machine::kRequestTimeout});
  }
  if (all.more) return count_later(now);
  const std::string prefix = service_prefix(name_.service);
  actions_.emplace_back(machine::StartWatch{.watch = {.key = prefix,
                                                      .range_end = prefix_end(prefix),
                                                      .start_revision = read.revision + 1}});
}

// Its requests get no second attempt: whoever counts next sends them again.
std::int64_t PresenceMachine::count_and_tidy(Instant now, const std::vector<KeyValue>& kvs) {
  std::vector<const KeyValue*> keys;
  for (const KeyValue& kv : kvs) keys.push_back(&kv);
  const Census census(keys, cluster_id_);
  const Instant deadline = now + machine::kRequestTimeout;
  for (const KeyValue* record : census.vanished) {
    if (census.is_obsolete(*record)) {
      actions_.emplace_back(machine::SendRevoke{record->lease, deadline});
    } else if (Presence presence = Presence::of(*record); presence.size == 0) {
      // It has died before its first count. Without a size, no replacement would end the loss.
      presence.size = census.former_size;
      const Put put{record->key, presence.encode(cluster_id_, record->lease), record->lease};
      actions_.emplace_back(
          machine::SendTxn{0, {{modified_at(put.key, record->mod_revision)}, {put}}, deadline});
    }
  }
  return census.size;
}

void PresenceMachine::on_watch(Instant now, const WatchNotice& notice) {
  using enum WatchNotice::Kind;
  if (notice.kind == created || notice.kind == progress) return;
  actions_.emplace_back(machine::StopWatch{});
  notice.kind == events ? count_later(now) : retry(now, {Errc::unavailable, ""});
}

// Each of n instances reads the keys of all n, so the pause grows with the square of n. Together
// they then read a few thousand keys a second at most, however large the service is.
void PresenceMachine::count_later(Instant now) {
  const auto instances = static_cast<std::uint64_t>(std::min<std::int64_t>(keys_ / 2, 100'000));
  next_at_ = now + std::chrono::milliseconds(random_.below(instances * instances + 1));
}

void PresenceMachine::retry(Instant now, const Error& error) {
  has_lease_ = false;
  if (error.code != Errc::permission_denied) {
    next_at_ = now + backoff_.next();
  } else {
    // A role that covers only this instance's own keys does without a record.
    expect_refusal();
    has_written_ = false;
    renew_at_ = Instant::max();
    actions_.emplace_back(machine::SendRevoke{lease_, now + machine::kRequestTimeout});
  }
}

}  // namespace conclave::registry
