#include "conclave/session/turn/contender_keys.h"

#include <algorithm>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/session/fields.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::session {
namespace {

// Returns the highest create revision that a writer beyond `page` can have. A reader's stored
// `skip_above` stays valid, because new keys are younger, and a reader never becomes a writer.
std::int64_t newest_unseen(const OwnKey& own, const GetResult& page) {
  std::int64_t newest = page.more && !page.kvs.empty() ? page.kvs.back().create_revision : 1;
  for (const KeyValue& kv : page.kvs) {
    if (kv.version == 1 || kv.lease == 0 || !is_reader(own.prefix, kv)) continue;
    const std::int64_t noted = Fields::of(kv.value).number("skip_above").value_or(0);
    if (noted > 0) newest = std::min(newest, noted);
  }
  return newest;
}

}  // namespace

std::optional<KeyLoss> key_loss_in(std::span<const Event> events) {
  std::optional<KeyLoss> loss;
  for (const Event& event : events) {
    if (event.type == Event::Type::erase) return KeyLoss::deleted;
    if (event.kv.lease == 0) loss = KeyLoss::overwritten;
  }
  return loss;
}

ContenderKeys::ContenderKeys(const TurnConfig& config, std::vector<ClaimAction>& actions)
    : config_(config), actions_(actions) {
  for (const std::string& name : config.names()) {
    const auto index = static_cast<std::uint32_t>(keys_.size());
    keys_.push_back({.name = name,
                     .prefix = queue_prefix(name),
                     .key = contender_key(name, config.lease, config.kind, config.nonce),
                     .watch = WatchId{index == 0 ? 0 : index + 1}});  // the predecessor has id 1
  }
}

Result<void> ContenderKeys::check_names() const {
  if (std::ranges::any_of(keys_, [](const OwnKey& own) { return own.name.empty(); })) {
    return Error{Errc::invalid_argument, "a name must not be empty"};
  }
  if (size() <= kNamesMax) return {};
  return Error{Errc::invalid_argument,
               formatted("at most {} locks can be taken at once", kNamesMax)};
}

// The read fetches values too, because a server may omit leases from a keys-only response.
Get ContenderKeys::read_older_keys(const OwnKey& own, std::int64_t max_create_revision) const {
  Get get = read_queue(own.name, SortOrder::descending, page_size_);
  get.max_create_revision = own.skip_above != 0 ? own.skip_above : max_create_revision;
  return get;
}

// Creates our keys for all locks in one transaction, so any two contenders have the same order in
// every queue. A contender waits only for older contenders, so they cannot deadlock.
Txn ContenderKeys::create_txn(bool needs_empty_queue) const {
  Txn txn;
  txn.success.reserve(2 * size());
  for (const OwnKey& own : keys_) txn.success.emplace_back(read_older_keys(own, 0));
  for (const OwnKey& own : keys_) {
    txn.success.emplace_back(Put{.key = own.key, .value = config_.value, .lease = config_.lease});
    txn.failure.emplace_back(Get{.key = own.key});
  }
  for (const OwnKey& own : keys_) {
    if (needs_empty_queue) {
      // Require an empty queue: every key under the lock's prefix must have lease 0 (no lease).
      txn.compares.push_back({.key = own.prefix,
                              .range_end = prefix_end(own.prefix),
                              .target = Compare::Target::lease});
      txn.failure.emplace_back(read_older_keys(own, 0));
    }
    txn.compares.push_back(created_at(own.key, 0));
  }
  if (!config_.enters_with.empty()) txn.compares.push_back(exists(config_.enters_with));
  return txn;
}

std::string ContenderKeys::queue_to_merge(bool needs_empty_queue) const {
  const bool may_fail = needs_empty_queue || is_uncertain() || !config_.enters_with.empty();
  return config_.is_lock() && size() == 1 && !may_fail ? front().prefix : std::string();
}

void ContenderKeys::note_create_response(const TxnResult& response) {
  create_revision_ = response.succeeded ? response.revision : 0;
  for (const OpResult& own_key : response.succeeded ? Reads() : reads_at(response, 0)) {
    const std::vector<KeyValue>& found = std::get<GetResult>(own_key).kvs;
    if (create_revision_ == 0 && !found.empty()) create_revision_ = found.front().create_revision;
  }
  if ((response.succeeded || create_revision_ != 0) && !is_uncertain())
    creation_ = Creation::created;
}

void ContenderKeys::note_create_error(const Error& error) {
  forbid_reuse();
  if (is_transient(error.code) && machine::may_have_been_applied(error)) note_unanswered_create();
  // etcd applies the write that exceeds its quota, even though it returns resource_exhausted.
  if (error.code == Errc::resource_exhausted && !is_uncertain()) creation_ = Creation::created;
}

bool ContenderKeys::remove_restored(const TxnResult& response) {
  if (!config_.is_lock()) return false;
  bool found = false;
  for (const OpResult& own_key : reads_at(response, 0)) {
    for (const KeyValue& kv : std::get<GetResult>(own_key).kvs) {
      if (is_uncertain() && kv.value == config_.value) continue;
      actions_.emplace_back(RemoveKey{kv.key, kv.create_revision});
      found = keys_not_reusable_ = true;
    }
  }
  return found;
}

Txn ContenderKeys::read_txn(bool serializable) {
  Txn txn;
  txn.success.reserve(2 * size());
  for (const OwnKey& own : keys_) txn.success.emplace_back(Get{.key = own.key});
  for (const OwnKey& own : keys_) {
    txn.success.emplace_back(read_older_keys(own, create_revision_ - 1));
  }
  for (Op& read : txn.success) std::get<Get>(read).serializable = serializable;
  if (debris_.empty() && !writes_note_) return txn;
  txn.failure = txn.success;
  if (std::exchange(writes_note_, false)) {
    for (const OwnKey& own : keys_) {
      const std::string note = "skip_above=" + std::to_string(own.skip_above) + "\n";
      txn.compares.push_back(modified_at(own.key, create_revision_));
      txn.success.emplace(txn.success.begin(), Put{own.key, config_.value + note, config_.lease});
    }
    return txn;
  }
  // Delete the leftover key only if it still has no lease.
  txn.compares.push_back({.key = debris_, .target = Compare::Target::lease});
  txn.success.emplace(txn.success.begin(), Delete{std::exchange(debris_, {})});
  return txn;
}

std::pair<Reads, Reads> ContenderKeys::split_read(const TxnResult& response) const {
  const std::size_t count = response.results.size();
  return {reads_at(response, count - 2 * size()), reads_at(response, count - size())};
}

Reads ContenderKeys::reads_at(const TxnResult& response, std::size_t first) const {
  const std::size_t count = response.results.size();
  if (first > count || count - first < size()) return {};
  const Reads reads = Reads(response.results).subspan(first, size());
  const auto is_read = [](const OpResult& one) { return std::holds_alternative<GetResult>(one); };
  return std::ranges::all_of(reads, is_read) ? reads : Reads();
}

std::optional<KeyLoss> ContenderKeys::loss_shown_by(const OpResult& own_key) const {
  const std::vector<KeyValue>& found = std::get<GetResult>(own_key).kvs;
  if (found.empty() || found.front().create_revision != create_revision_) return KeyLoss::deleted;
  return found.front().lease == 0 ? std::optional(KeyLoss::overwritten) : std::nullopt;
}

// A writer waits for every older contender, and a reader only for older writers.
bool ContenderKeys::must_wait_for(const OwnKey& own, const KeyValue& kv) const {
  if (kv.key == own.key) return false;
  if (!is_contender(own.prefix, kv.key, kv.lease)) return false;
  return !config_.shared || !is_reader(own.prefix, kv);
}

std::optional<Predecessor> ContenderKeys::find_predecessor(Reads queues) {
  for (std::size_t i = 0; i < size(); ++i) {
    OwnKey& own = keys_[i];
    const auto& page = std::get<GetResult>(queues[i]);
    const auto is_ahead = [&](const KeyValue& kv) { return must_wait_for(own, kv); };
    const auto ahead = std::ranges::find_if(page.kvs, is_ahead);
    if (ahead == page.kvs.end()) continue;
    if (config_.shared) own.skip_above = ahead->create_revision;
    return Predecessor{ahead->key, own, page, std::any_of(ahead + 1, page.kvs.end(), is_ahead)};
  }
  return std::nullopt;
}

bool ContenderKeys::needs_another_read(Reads queues) {
  bool has_unread_keys = false;
  for (std::size_t i = 0; i < size(); ++i) {
    OwnKey& own = keys_[i];
    const auto& page = std::get<GetResult>(queues[i]);
    const auto debris = std::ranges::find_if(page.kvs, [&](const KeyValue& kv) {
      return kv.key != own.key && is_debris(own.prefix, kv.key, kv.lease);
    });
    if (debris != page.kvs.end()) {
      debris_ = debris->key;
      return true;
    }
    if (config_.shared) own.skip_above = newest_unseen(own, page);
    has_unread_keys = has_unread_keys || (page.more && own.skip_above != 1);
  }
  if (!has_unread_keys) return plan_note();
  page_size_ *= 8;
  return true;
}

bool ContenderKeys::plan_note() {
  writes_note_ = config_.shared && page_size_ > 8 * kFirstPageSize;
  if (writes_note_) page_size_ = kFirstPageSize;
  return writes_note_;
}

bool ContenderKeys::predecessor_has_left(const std::vector<Event>& events) const {
  if (key_loss_in(events)) return true;
  if (!config_.shared || events.empty()) return false;
  // A reader need not wait for a writer that has downgraded to a reader.
  const KeyValue& kv = events.back().kv;
  return is_reader(std::string_view(kv.key).substr(0, kv.key.rfind('/') + 1), kv);
}

void ContenderKeys::start_watches(std::int64_t after) {
  for (OwnKey& own : keys_) {
    if (own.state != OwnKey::State::unwatched) continue;
    own.state = OwnKey::State::watched;
    actions_.emplace_back(StartWatch{own.watch, watch_of_key(own.key, after)});
  }
}

OwnKey* ContenderKeys::watched_by(WatchId watch) {
  const auto own = std::ranges::find(keys_, watch, &OwnKey::watch);
  return own == keys_.end() ? nullptr : &*own;
}

Error ContenderKeys::note_loss(OwnKey& own, KeyLoss loss) {
  own.state = OwnKey::State::lost;
  ++lost_count_;
  forbid_reuse();
  const bool is_overwritten = loss == KeyLoss::overwritten;
  if (is_overwritten || is_uncertain()) {
    actions_.emplace_back(RemoveKey{own.key, create_revision_, is_uncertain()});
  }
  const std::string verb = is_overwritten ? "overwritten " : "deleted ";
  return {Errc::not_held, "somebody else has " + verb + own.key};
}

void ContenderKeys::remove() {
  for (const OwnKey& own : keys_) {
    if (own.state == OwnKey::State::lost) continue;
    RemoveKey removal{own.key, create_revision_, is_uncertain()};
    if (config_.is_lock()) removal.queue = own.prefix;
    actions_.emplace_back(std::move(removal));
  }
}

void ContenderKeys::remove_if_created() {
  if (creation_ != Creation::not_created) remove();
}

bool ContenderKeys::are_reusable() const {
  return !is_uncertain() && !keys_not_reusable_;
}

}  // namespace conclave::session
