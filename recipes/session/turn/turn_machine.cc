#include "conclave/session/turn/turn_machine.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/session/planted_bugs.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::session {
namespace {

const GetResult& page_of(const OpResult& result) {
  return std::get<GetResult>(result);
}

const Error kMalformed{Errc::refused, "the store's answer does not fit the question"};

}  // namespace

std::vector<std::string> TurnConfig::names() const {
  std::vector<std::string> all{name};
  for (const std::string& other : also) {
    // One too many is enough to be refused.
    if (all.size() > kMostNames) break;
    if (std::ranges::find(all, other) == all.end()) all.push_back(other);
  }
  return all;
}

TurnMachine::TurnMachine(TurnConfig config)
    : config_(std::move(config)), plain_entry_(!config_.only_if_free) {
  for (const std::string& name : config_.names()) {
    const auto index = static_cast<std::uint32_t>(seats_.size());
    seats_.push_back({.name = name,
                      .prefix = queue_prefix(name),
                      .key = contender_key(name, config_.lease, config_.kind, config_.nonce),
                      .watch = index == 0 ? kOwnKey : WatchId{index + 1}});
  }
}

void TurnMachine::start(Moment moment) {
  CONCLAVE_CHECK(phase_ == Phase::idle, "a turn starts once");
  if (std::ranges::any_of(seats_, [](const Seat& seat) { return seat.name.empty(); })) {
    return end({Errc::invalid_argument, "a name must not be empty"});
  }
  if (seats_.size() > kMostNames) {
    return end({Errc::invalid_argument,
                "at most " + std::to_string(kMostNames) + " locks can be taken at once"});
  }
  if (!moment.session_valid()) return end({Errc::session_lost, "the session is lost"});
  phase_ = Phase::entering;
  if (!settled_) settle_at_ = moment.now + kBriskWait;
  send_enter(moment.now);
}

void TurnMachine::send(Instant now, Txn txn) {
  retry_at_ = Instant::max();
  pending_ = true;
  ++request_;
  actions_.emplace_back(SendTxn{request_, std::move(txn), now + kRequestTimeout});
}

// The read fetches values too, because a server may omit leases from a keys-only response.
Get TurnMachine::read_predecessor(const Seat& seat, std::int64_t below) const {
  Get get = read_queue(seat.name, SortOrder::descending, page_size_);
  get.max_create_revision = seat.horizon != 0 ? seat.horizon : below;
  if (CONCLAVE_PLANTED(set_waits_for_younger) && seats_.size() > 1) get.max_create_revision = 0;
  return get;
}

void TurnMachine::send_enter(Instant now) {
  Txn txn;
  for (const Seat& seat : seats_) txn.success.emplace_back(read_predecessor(seat, 0));
  for (const Seat& seat : seats_) {
    txn.success.emplace_back(Put{.key = seat.key, .value = config_.value, .lease = config_.lease});
    txn.failure.emplace_back(read_key(seat.key));
  }
  for (const Seat& seat : seats_) {
    if (plain_entry_) {
      txn.compares.push_back(created_at(seat.key, 0));
      continue;
    }
    // The compare holds if no key below the name has a lease, not even one from our earlier
    // attempt.
    Compare free;
    free.key = seat.prefix;
    free.range_end = prefix_end(seat.prefix);
    free.target = Compare::Target::lease;
    txn.compares.push_back(std::move(free));
    txn.compares.push_back(created_at(seat.key, 0));
    txn.failure.emplace_back(read_predecessor(seat, 0));
  }
  if (!config_.enters_with.empty()) {
    txn.compares.push_back(created_at(config_.enters_with, 0));
    txn.compares.back().relation = Compare::Relation::greater;
  }
  send(now, std::move(txn));
}

void TurnMachine::send_read(Instant now, const std::string& debris) {
  stop_following();
  std::vector<Op> reads;
  reads.reserve(2 * seats_.size());
  for (const Seat& seat : seats_) reads.emplace_back(read_key(seat.key));
  for (const Seat& seat : seats_) reads.emplace_back(read_predecessor(seat, create_revision_ - 1));
  Txn txn;
  if (!debris.empty()) {
    Compare abandoned;
    abandoned.key = debris;
    abandoned.target = Compare::Target::lease;
    txn.compares.push_back(std::move(abandoned));
    Delete erase;
    erase.key = debris;
    txn.success.emplace_back(std::move(erase));
    txn.failure = reads;
  }
  txn.success.insert(txn.success.end(), reads.begin(), reads.end());
  send(now, std::move(txn));
}

TurnMachine::Reads TurnMachine::reads_at(const TxnResult& answer, std::size_t first) const {
  const std::size_t count = answer.results.size();
  if (first > count || count - first < seats_.size()) return {};
  const Reads reads = Reads(answer.results).subspan(first, seats_.size());
  const auto is_read = [](const OpResult& one) { return std::holds_alternative<GetResult>(one); };
  return std::ranges::all_of(reads, is_read) ? reads : Reads();
}

std::int64_t TurnMachine::found_revision(const TxnResult& answer) const {
  for (const OpResult& own : reads_at(answer, 0)) {
    if (!page_of(own).kvs.empty()) return page_of(own).kvs.front().create_revision;
  }
  return 0;
}

void TurnMachine::retry(Instant now, const Error& error) {
  answered_ = false;
  last_error_ = error;
  retry_at_ = now + backoff_.next();
}

void TurnMachine::on_txn(Moment moment, std::uint64_t request, const Result<TxnResult>& answer) {
  if (!pending_ || request != request_) return;
  pending_ = false;
  if (phase_ == Phase::abandoned) return settle_abandoned(answer);
  if (!underway() && phase_ != Phase::holding) return;
  if (answer) {
    answered_ = true;
    backoff_.reset();
  }
  if (phase_ == Phase::entering) return on_entered(moment, answer);
  return on_read(moment, answer);
}

void TurnMachine::on_entered(Moment moment, const Result<TxnResult>& answer) {
  if (!answer) {
    const Error& error = answer.error();
    if (!is_transient(error.code)) {
      const bool lease_gone = error.code == Errc::not_found;
      spoilt_ = true;
      if (uncertain_ || error.code == Errc::resource_exhausted) remove_own_keys();
      return end(lease_gone ? Error{Errc::session_lost, error.message} : error);
    }
    if (error.code != Errc::unavailable) uncertain_ = true;
    return retry(moment.now, error);
  }
  if (!answer->succeeded) return on_refused_entry(moment, *answer);
  const Reads pages = reads_at(*answer, 0);
  create_revision_ = answer->revision;
  if (pages.empty()) {
    remove_own_keys();
    return end(kMalformed);
  }
  watch_own(answer->revision);
  decide(moment, pages);
}

// A restore can bring back the key of an earlier contender that had our nonce, and that one may
// have been a reader. Returns whether the entry has found such a key.
bool TurnMachine::remove_earlier_keys(const TxnResult& answer) {
  if (!config_.brisk || CONCLAVE_PLANTED(adopts_earlier_key)) return false;
  bool found = false;
  for (const OpResult& own : reads_at(answer, 0)) {
    for (const KeyValue& kv : page_of(own).kvs) {
      if (uncertain_ && kv.value == config_.value) continue;
      actions_.emplace_back(RemoveKey{kv.key, kv.create_revision});
      found = spoilt_ = true;
    }
  }
  return found;
}

void TurnMachine::on_refused_entry(Moment moment, const TxnResult& answer) {
  if (remove_earlier_keys(answer)) {
    return retry(moment.now, {Errc::unavailable, "the store has brought back " + key()});
  }
  create_revision_ = found_revision(answer);
  if (create_revision_ != 0) {
    // An earlier attempt, whose answer was lost, has created the key.
    watch_own(answer.revision);
    phase_ = Phase::waiting;
    return send_read(moment.now);
  }
  const Reads pages = reads_at(answer, seats_.size());
  if (plain_entry_ || pages.empty()) {
    if (uncertain_) remove_own_keys();
    if (config_.enters_with.empty()) return end(kMalformed);
    return end({Errc::mismatch, config_.enters_with + " is gone"});
  }
  for (std::size_t i = 0; i < seats_.size(); ++i) {
    if (find_ahead(seats_[i], page_of(pages[i])) == nullptr) continue;
    if (uncertain_) remove_own_keys();
    return end({Errc::would_block, seats_[i].name + " is taken"});
  }
  // Only keys of nested names exist, or readers beside a reader. They are not in the way, but they
  // make the compare fail.
  plain_entry_ = true;
  send_enter(moment.now);
}

void TurnMachine::on_read(Moment moment, const Result<TxnResult>& answer) {
  if (!answer) {
    // etcd 3.4 refuses all transactions while it is full, also those that only read.
    if (is_transient(answer.error().code) || machine::is_store_full(answer.error()) ||
        phase_ == Phase::holding) {
      return retry(moment.now, answer.error());
    }
    remove_own_keys();
    return end(answer.error());
  }
  // The reads are the last operations, after a deletion perhaps.
  const std::size_t count = answer->results.size();
  const Reads own = reads_at(*answer, count - 2 * seats_.size());
  const Reads pages = reads_at(*answer, count - seats_.size());
  if (own.empty() || pages.empty()) return retry(moment.now, kMalformed);
  for (std::size_t i = 0; i < seats_.size(); ++i) {
    const std::vector<KeyValue>& found = page_of(own[i]).kvs;
    const bool deleted = found.empty() || found.front().create_revision != create_revision_;
    if (deleted && config_.brisk && underway() && answer->revision < read_revision_) {
      spoilt_ = true;
      remove_own_keys();
      return end({Errc::session_lost, "the store was wiped or restored"});
    }
    if (deleted || found.front().lease == 0) taken_away(moment, seats_[i], !deleted);
    if (phase_ == Phase::ended) return;
  }
  watch_own(answer->revision);
  if (phase_ == Phase::waiting) decide(moment, pages);
}

bool TurnMachine::is_ahead(const Seat& seat, const KeyValue& kv) const {
  if (kv.key == seat.key) return false;
  if (CONCLAVE_PLANTED(wait_for_strays) && is_directly_below(seat.prefix, kv.key)) return true;
  if (!is_contender(seat.prefix, kv.key, kv.lease)) return false;
  if (!config_.shared) return true;
  if (CONCLAVE_PLANTED(reader_passes_foreigners) && !has_our_tag(seat.prefix, kv.key)) return false;
  return !is_reader(seat.prefix, kv);
}

const KeyValue* TurnMachine::find_ahead(const Seat& seat, const GetResult& page) const {
  if (CONCLAVE_PLANTED(set_waits_for_first) && &seat != &seats_.front()) return nullptr;
  if (CONCLAVE_PLANTED(reader_passes_waiting_writer) && config_.shared && !page.kvs.empty() &&
      is_reader(seat.prefix, page.kvs.back())) {
    return nullptr;
  }
  const auto ahead =
      std::ranges::find_if(page.kvs, [&](const KeyValue& kv) { return is_ahead(seat, kv); });
  return ahead == page.kvs.end() ? nullptr : &*ahead;
}

// Decides who is next: at some revision our keys exist, and each page has the keys of its queue
// that are older, the nearest first.
void TurnMachine::decide(Moment moment, Reads pages) {
  phase_ = Phase::waiting;
  for (std::size_t i = 0; i < seats_.size(); ++i) {
    const KeyValue* ahead = find_ahead(seats_[i], page_of(pages[i]));
    if (ahead != nullptr) return wait_behind(moment.now, seats_[i], *ahead, page_of(pages[i]));
  }
  bool more = false;
  for (std::size_t i = 0; i < seats_.size(); ++i) {
    Seat& seat = seats_[i];
    const GetResult& page = page_of(pages[i]);
    const auto debris = std::ranges::find_if(page.kvs, [&](const KeyValue& kv) {
      return kv.key != seat.key && is_debris(seat.prefix, kv.key, kv.lease);
    });
    if (debris != page.kvs.end() && !CONCLAVE_PLANTED(pass_over_debris)) {
      return send_read(moment.now, debris->key);
    }
    if (config_.shared && !page.kvs.empty()) seat.horizon = page.kvs.back().create_revision;
    more = more || page.more;
  }
  if (more && !(config_.shared && CONCLAVE_PLANTED(reader_reads_one_page))) {
    page_size_ *= 8;
    return send_read(moment.now);
  }
  if (!moment.session_valid() && !CONCLAVE_PLANTED(ignore_expiry)) {
    return end({Errc::session_lost, "the session ran out while waiting"});
  }
  grant(moment.now);
}

void TurnMachine::grant(Instant now) {
  phase_ = Phase::holding;
  if (!settled_) settle_at_ = now + kBriskHold;
  stop_following();
  actions_.emplace_back(StopWatch{kPredecessor});
  actions_.emplace_back(Granted{{create_revision_}});
}

void TurnMachine::taken_away(Moment moment, Seat& seat, bool overwritten) {
  if (std::exchange(seat.gone, true)) return;
  spoilt_ = true;
  if (overwritten || uncertain_) {
    actions_.emplace_back(RemoveKey{seat.key, create_revision_, uncertain_});
  }
  const Error gone{
      Errc::not_held,
      (overwritten ? "somebody else has overwritten " : "somebody else has deleted ") + seat.key};
  if (phase_ == Phase::holding) {
    if (std::ranges::all_of(seats_, &Seat::gone)) phase_ = Phase::ended;
    actions_.emplace_back(StopWatch{seat.watch});
    if (!std::exchange(lost_, true)) actions_.emplace_back(ClaimLost{gone});
    if (CONCLAVE_PLANTED(set_drops_all_on_loss)) release();
    return;
  }
  remove_own_keys();
  // The lease expired and the store deleted the key. If this process was paused, the machine may
  // see the deletion before the session notices the expiry.
  if (!moment.session_valid()) {
    return end({Errc::session_lost, "the session ran out while waiting"});
  }
  end(gone);
}

void TurnMachine::on_session_lost(const Error& reason) {
  if (CONCLAVE_PLANTED(wait_on_predecessor_only) && phase_ == Phase::waiting) return;
  const Error error{Errc::session_lost, reason.message, reason.reason};
  if (phase_ == Phase::holding) {
    phase_ = Phase::ended;
    stop_own_watches();
    if (!lost_) actions_.emplace_back(ClaimLost{error});
    return;
  }
  if (underway()) return end(error);
  // The store deletes the keys when the lease ends.
  phase_ = Phase::ended;
}

void TurnMachine::cancel() {
  if (!underway()) return;
  const Error error{Errc::cancelled, "the wait for " + config_.name + " was cancelled"};
  if (phase_ == Phase::entering && pending_) {
    end(error);
    phase_ = Phase::abandoned;
    return;
  }
  if (create_revision_ != 0 || uncertain_) remove_own_keys();
  end(error);
}

void TurnMachine::settle_abandoned(const Result<TxnResult>& answer) {
  phase_ = Phase::ended;
  if (!answer) {
    spoilt_ = true;
    const Errc code = answer.error().code;
    if (code == Errc::resource_exhausted) return remove_own_keys();
    if (is_transient(code) && code != Errc::unavailable) uncertain_ = true;
  } else if (answer->succeeded) {
    create_revision_ = answer->revision;
  } else {
    create_revision_ = found_revision(*answer);
  }
  if (create_revision_ != 0 || uncertain_) remove_own_keys();
}

void TurnMachine::release() {
  if (phase_ != Phase::holding) return;
  phase_ = Phase::ended;
  stop_own_watches();
  remove_keys();
}

void TurnMachine::remove_keys() {
  for (const Seat& seat : seats_) {
    if (!seat.gone) actions_.emplace_back(RemoveKey{seat.key, create_revision_, uncertain_});
    if (CONCLAVE_PLANTED(set_leaves_keys)) return;
  }
}

// For a wait that ends.
void TurnMachine::remove_own_keys() {
  if (!CONCLAVE_PLANTED(forget_cancelled_key)) remove_keys();
}

void TurnMachine::end(Error error) {
  phase_ = Phase::ended;
  retry_at_ = Instant::max();
  stop_following();
  actions_.emplace_back(StopWatch{kPredecessor});
  stop_own_watches();
  actions_.emplace_back(Ended{std::move(error)});
}

void TurnMachine::on_timer(Moment moment) {
  if (underway() && moment.now >= config_.deadline) {
    const Error error = answered_
                            ? Error{Errc::timed_out, "the wait for " + config_.name + " timed out"}
                            : Error{Errc::unavailable, last_error_.message, last_error_.reason};
    if (phase_ == Phase::entering && pending_) {
      end(error);
      phase_ = Phase::abandoned;
      return;
    }
    if (create_revision_ != 0 || uncertain_) remove_own_keys();
    return end(error);
  }
  if (moment.now >= settle_at_ && (underway() || phase_ == Phase::holding)) settle(moment.now);
  if (moment.now < retry_at_) return;
  if (phase_ == Phase::entering) return send_enter(moment.now);
  if (phase_ == Phase::waiting || phase_ == Phase::holding) send_read(moment.now);
}

std::vector<ClaimAction> TurnMachine::take_actions() {
  return std::exchange(actions_, {});
}

Instant TurnMachine::timer() const {
  if (underway()) return std::min({retry_at_, settle_at_, config_.deadline});
  return phase_ == Phase::holding ? std::min(retry_at_, settle_at_) : Instant::max();
}

bool TurnMachine::ended_cleanly() const {
  if (phase_ != Phase::ended) return false;
  if (CONCLAVE_PLANTED(reuses_uncertain_key)) return true;
  // A read that is under way may delete debris, but only a key without a lease.
  return !uncertain_ && !spoilt_;
}

}  // namespace conclave::session
