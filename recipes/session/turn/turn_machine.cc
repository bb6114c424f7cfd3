#include "conclave/session/turn/turn_machine.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/session/planted_bugs.h"
#include "conclave/session/session_machine.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::session {
namespace {

// So many waiters at most watch the whole queue, and hear of each release.
constexpr std::size_t kFirstInLine = 4;
// Each read walks the whole queue, and the fast path needs one read more. Behind
// so many contenders, its wait outlasts kFastPathWait anyway.
constexpr std::int64_t kLongQueue = 2000;

Watch watch_of_key(std::string key, std::int64_t after) {
  return {.key = std::move(key), .start_revision = after + 1, .seen_revision = after};
}

// A key that was overwritten without its lease no longer stands for a contender.
bool ends_contender(const Event& event) {
  return event.type == Event::Type::erase || event.kv.lease == 0;
}

bool is_deletion(const Event& event) {
  return event.type == Event::Type::erase;
}

// A turn that enters with its own key adopts that key from a holder who still relies on it, such
// as a paused leader. It must not remove the key because of a refusal, so it asks again.
bool outlasts(const Error& error, const TurnConfig& config, const std::string& key) {
  return is_transient(error.code) || (config.enters_with == key && error.code != Errc::not_found);
}

}  // namespace

TurnMachine::TurnMachine(TurnConfig config)
    : ClaimMachine(config.name, config.deadline),
      config_(std::move(config)),
      entries_(config_),
      plain_entry_(!config_.only_if_free) {
  settled_ = !config_.has_fast_path;
}

void TurnMachine::start(Moment moment) {
  CONCLAVE_CHECK(phase_ == Phase::idle, "a turn starts once");
  if (std::ranges::any_of(entries_, [](const QueueEntry& entry) { return entry.name.empty(); })) {
    return end({Errc::invalid_argument, "a name must not be empty"});
  }
  if (entries_.size() > kMostNames) {
    return end({Errc::invalid_argument,
                "at most " + std::to_string(kMostNames) + " locks can be taken at once"});
  }
  if (!moment.session_valid()) return end({Errc::session_lost, "the session is lost"});
  phase_ = Phase::entering;
  if (!settled_) settle_at_ = moment.now + kFastPathWait;
  send_enter(moment.now);
}

void TurnMachine::send_enter(Instant now) {
  send(now, entries_.enter_txn(config_, plain_entry_));
}

void TurnMachine::send_read(Instant now, const std::string& debris) {
  stop_following();
  send(now, entries_.read_txn(create_revision_, debris));
}

void TurnMachine::on_answer(Moment moment, const Result<TxnResult>& answer) {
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
    if (!outlasts(error, config_, key())) {
      const bool lease_gone = error.code == Errc::not_found;
      spoilt_ = true;
      if (uncertain_ || error.code == Errc::resource_exhausted) remove_own_keys();
      return end(lease_gone ? Error{Errc::session_lost, error.message} : error);
    }
    if (error.code != Errc::unavailable) uncertain_ = true;
    return retry(moment.now, error);
  }
  if (!answer->succeeded) return on_refused_entry(moment, *answer);
  const QueueEntries::Reads pages = entries_.reads_at(*answer, 0);
  create_revision_ = answer->revision;
  if (pages.empty()) {
    remove_own_keys();
    return end(malformed_answer());
  }
  watch_own(answer->revision);
  decide(moment, pages);
}

// A restore can bring back the key of an earlier contender that had our nonce, and that one may
// have been a reader. Returns whether the entry has found such a key.
bool TurnMachine::remove_earlier_keys(const TxnResult& answer) {
  if (!config_.has_fast_path || CONCLAVE_PLANTED(adopts_earlier_key)) return false;
  bool found = false;
  for (const OpResult& own : entries_.reads_at(answer, 0)) {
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
  create_revision_ = entries_.found_revision(answer);
  if (create_revision_ != 0) {
    // An earlier attempt, whose answer was lost, has created the key.
    watch_own(answer.revision);
    phase_ = Phase::waiting;
    return send_read(moment.now);
  }
  const QueueEntries::Reads pages = entries_.reads_at(answer, entries_.size());
  if (plain_entry_ || pages.empty()) {
    if (uncertain_) remove_own_keys();
    if (config_.enters_with.empty()) return end(malformed_answer());
    return end({Errc::mismatch, config_.enters_with + " is gone"});
  }
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    if (entries_.find_ahead(entries_[i], page_of(pages[i])) == nullptr) continue;
    if (uncertain_) remove_own_keys();
    return end({Errc::would_block, entries_[i].name + " is taken"});
  }
  // Only keys of nested names exist, or readers beside a reader. They are not in the way, but they
  // make the compare fail.
  plain_entry_ = true;
  send_enter(moment.now);
}

void TurnMachine::on_read(Moment moment, const Result<TxnResult>& answer) {
  if (!answer) {
    // etcd 3.4 refuses all transactions while it is full, also those that only read.
    if (outlasts(answer.error(), config_, key()) || machine::is_store_full(answer.error()) ||
        phase_ == Phase::holding) {
      return retry(moment.now, answer.error());
    }
    remove_own_keys();
    return end(answer.error());
  }
  // The reads are the last operations, after a deletion perhaps.
  const std::size_t count = answer->results.size();
  const QueueEntries::Reads own = entries_.reads_at(*answer, count - 2 * entries_.size());
  const QueueEntries::Reads pages = entries_.reads_at(*answer, count - entries_.size());
  if (own.empty() || pages.empty()) return retry(moment.now, malformed_answer());
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    const std::vector<KeyValue>& found = page_of(own[i]).kvs;
    const bool deleted = found.empty() || found.front().create_revision != create_revision_;
    if (deleted && config_.has_fast_path && underway() && answer->revision < read_revision_) {
      spoilt_ = true;
      remove_own_keys();
      return end({Errc::session_lost, "the store was wiped or restored"});
    }
    if (deleted || found.front().lease == 0) taken_away(moment, entries_[i], !deleted);
    if (phase_ == Phase::ended) return;
  }
  watch_own(answer->revision);
  if (phase_ == Phase::waiting) decide(moment, pages);
}

// Decides who is next: at some revision our keys exist, and each page has the keys of its queue
// that are older, the nearest first.
void TurnMachine::decide(Moment moment, QueueEntries::Reads pages) {
  phase_ = Phase::waiting;
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    const KeyValue* ahead = entries_.find_ahead(entries_[i], page_of(pages[i]));
    if (ahead != nullptr) return wait_behind(moment.now, entries_[i], *ahead, page_of(pages[i]));
  }
  bool more = false;
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    QueueEntry& entry = entries_[i];
    const GetResult& page = page_of(pages[i]);
    const auto debris = std::ranges::find_if(page.kvs, [&](const KeyValue& kv) {
      return kv.key != entry.key && is_debris(entry.prefix, kv.key, kv.lease);
    });
    if (debris != page.kvs.end() && !CONCLAVE_PLANTED(pass_over_debris)) {
      return send_read(moment.now, debris->key);
    }
    if (config_.shared && !page.kvs.empty()) entry.horizon = page.kvs.back().create_revision;
    more = more || page.more;
  }
  if (more && !(config_.shared && CONCLAVE_PLANTED(reader_reads_one_page))) {
    entries_.enlarge_pages();
    return send_read(moment.now);
  }
  if (!moment.session_valid() && !CONCLAVE_PLANTED(ignore_expiry)) {
    return end({Errc::session_lost, "the session ran out while waiting"});
  }
  grant(moment.now);
}

void TurnMachine::grant(Instant now) {
  phase_ = Phase::holding;
  if (!settled_) settle_at_ = now + kFastPathHold;
  stop_following();
  actions_.emplace_back(StopWatch{kPredecessor});
  actions_.emplace_back(Granted{{create_revision_}});
}

void TurnMachine::wait_behind(Instant now, QueueEntry& entry, const KeyValue& ahead,
                              const GetResult& page) {
  if (config_.only_if_free) {
    remove_own_keys();
    return end({Errc::would_block, entry.name + " is taken"});
  }
  if (config_.shared) {
    entry.horizon = ahead.create_revision;
    awaited_prefix_ = entry.prefix;
  }
  const bool moved = std::exchange(predecessor_, ahead.key) != ahead.key;
  if (settled_) {
    watch_predecessor();
  } else if (page.more && page.count > kLongQueue) {
    settle(now);
  } else if (!following_) {
    follow(entry, page);
  }
  const auto in_the_way = [&](const KeyValue& kv) { return entries_.is_ahead(entry, kv); };
  const bool far = std::ranges::count_if(page.kvs, in_the_way) > 1;
  if (moved || settled_) actions_.emplace_back(Waiting{ahead.key, far});
}

void TurnMachine::follow(const QueueEntry& entry, const GetResult& page) {
  // Only a reader is freed by a put: the downgrade.
  Watch watch{.key = predecessor_, .no_put = !config_.shared};
  const bool complete = !page.more || CONCLAVE_PLANTED(follows_part_of_queue);
  // A reader's page leaves out the readers between it and the writer.
  const auto keys = config_.shared ? static_cast<std::size_t>(page.count) : page.kvs.size();
  older_.reset();
  if (complete && keys <= kFirstInLine + (config_.shared ? 1 : 0) && entries_.size() == 1) {
    watch.key = entry.prefix;
    watch.range_end = prefix_end(entry.prefix);
    older_ = GetResult();
    older_->kvs = page.kvs;
  }
  following_ = true;
  actions_.emplace_back(Follow{std::move(watch), read_revision_});
}

void TurnMachine::on_followed(Moment moment, const WatchNotice& notice) {
  if (!following_) return;
  const bool began = notice.kind == WatchNotice::Kind::created;
  if (moment.now >= settle_at_ || (!began && notice.kind != WatchNotice::Kind::events)) {
    settled_ = true;
    settle_at_ = Instant::max();
    return send_read(moment.now);
  }
  if (began && (notice.revision <= read_revision_ || CONCLAVE_PLANTED(follower_overlooks_gap))) {
    return;
  }
  if (began || !older_) return send_read(moment.now);
  judge(moment, std::exchange(older_, std::nullopt).value(), notice.events);
}

// `events` are whole revisions: a hand-over deletes the holder's key and ours in the same one.
void TurnMachine::judge(Moment moment, GetResult older, const std::vector<Event>& events) {
  QueueEntry& entry = entries_.front();
  for (const Event& event : events) {
    if (event.kv.key == entry.key && ends_contender(event)) {
      return taken_away(moment, entry, !is_deletion(event));
    }
    const auto known = std::ranges::find(older.kvs, event.kv.key, &KeyValue::key);
    if (known == older.kvs.end()) continue;
    if (!is_deletion(event)) {
      *known = event.kv;
    } else if (known == older.kvs.begin() && CONCLAVE_PLANTED(predecessor_stands_for_all)) {
      older.kvs.clear();
    } else {
      older.kvs.erase(known);
    }
    if (older.kvs.empty() && CONCLAVE_PLANTED(judges_single_events)) break;
  }
  const OpResult page = older;
  older_ = std::move(older);
  decide(moment, QueueEntries::Reads(&page, 1));
  granted_unread_ = phase_ == Phase::holding;
}

void TurnMachine::settle(Instant now) {
  settled_ = true;
  settle_at_ = Instant::max();
  stop_following();
  // The answer to a request starts the watches.
  if (phase_ == Phase::entering || pending_ || retry_at_ != Instant::max()) return;
  if (phase_ == Phase::holding && CONCLAVE_PLANTED(holder_never_watches)) return;
  if (granted_unread_) return send_read(now);
  watch_own(read_revision_);
  if (phase_ == Phase::waiting) watch_predecessor();
}

void TurnMachine::watch_predecessor() {
  actions_.emplace_back(StartWatch{kPredecessor, watch_of_key(predecessor_, read_revision_)});
}

void TurnMachine::watch_own(std::int64_t after) {
  read_revision_ = after;
  if (!settled_) return;
  for (QueueEntry& entry : entries_) {
    if (entry.gone || std::exchange(entry.watched, true)) continue;
    actions_.emplace_back(StartWatch{entry.watch, watch_of_key(entry.key, after)});
  }
}

void TurnMachine::stop_own_watches() {
  for (const QueueEntry& entry : entries_) actions_.emplace_back(StopWatch{entry.watch});
}

void TurnMachine::on_watch(Moment moment, WatchId watch, const WatchNotice& notice) {
  if (phase_ != Phase::waiting && phase_ != Phase::holding) return;
  if (watch == kFollowed) return on_followed(moment, notice);
  const auto entry = std::ranges::find(entries_, watch, &QueueEntry::watch);
  const bool own = entry != entries_.end();
  if (own && CONCLAVE_PLANTED(wait_on_predecessor_only)) return;
  switch (notice.kind) {
    case WatchNotice::Kind::created:
    case WatchNotice::Kind::progress:
      return;
    case WatchNotice::Kind::events: {
      const bool erased = std::ranges::any_of(notice.events, is_deletion);
      const bool gone = std::ranges::any_of(notice.events, ends_contender);
      if (own && gone) return taken_away(moment, *entry, !erased);
      const bool downgraded = !own && config_.shared && !notice.events.empty() &&
                              is_reader(awaited_prefix_, notice.events.back().kv) &&
                              !CONCLAVE_PLANTED(reader_misses_downgrade);
      if (!gone && !downgraded) return;
      break;
    }
    case WatchNotice::Kind::compacted:
    case WatchNotice::Kind::failed:
      break;
  }
  // The predecessor is gone, or the watch has ended and we may have missed something: read again.
  if (own) entry->watched = false;
  actions_.emplace_back(StopWatch{watch});
  if (notice.kind == WatchNotice::Kind::failed) {
    if (!pending_) retry(moment.now, notice.error);
    return;
  }
  if (!own && CONCLAVE_PLANTED(wait_on_predecessor_only)) return grant(moment.now);
  send_read(moment.now);
}

void TurnMachine::taken_away(Moment moment, QueueEntry& entry, bool overwritten) {
  if (std::exchange(entry.gone, true)) return;
  spoilt_ = true;
  if (overwritten || uncertain_) {
    actions_.emplace_back(RemoveKey{entry.key, create_revision_, uncertain_});
  }
  Error gone{
      Errc::not_held,
      (overwritten ? "somebody else has overwritten " : "somebody else has deleted ") + entry.key};
  // When a lease expires, the store deletes its keys. If this process was paused, the machine may
  // see the deletion before the session notices the expiry.
  const bool has_expired = !moment.session_valid();
  if (phase_ == Phase::holding) {
    if (has_expired) gone = overdue_renewal_error();
    if (std::ranges::all_of(entries_, &QueueEntry::gone)) phase_ = Phase::ended;
    actions_.emplace_back(StopWatch{entry.watch});
    if (!std::exchange(lost_, true)) actions_.emplace_back(ClaimLost{gone});
    if (CONCLAVE_PLANTED(set_drops_all_on_loss)) release();
    return;
  }
  remove_own_keys();
  if (has_expired) return end({Errc::session_lost, "the session ran out while waiting"});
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

void TurnMachine::leave(Error error) {
  if (phase_ == Phase::entering && pending_) {
    end(std::move(error));
    phase_ = Phase::abandoned;
    return;
  }
  if (create_revision_ != 0 || uncertain_) remove_own_keys();
  end(std::move(error));
}

void TurnMachine::settle_abandoned(const Result<TxnResult>& answer) {
  if (!answer) {
    spoilt_ = true;
    const Errc code = answer.error().code;
    if (code == Errc::resource_exhausted) return remove_own_keys();
    if (is_transient(code) && code != Errc::unavailable) uncertain_ = true;
  } else if (answer->succeeded) {
    create_revision_ = answer->revision;
  } else {
    create_revision_ = entries_.found_revision(*answer);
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
  for (const QueueEntry& entry : entries_) {
    if (!entry.gone) actions_.emplace_back(RemoveKey{entry.key, create_revision_, uncertain_});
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
  if (underway() && moment.now >= config_.deadline) return leave(timeout_error());
  if (moment.now >= settle_at_ && (underway() || phase_ == Phase::holding)) settle(moment.now);
  if (moment.now < retry_at_) return;
  if (phase_ == Phase::entering) return send_enter(moment.now);
  if (phase_ == Phase::waiting || phase_ == Phase::holding) send_read(moment.now);
}

bool TurnMachine::ended_cleanly() const {
  if (phase_ != Phase::ended) return false;
  if (CONCLAVE_PLANTED(reuses_uncertain_key)) return true;
  // A read that is under way may delete debris, but only a key without a lease.
  return !uncertain_ && !spoilt_;
}

}  // namespace conclave::session
