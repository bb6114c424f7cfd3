#include "conclave/runner/permit/drain_machine.h"

#include <chrono>

#include "conclave/base/bytes.h"
#include "conclave/registry/host_match.h"
#include "conclave/runner/planted_bugs.h"
#include "conclave/session/key_part.h"

namespace conclave::runner {
namespace {

constexpr std::int64_t kDrainPageKeys = 2000;
constexpr Duration kDrainPollInterval = std::chrono::milliseconds(250);
constexpr Duration kDrainWatchInterval = std::chrono::seconds(1);

std::string instance_text(const registry::EntryName& name) {
  return name.service + "/" + name.id;
}

bool is_taken_out_by_operator(const KeyValue& override_kv) {
  const Result<InstanceOverride> decided = registry::decode_override(override_kv);
  return decided && decided->status.value_or(InstanceStatus::up) != InstanceStatus::up &&
         registry::host_mark_of(override_kv).owner.empty();
}

}  // namespace

DrainMachine::DrainMachine(const std::string& rollout, const rollout::Holder& holder,
                           std::string host, Goal goal, Duration drain_time)
    : holder_key_(rollout::Keys::of(rollout::Keys(rollout).holders, holder.id)),
      receipt_key_(rollout::Keys(rollout).receipt(holder.id, holder.token)),
      token_(holder.token),
      host_(std::move(host)),
      owner_("rollout " + session::encode_part(rollout) + "/" + session::encode_part(holder.id)),
      drained_{.status = InstanceStatus::draining, .reason = "rollout " + rollout},
      goal_(goal),
      drain_time_(drain_time) {
  // The rollout's name may be too long for a reason.
  if (!drained_.check()) drained_.reason = "rollout";
}

DrainMachine DrainMachine::keeper() const {
  DrainMachine next = *this;
  next.goal_ = Goal::keep;
  next.stage_ = Stage::watch;
  next.actions_.clear();
  return next;
}

void DrainMachine::send(Instant now, Txn txn) {
  actions_.emplace_back(machine::SendTxn{0, std::move(txn), now + machine::kRequestTimeout});
}

// Sends the first request of the present stage, again if need be.
void DrainMachine::proceed(Instant now) {
  is_writing_ = false;
  if (stage_ == Stage::fence) {
    return send(now, {.compares = {exists(receipt_key_)}, .success = {Put{.key = receipt_key_}}});
  }
  if (stage_ == Stage::scan) {
    return send(now, {.success = {Get{.key = scan_from_,
                                      .range_end = prefix_end(registry::registry_prefix()),
                                      .limit = kDrainPageKeys}}});
  }
  if (stage_ == Stage::linger || instances_.empty()) return end({});
  const registry::EntryName& name = instances_.at(present_);
  const std::string prefix = registry::instance_prefix(name.service, name.id);
  send(now, {.success = {Get{.key = prefix, .range_end = prefix_end(prefix)},
                         Get{.key = receipt_key_}, Get{.key = holder_key_}}});
}

void DrainMachine::on_txn(machine::Clocks clocks, std::uint64_t /*request*/,
                          const Result<TxnResult>& answer) {
  if (stage_ == Stage::ended) return;
  if (!answer) {
    const Error& error = answer.error();
    if (!machine::is_transient(error.code) && error.code != Errc::resource_exhausted) {
      return end(error);
    }
    if (!std::exchange(in_outage_, true)) actions_.emplace_back(Fact(machine::Outage{error}));
    proceed_at_ = clocks.now + backoff_.next();
    return;
  }
  // A full store answers the read before each write.
  if (stage_ != Stage::edit || is_writing_) {
    backoff_.reset();
    if (std::exchange(in_outage_, false)) actions_.emplace_back(Fact(machine::OutageOver{}));
  }
  if (stage_ == Stage::fence) {
    stage_ = goal_ == Goal::keep ? Stage::edit : Stage::scan;
    return proceed(clocks.now);
  }
  if (stage_ == Stage::scan) return on_page(clocks.now, std::get<GetResult>(answer->results.at(0)));
  if (!is_writing_) return on_reading(clocks.now, *answer);
  answer->succeeded ? next_instance(clocks.now) : proceed(clocks.now);
}

bool DrainMachine::has_own_layer(const KeyValue& override_kv) const {
  return registry::without_host_decision(override_kv, host_, owner_) != override_kv.value;
}

void DrainMachine::on_page(Instant now, const GetResult& page) {
  for (const KeyValue& kv : page.kvs) {
    const std::optional<registry::EntryName> name = registry::parse_key(kv.key);
    if (!name) continue;
    const bool is_drained = name->kind == registry::EntryName::Kind::override_ && has_own_layer(kv);
    has_found_drain_ = has_found_drain_ || is_drained;
    if (registry::is_leader_on(*name, kv, host_)) led_services_.push_back(name->service);
    if (goal_ == Goal::drain ? registry::is_instance_on(*name, kv, host_) : is_drained) {
      instances_.push_back(*name);
    }
  }
  if (page.more && !page.kvs.empty()) {
    scan_from_ = page.kvs.back().key + '\0';
  } else {
    if (goal_ == Goal::drain && !has_found_drain_) actions_.emplace_back(Fact(FoundInService{}));
    const bool awaits = goal_ == Goal::put_back && !CONCLAVE_PLANTED(puts_back_before_up);
    stage_ = awaits ? Stage::await : Stage::edit;
  }
  proceed(now);
}

void DrainMachine::on_reading(Instant now, const TxnResult& answer) {
  const registry::EntryName& name = instances_.at(present_);
  Reading reading{.override_ = {.key = registry::override_key(name.service, name.id)}};
  for (const OpResult& result : answer.results) {
    for (const KeyValue& kv : std::get<GetResult>(result).kvs) {
      if (kv.key == registry::instance_key(name.service, name.id)) reading.instance = kv;
      if (kv.key == reading.override_.key) reading.override_ = kv;
      if (kv.key == receipt_key_) reading.receipt = kv;
      if (kv.key == holder_key_) reading.holder = rollout::Holder::decode("", kv.value, 0);
    }
  }
  // The permit's keeper either writes the permit back, or ends this operation.
  if (goal_ != Goal::undo && (!reading.holder || reading.holder->token != token_)) {
    proceed_at_ = now + kDrainPollInterval;
    return;
  }
  if (stage_ == Stage::watch) {
    // A wiped store can hand out the same revision again, but its receipt has never been rewritten.
    if (reading.receipt.mod_revision == edited_at_ && reading.receipt.version != 1) {
      proceed_at_ = now + kDrainWatchInterval;
      return;
    }
    stage_ = Stage::fence;
    return proceed(now);
  }
  stage_ == Stage::await ? await(now, reading) : edit(now, reading);
}

void DrainMachine::await(Instant now, const Reading& reading) {
  const registry::EntryName& name = instances_.at(present_);
  const Result<Instance> instance = registry::decode_instance(name, reading.instance);
  // If an instance is gone for good, an operator ends the wait by lifting its drain.
  if ((instance && instance->status == InstanceStatus::up) || !has_own_layer(reading.override_)) {
    return next_instance(now);
  }
  const std::string text = instance_text(name);
  if (reading.holder.value().overdue) {
    return end(Error{Errc::timed_out, "its instance " + text + " was not up at the deadline"});
  }
  if (std::exchange(awaited_, text) != text) actions_.emplace_back(Fact(Waiting{text}));
  present_ = 0;
  proceed_at_ = now + kDrainPollInterval;
}

void DrainMachine::edit(Instant now, const Reading& reading) {
  const KeyValue& stored = reading.override_;
  std::string value = stored.value;
  if (present_ == 0) edited_at_ = reading.receipt.mod_revision;
  if (goal_ == Goal::put_back || goal_ == Goal::undo) {
    value = registry::without_host_decision(stored, host_, owner_);
  } else if (!is_taken_out_by_operator(stored)) {
    value = registry::with_host_decision(stored, host_, drained_, owner_);
  }
  if (value == stored.value) return next_instance(now);
  Txn txn = registry::replace_override(stored, value);
  txn.compares.push_back(modified_at(receipt_key_, reading.receipt.mod_revision));
  is_writing_ = true;
  send(now, std::move(txn));
}

void DrainMachine::next_instance(Instant now) {
  if (++present_ == instances_.size()) {
    present_ = 0;
    const Stage after_edit = goal_ == Goal::keep ? Stage::watch : Stage::linger;
    stage_ = stage_ == Stage::await ? Stage::edit : after_edit;
  }
  if (stage_ != Stage::linger) return proceed(now);
  proceed_at_ = now + drain_time_;
}

void DrainMachine::on_timer(machine::Clocks clocks) {
  if (clocks.now < proceed_at_) return;
  proceed_at_ = Instant::max();
  proceed(clocks.now);
}

void DrainMachine::give_up(machine::Clocks /*clocks*/, bool cancelled) {
  if (stage_ == Stage::ended) return;
  end(cancelled ? Error{Errc::cancelled, "the wait was interrupted"}
                : Error{Errc::unavailable, "no answer from the store in time"});
}

void DrainMachine::end(Result<void> result) {
  stage_ = Stage::ended;
  proceed_at_ = Instant::max();
  actions_.emplace_back(Fact(machine::Ended<void>{std::move(result)}));
}

std::string DrainMachine::instances() const {
  std::string text;
  for (const registry::EntryName& name : instances_) {
    text += (text.empty() ? "" : ", ") + instance_text(name);
  }
  return text;
}

}  // namespace conclave::runner
