// Two processes with the same id never fight over its key. A process writes the key only if it is
// absent, its own or an older process's, and deletes only its own. It decides by a value that it
// does not doubt, and the transaction compares that value.

#include "conclave/registry/registration_machine.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"

namespace conclave::registry {
namespace {

// Requests keep coming until the store knows that they should stop, and the member in use may have
// fallen silent. So the first attempt to say so is given up early, and the next goes to another
// member. Each write compares the key, so it does no harm if both arrive.
constexpr Duration kUrgentTimeout = std::chrono::milliseconds(600);

machine::FollowOptions both_keys_of(const Instance& instance) {
  auto options = machine::FollowOptions::of_prefix(instance_prefix(instance.service, instance.id));
  options.retries_refusals = true;
  options.probe_interval = {};
  return options;
}

// An id that ends with the address changes with the port. Reads its entries at all ports.
Get entries_at_host(const Instance& instance) {
  const std::string id = instance.id.substr(0, instance.id.rfind(':') + 1);
  const std::string prefix = service_prefix(instance.service) + session::encode_part(id);
  return {.key = prefix, .range_end = prefix_end(prefix)};
}

// Copies the rollouts' drains from one of those entries, unless any has no override. It marks the
// source, so that the drain cannot return, and so that a rollout that is ending it finds the copy.
std::optional<Txn> inherit_drains(const Instance& instance, const Origin& origin,
                                  const std::vector<KeyValue>& kvs) {
  const std::string key = override_key(instance.service, instance.id);
  std::optional<Txn> txn;
  for (const KeyValue& kv : kvs) {
    const std::string decided = kv.key.substr(0, kv.key.rfind('/')) + "/override";
    if (kv.key == key || std::ranges::count(kvs, decided, &KeyValue::key) == 0) return std::nullopt;
    KeyValue copy{.key = key};
    for (KeyValue layer = kv; !layer.value.empty(); layer.value = host_mark_of(layer).before) {
      const HostMark mark = host_mark_of(layer);
      const session::Fields notes = session::Fields::of(layer.value);
      if (notes.has("copied")) break;
      // Machines behind one router share its address.
      const std::string machine = notes.text("fingerprint");
      const bool is_here = origin.has_address ||
                           origin.fingerprint.starts_with(machine.substr(0, machine.find('/')));
      if (mark.owner.empty() || !is_here) continue;
      copy.value = with_host_decision(copy, mark.host,
                                      {.status = InstanceStatus::draining, .reason = "rollout"},
                                      mark.owner) +
                   "late=1\n" + (machine.empty() ? "" : "fingerprint=" + machine + "\n");
    }
    if (copy.value.empty()) continue;
    txn = Txn{.compares = {absent(key), modified_at(kv.key, kv.mod_revision)},
              .success = {Put{key, copy.value}, Put{kv.key, kv.value + "copied=1\n"}},
              .failure = {entries_at_host(instance)}};
  }
  return txn;
}

}  // namespace

RegistrationMachine::RegistrationMachine(Instance instance, std::uint64_t nonce, OtherForms forms,
                                         Origin origin)
    : FollowingMachine(both_keys_of(instance)),
      key_(instance_key(instance.service, instance.id)),
      wanted_(std::move(instance)),
      forms_(std::move(forms)),
      origin_(std::move(origin)) {
  me_.nonce = nonce;
  if (wanted_.id.ends_with(wanted_.address))
    inheritance_ = Txn{.success = {entries_at_host(wanted_)}};
}

void RegistrationMachine::on_lease(Instant now, LeaseId lease, std::optional<Error> problem) {
  lease_ = lease;
  problem_ = std::move(problem);
  is_full_ = problem_ && problem_->code == Errc::resource_exhausted;
  retry_at_ = Instant::max();
  // A late request can bring the key back only on the former lease, which removes it when it ends.
  if (gone_) done_ = true;
  act(now);
}

void RegistrationMachine::set(Instant now, Instance instance, std::uint64_t change, Origin origin) {
  origin_ = std::move(origin);
  wanted_ = std::move(instance);
  change_ = change;
  // The store may have room again, so a new status is tried before the key is deleted.
  if (lease_ != 0) is_full_ = false;
  act(now);
}

void RegistrationMachine::step_aside(Instant now) {
  stepped_aside_ = true;
  me_.began = 0;
  act(now);
}

void RegistrationMachine::withdraw(Instant now) {
  leaving_ = true;
  act(now);
}

void RegistrationMachine::on_cluster(Instant now, std::uint64_t cluster_id) {
  if (cluster_id == 0) return;
  // Revisions of different clusters are not comparable, so reread the key from the new cluster.
  if (follower_.on_cluster(now, cluster_id)) own_in_doubt_ = true;
  take_updates(now);
}

void RegistrationMachine::on_timer(Instant now) {
  if (now >= retry_at_) retry_at_ = Instant::max();
  FollowingMachine::on_timer(now);
}

void RegistrationMachine::take_updates(Instant now) {
  FollowingMachine::take_updates(now);
  act(now);
}

void RegistrationMachine::take(Instant, const machine::Loaded& loaded) {
  loaded_ = true;
  // A revision below `began` means that the store was restored from a backup.
  if ((me_.began == 0 && !stepped_aside_) || loaded.revision < me_.began)
    me_.began = loaded.revision;
  const KeyValue* own = nullptr;
  const KeyValue* decided = nullptr;
  for (const KeyValue& kv : loaded.kvs) (kv.key == key_ ? own : decided) = &kv;
  learn_override(decided);
  // Either a transaction's response overtook this read, or the store was restored from a backup.
  if (loaded.revision < own_revision_) own_in_doubt_ = true;
  learn_own(own, loaded.revision);
}

void RegistrationMachine::take(Instant, const machine::Advanced& advanced) {
  for (const Event& event : advanced.events) {
    const KeyValue* kv = event.type == Event::Type::put ? &event.kv : nullptr;
    if (event.kv.key != key_) {
      learn_override(kv);
    } else if (advanced.revision >= own_revision_) {
      follower_.confirm_write();
      learn_own(kv, advanced.revision);
    }
  }
}

void RegistrationMachine::take(Instant, const machine::FollowFailed& failed) {
  problem_ = failed.error;
}

// An override that cannot be read is ignored here; directories report it.
void RegistrationMachine::learn_override(const KeyValue* kv) {
  decided_.reset();
  if (kv == nullptr) return;
  if (auto decided = decode_override(*kv)) decided_ = std::move(*decided);
}

void RegistrationMachine::learn_own(const KeyValue* kv, std::int64_t revision) {
  own_revision_ = revision;
  own_.reset();
  if (kv != nullptr) own_ = *kv;
}

void RegistrationMachine::act(Instant now) {
  if (loaded_ && !asking_ && !done_ && retry_at_ == Instant::max()) {
    std::optional<Txn> txn = inheritance_;
    if (!txn) txn = leaving_ ? withdrawal() : announcement();
    if (txn) {
      asking_ = true;
      asked_at_ = own_revision_;
      const Duration timeout = is_urgent() ? kUrgentTimeout : machine::kRequestTimeout;
      actions_.emplace_back(machine::SendTxn{++request_, std::move(*txn), now + timeout});
    }
  }
  report();
}

bool RegistrationMachine::is_urgent() const {
  if (problem_ || (!leaving_ && gets_requests(wanted_, decided_))) return false;
  const std::optional<Instance> stored = stored_instance();
  return stored && gets_requests(*stored, decided_);
}

std::optional<Txn> RegistrationMachine::announcement() {
  // A full store takes no new status. Deleting the key is the only way to stop the requests.
  if (is_full_ && !gets_requests(wanted_, decided_)) {
    if (own_in_doubt_) return look();
    const std::optional<Instance> stored = stored_instance();
    if (stored && gets_requests(*stored, decided_)) return erase();
  }
  if (lease_ == 0) return std::nullopt;
  if (own_in_doubt_) return look();
  if (is_replaced()) {
    if (shown_forms_.empty() && !forms_in_doubt_) return std::nullopt;
    return remove_other_forms();
  }
  if (is_registered()) return std::nullopt;
  return write(wanted_, lease_, forms_to_show());
}

std::optional<Txn> RegistrationMachine::withdrawal() {
  if (own_in_doubt_) return look();
  if (is_ours()) {
    // Write `draining` first, so that directories can tell a withdrawal from a crash.
    std::optional<Instance> instance = stored_instance();
    if (instance && instance->status == InstanceStatus::up && !is_full_) {
      instance->status = InstanceStatus::draining;
      return write(*instance, own_->lease, {});
    }
    return erase();
  }
  if (lease_ != 0 && (!shown_forms_.empty() || forms_in_doubt_)) return remove_other_forms();
  gone_ = true;
  if (!may_come_back_) done_ = true;
  return std::nullopt;
}

// Requires that the key is unchanged. The revision alone is not enough: after a restore another
// process may have written a different value at the same revision.
void RegistrationMachine::compare_own(Txn& txn) {
  compared_ = own_ ? own_->mod_revision : 0;
  txn.compares.push_back(modified_at(key_, *compared_));
  if (own_) txn.compares.push_back(value_is(key_, own_->value));
}

Txn RegistrationMachine::write(const Instance& instance, LeaseId lease,
                               std::vector<OtherForm> forms) {
  CONCLAVE_CHECK(!own_in_doubt_ && (!own_ || is_ours() || !(announcer_of(*own_) > me_)),
                 "a newer process keeps the key");
  Txn txn;
  compare_own(txn);
  writes_key_ = true;
  next_own_ = KeyValue{.key = key_, .value = encode(instance, me_, origin_), .lease = lease};
  if (own_) next_own_->create_revision = own_->create_revision;
  txn.success.emplace_back(Put{.key = key_, .value = next_own_->value, .lease = lease});
  txn.failure.emplace_back(Get{.key = key_});
  if (forms.empty()) {
    erase_other_forms(txn);
  } else {
    for (const OtherForm& form : forms) {
      txn.success.emplace_back(Put{.key = form.key, .value = form.value, .lease = lease});
    }
  }
  next_forms_ = std::move(forms);
  return txn;
}

Txn RegistrationMachine::erase() {
  CONCLAVE_CHECK(!own_in_doubt_ && is_ours(), "a process deletes only its own key");
  Txn txn;
  compare_own(txn);
  writes_key_ = false;
  next_own_.reset();
  txn.success.emplace_back(Delete{.key = key_});
  txn.failure.emplace_back(Get{.key = key_});
  erase_other_forms(txn);
  return txn;
}

// Reads the key. The compare always fails, so the store runs the Get in the failure branch.
Txn RegistrationMachine::look() {
  Txn txn;
  txn.compares.push_back(modified_at(key_, -1));
  txn.failure.emplace_back(Get{.key = key_});
  writes_key_ = false;
  return txn;
}

// Deletes only keys on our lease: a process that replaced us may have written the same keys.
Txn RegistrationMachine::remove_other_forms() {
  Txn txn;
  compare_own(txn);
  txn.failure.emplace_back(Get{.key = key_});
  for (const OtherForm& form : other_forms(wanted_, forms_)) {
    Txn ours;
    ours.compares.push_back({.key = form.key, .target = Compare::Target::lease, .number = lease_});
    ours.success.emplace_back(Delete{.key = form.key});
    txn.success.emplace_back(std::move(ours));
  }
  writes_key_ = false;
  next_own_ = own_;
  next_forms_.clear();
  return txn;
}

void RegistrationMachine::erase_other_forms(Txn& txn) {
  for (const OtherForm& form : other_forms(wanted_, forms_)) {
    txn.success.emplace_back(Delete{.key = form.key});
  }
  next_forms_.clear();
}

std::optional<Instance> RegistrationMachine::stored_instance() const {
  const std::optional<EntryName> name = parse_key(key_);
  if (!name || !own_ || !is_ours()) return std::nullopt;
  Result<Instance> instance = decode_instance(*name, *own_);
  if (!instance) return std::nullopt;
  return std::move(*instance);
}

std::vector<OtherForm> RegistrationMachine::forms_to_show() const {
  if (!gets_requests(wanted_, decided_)) return {};
  return other_forms(overridden(wanted_, decided_), forms_);
}

void RegistrationMachine::on_txn(Instant now, std::uint64_t request,
                                 const Result<TxnResult>& answer) {
  if (request != request_ || !asking_) return;
  asking_ = false;
  const std::optional<std::int64_t> compared = std::exchange(compared_, std::nullopt);
  // A user whose role covers only this id goes on without the drain.
  if (inheritance_ && (answer || !machine::is_transient(answer.error().code))) {
    const auto* read = answer ? std::get_if<GetResult>(&answer->results.at(0)) : nullptr;
    inheritance_ = read != nullptr ? inherit_drains(wanted_, origin_, read->kvs) : std::nullopt;
    return act(now);
  }
  if (!answer) {
    is_full_ = answer.error().code == Errc::resource_exhausted;
    if (machine::may_have_been_applied(answer.error())) {
      own_in_doubt_ = true;
      forms_in_doubt_ = !other_forms(wanted_, forms_).empty();
      if (writes_key_) may_come_back_ = true;
      if (compared && machine::is_transient(answer.error().code)) unanswered_over_ = compared;
    }
    problem_ = answer.error();
    retry_at_ = now + refusal_.pause(now, answer.error(), backoff_.next());
    return act(now);
  }
  // A full store answers reads and deletes, which says nothing about the next write.
  if (writes_key_) is_full_ = false;
  if (!is_full_) {
    backoff_.reset();
    problem_.reset();
  }
  learn_answer(now, *answer);
  act(now);
}

void RegistrationMachine::learn_answer(Instant now, const TxnResult& answer) {
  if (answer.succeeded) {
    shown_forms_ = next_forms_;
    forms_in_doubt_ = false;
  }
  if (own_revision_ < asked_at_) {
    // The store was restored from a backup meanwhile, perhaps after it sent this response.
    own_in_doubt_ = true;
    return;
  }
  // The follower may have told something newer meanwhile.
  if (own_revision_ != asked_at_ && answer.revision < own_revision_) return;
  if (answer.revision != own_revision_) follower_.expect_write(now);
  if (answer.succeeded) {
    if (next_own_ && next_own_->mod_revision == 0) next_own_->mod_revision = answer.revision;
    if (next_own_ && next_own_->create_revision == 0) next_own_->create_revision = answer.revision;
    learn_own(next_own_ ? &*next_own_ : nullptr, answer.revision);
  } else {
    const GetResult& found = std::get<GetResult>(answer.results.at(0));
    learn_own(found.kvs.empty() ? nullptr : &found.kvs.front(), answer.revision);
  }
  own_in_doubt_ = false;
}

Incarnation RegistrationMachine::incarnation() const {
  Incarnation known = reported_.incarnation;
  if (!own_in_doubt_) {
    known = own_ && is_ours() ? Incarnation{own_->create_revision, own_->lease} : Incarnation();
  }
  return known.lease == lease_ ? known : Incarnation();
}

bool RegistrationMachine::is_ours() const {
  return own_ && announcer_of(*own_).nonce == me_.nonce;
}
bool RegistrationMachine::is_replaced() const {
  return own_ && !is_ours() && announcer_of(*own_) > me_;
}
bool RegistrationMachine::is_registered() const {
  if (!own_ || own_->value != encode(wanted_, me_, origin_)) return false;
  if (own_->lease != lease_) return false;
  if (own_->mod_revision == compared_ || own_->mod_revision == unanswered_over_) return false;
  return !forms_in_doubt_ && shown_forms_ == forms_to_show();
}

RegistrationState RegistrationMachine::state() const {
  if (leaving_) return gone_ ? RegistrationState::withdrawn : RegistrationState::pending;
  if (!loaded_ || own_in_doubt_) return RegistrationState::pending;
  if (is_replaced()) return RegistrationState::replaced;
  return lease_ != 0 && is_registered() ? RegistrationState::registered
                                        : RegistrationState::pending;
}

void RegistrationMachine::report() {
  CONCLAVE_CHECK((!done_ || gone_) && (!gone_ || leaving_), "only a withdrawal ends the machine");
  CONCLAVE_CHECK(!asking_ || (loaded_ && retry_at_ == Instant::max()),
                 "a transaction follows the first read, and is retried only after its response");
  RegistrationStatus standing{state(), change_, decided_, problem_, incarnation()};
  if (standing == reported_) return;
  reported_ = standing;
  actions_.emplace_back(std::move(standing));
}

}  // namespace conclave::registry
