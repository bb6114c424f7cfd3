#include "conclave/client/core/watch_hub.h"

#include <algorithm>
#include <array>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/client/convert.h"
#include "conclave/client/core/verdict.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::client {

namespace {

constexpr std::string_view kWatchMethod = "/etcdserverpb.Watch/Watch";
constexpr std::string_view kRangeMethod = "/etcdserverpb.KV/Range";
constexpr Duration kCheckTimeout = std::chrono::seconds(5);
constexpr std::string_view kStatusMethod = "/etcdserverpb.Maintenance/Status";
constexpr std::int64_t kWholeStream = -1;
constexpr int kTimesPassedOverMax = 3;
// A gap ends a plain watch. One that follows a read has an owner who can read again, and thousands
// of idle waiters have only such watches.
constexpr Duration kPlainProgressInterval = std::chrono::seconds(4);
constexpr Duration kFollowerProgressInterval = std::chrono::minutes(1);
// How long the watches wait for their progress at an endpoint that was taken away. It may hang.
constexpr Duration kLastProgressTimeout = std::chrono::milliseconds(300);

// conclaved gives the version of a current etcd.
bool has_sound_progress(std::string_view version) {
  std::array<int, 3> numbers{};
  for (int& number : numbers) {
    number = leading_integer<int>(version);
    version.remove_prefix(version.find('.') + 1);
  }
  return numbers >= std::array{3, 5, 13} || (numbers >= std::array{3, 4, 31} && numbers[1] == 4);
}

bool has_empty_range(const Watch& watch) {
  const bool is_open_ended = watch.range_end == std::string_view("\0", 1);
  return !watch.range_end.empty() && !is_open_ended && watch.range_end <= watch.key;
}

}  // namespace

bool is_made_up_header(const etcdserverpb::ResponseHeader& header, std::int64_t start_revision) {
  return header.cluster_id() == 0 && start_revision > 0 && header.revision() == start_revision;
}

class WatchHub::Handle final : public WatchHandle {
 public:
  Handle(WatchHub& hub, WatchId id) : hub_(&hub), alive_(hub.alive_), id_(id) {}
  ~Handle() override {
    if (!alive_.expired()) hub_->end(id_);
  }
  Handle(const Handle&) = delete;
  Handle& operator=(const Handle&) = delete;

 private:
  WatchHub* hub_;
  std::weak_ptr<bool> alive_;
  WatchId id_;
};

WatchHub::WatchHub(Executor& executor, Endpoints& endpoints, Dialer& dialer, Caller& caller,
                   Random& random, Duration dial_timeout)
    : executor_(&executor),
      endpoints_(&endpoints),
      caller_(&caller),
      silence_limit_(2 * dial_timeout),
      stream_(executor, endpoints, dialer, caller, random, kWatchMethod, kRequestBackoff,
              {.needs_it = [this] { return !entries_.empty(); },
               .opened = [this] { stream_opened(); },
               .received = [this](std::string_view bytes) { received(bytes); },
               .dropped = [this] { stream_dropped(); },
               .refused = [this](const Error& error) { fail_all(error); },
               .waits_for_password = true}) {}

WatchHub::~WatchHub() {
  stream_.drop();
}

std::unique_ptr<WatchHandle> WatchHub::watch(Watch watch, Sink sink) {
  const WatchId id = next_id_++;
  Entry& entry = entries_[id];
  entry.next_revision = watch.start_revision;
  entry.seen_revision = watch.seen_revision;
  entry.request = std::move(watch);
  entry.sink = std::make_shared<Sink>(std::move(sink));
  if (entry.next_revision < 0) {
    fail_later(id, {Errc::invalid_argument, "a watch cannot start at a negative revision"});
  } else if (stream_.is_open()) {
    create_on_stream(id);
  } else {
    stream_.open();
  }
  return std::make_unique<Handle>(*this, id);
}

bool WatchHub::can_move() const {
  constexpr Duration kRecent = std::chrono::seconds(10);
  return !stream_.is_open() || caught_up_at_ > executor_->now() - kRecent;
}

void WatchHub::prepare_move() {
  if (!can_move()) ask_progress();
}

// The answer about the progress moves the watches. Without it, a quiet watch would resume at a
// revision that may have been compacted.
void WatchHub::endpoints_changed() {
  if (!stream_.is_open() || is_leaving_ || endpoints_->is_in_rotation(stream_.endpoint())) return;
  progress_timer_.set(*executor_, executor_->now() + kLastProgressTimeout, [this] {
    is_leaving_ = false;
    schedule_progress();
    // A server that never tells the progress keeps the plain watches for as long as it answers.
    const bool never_tells = numbering_ == Numbering::by_server || *trusts_progress_ == false;
    const auto is_plain = [](const auto& one) { return one.second.request.seen_revision == 0; };
    if (!never_tells || std::ranges::none_of(entries_, is_plain)) move_to_current_endpoint();
  });
  ask_progress();
  is_leaving_ = true;
}

// A failed call takes the client to another member. No call would then notice if this one hung.
bool WatchHub::is_left_behind() const {
  const Endpoints::Index current = endpoints_->current();
  if (!endpoints_->is_in_rotation(stream_.endpoint())) return true;
  return stream_.endpoint() != current && endpoints_->channel(current).connected();
}

void WatchHub::end(WatchId id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  const Phase phase = found->second.phase;
  const std::int64_t server_id = found->second.server_id;
  entries_.erase(found);
  if (entries_.empty()) return stream_.close();
  // A watch that is still being created is cancelled when its reply comes: before that, the server
  // may not know it.
  if (phase == Phase::standing) cancel_on_stream(server_id);
}

void WatchHub::cancel_on_stream(std::int64_t server_id) {
  by_server_id_.erase(server_id);
  etcdserverpb::WatchRequest request;
  request.mutable_cancel_request()->set_watch_id(server_id);
  if (stream_.is_open()) stream_.send(request.SerializeAsString());
}

void WatchHub::schedule_progress() {
  progress_timer_.set(*executor_, executor_->now() + kPlainProgressInterval, [this] {
    schedule_progress();
    const auto is_plain = [](const auto& one) { return one.second.request.seen_revision == 0; };
    // The former member has not told its progress. Followers can do without it: if their revision
    // was compacted, they read everything again.
    const bool is_unanswered = progress_asked_at_ > caught_up_at_;
    if (is_left_behind() && is_unanswered && std::ranges::none_of(entries_, is_plain))
      return move_to_current_endpoint();
    if (executor_->now() >= progress_asked_at_ + kFollowerProgressInterval || is_left_behind() ||
        std::ranges::any_of(entries_, is_plain)) {
      ask_progress();
    }
  });
}

void WatchHub::ask_progress() {
  progress_asked_at_ = executor_->now();
  // `etcd grpc-proxy` reports the version of the store behind it, but has no requests for progress.
  if (numbering_ != Numbering::by_hub) return;
  if (!trusts_progress_->has_value()) return ask_version();
  if (*trusts_progress_ == false) return;
  for (auto& [id, entry] : entries_) entry.is_asked = entry.phase == Phase::standing;
  etcdserverpb::WatchRequest request;
  request.mutable_progress_request();
  stream_.send(request.SerializeAsString());
}

// The question bypasses the Caller, because its failure is no failure of the user's.
void WatchHub::ask_version() {
  if (is_leaving_) return;  // a call would make a new connection to that endpoint
  endpoints_->channel(stream_.endpoint())
      .unary(kStatusMethod, {}, stream_.token(), executor_->now() + kPlainProgressInterval,
             [this, same_stream = std::weak_ptr(trusts_progress_)](const CallStatus& status,
                                                                   std::string_view bytes) {
               if (same_stream.expired()) return;
               etcdserverpb::StatusResponse reply;
               if (status.code == 0 && reply.ParseFromString(std::string(bytes))) {
                 *trusts_progress_ = has_sound_progress(reply.version());
               } else if (status.message.starts_with("etcdserver: ") &&
                          judge(status).code == Errc::permission_denied) {
                 // The releases with the fault tell their status to everybody.
                 *trusts_progress_ = true;
               }
               if (trusts_progress_->has_value()) ask_progress();
             });
}

void WatchHub::advance(Entry& entry, std::int64_t revision) const {
  if (*trusts_progress_ != true || revision < entry.seen_revision || !entry.fragments.empty())
    return;
  entry.next_revision = std::max(entry.next_revision, revision + 1);
  entry.seen_revision = revision;
}

void WatchHub::on_stream_progress(std::int64_t revision) {
  if (*trusts_progress_ != true) return;
  for (auto& [id, entry] : entries_) {
    if (entry.is_asked && entry.phase == Phase::standing) advance(entry, revision);
  }
  caught_up_at_ = executor_->now();
  if (is_left_behind()) move_to_current_endpoint();
}

void WatchHub::stream_opened() {
  CONCLAVE_CHECK(creating_.empty() && unsent_.empty(), "a new stream has no open creation");
  trusts_progress_ = std::make_shared<std::optional<bool>>();
  caught_up_at_ = progress_asked_at_ = executor_->now();
  schedule_progress();
  // Creations that got no answer go last, so that they cannot hold up the others on every stream.
  std::vector<std::pair<std::optional<Instant>, WatchId>> order;
  for (const auto& [id, entry] : entries_) {
    if (entry.next_revision >= 0) order.emplace_back(entry.unanswered_at, id);
  }
  std::ranges::sort(order);
  for (const auto& [unanswered_at, id] : order) create_on_stream(id);
}

void WatchHub::create_on_stream(WatchId id) {
  Entry& entry = entries_.at(id);
  CONCLAVE_CHECK(entry.phase == Phase::waiting, "a watch is created once on each stream");
  entry.phase = Phase::creating;
  unsent_.push_back(id);
  send_creations();
}

void WatchHub::send_creations() {
  while (!unsent_.empty() && (creating_.empty() || !creates_one_at_a_time_)) {
    const auto found = entries_.find(unsent_.front());
    unsent_.pop_front();
    if (found == entries_.end()) continue;
    const auto& [id, entry] = *found;
    etcdserverpb::WatchRequest request;
    *request.mutable_create_request() = to_wire(entry.request);
    request.mutable_create_request()->set_watch_id(id);
    request.mutable_create_request()->set_start_revision(entry.next_revision);
    stream_.send(request.SerializeAsString());
    creating_.push_back(id);
    watch_for_silence();
  }
}

// A server that does not answer the request to create a watch is frozen or cut off, so the hub
// leaves it.
void WatchHub::watch_for_silence() {
  if (creating_.empty()) return silence_timer_.cancel();
  silence_timer_.set(*executor_, executor_->now() + silence_limit_, [this] { on_silence(); });
}

// `etcd grpc-proxy` may serve other watches and yet never answer one creation. Each attempt at that
// creation costs all watches their stream, so the hub gives up after a few.
void WatchHub::on_silence() {
  const WatchId id = creating_.front();
  const bool has_accepted_others = numbering_ == Numbering::by_server;
  stream_.leave_silent_endpoint();
  const auto found = entries_.find(id);
  if (!creates_one_at_a_time_ || found == entries_.end()) return;
  Entry& entry = found->second;
  entry.unanswered_at = executor_->now();
  if (!has_accepted_others || ++entry.times_passed_over < kTimesPassedOverMax) return;
  finish(id, {.kind = WatchNotice::Kind::failed,
              .error = {Errc::unavailable,
                        "the server accepts other watches, but does not answer this one"}});
}

void WatchHub::stream_dropped() {
  creating_.clear();
  unsent_.clear();
  numbering_ = Numbering::unknown;
  early_answers_.clear();
  by_server_id_.clear();
  trusts_progress_.reset();
  is_leaving_ = false;
  progress_timer_.cancel();
  silence_timer_.cancel();
  for (auto& [id, entry] : entries_) {
    entry.phase = Phase::waiting;
    entry.is_asked = false;
    entry.fragments.clear();
  }
}

void WatchHub::received(std::string_view bytes) {
  etcdserverpb::WatchResponse reply;
  if (!reply.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return stream_.leave_endpoint();
  }
  if (is_repeated_acceptance(reply)) return;
  if (numbering_ == Numbering::unknown && reply.created()) return learn_numbering(std::move(reply));
  dispatch(reply);
}

// Whether `reply` accepts a watch although it cannot be the answer to any open creation.
bool WatchHub::is_repeated_acceptance(const etcdserverpb::WatchResponse& reply) const {
  if (!reply.created() || reply.canceled()) return false;
  if (creating_.empty() || by_server_id_.contains(reply.watch_id())) return true;
  const auto named = entries_.find(reply.watch_id());
  return named != entries_.end() && named->second.phase == Phase::standing;
}

// A refusal has the id -1 from every kind of server, and etcd's proxy may send it ahead of the
// answers to older creations. So refusals wait until the kind of server is known, or until every
// open creation is refused. Among themselves, refusals are always in order.
void WatchHub::learn_numbering(etcdserverpb::WatchResponse answer) {
  if (answer.watch_id() >= kFirstId) {
    numbering_ = Numbering::by_hub;
    creates_one_at_a_time_ = false;
  } else if (!answer.canceled()) {
    numbering_ = Numbering::by_server;
    creates_one_at_a_time_ = true;
    if (creating_.size() > 1) {
      // The answer could belong to any of the open creations, so all begin again on a new stream.
      stream_.close();
      return stream_.open();
    }
  }
  early_answers_.push_back(std::move(answer));
  if (numbering_ == Numbering::unknown && early_answers_.size() < creating_.size()) {
    return watch_for_silence();
  }
  // A sink may end the stream, or destroy the hub.
  const std::weak_ptr same_stream = trusts_progress_;
  for (etcdserverpb::WatchResponse& early : std::exchange(early_answers_, {})) {
    if (!same_stream.expired()) dispatch(early);
  }
}

void WatchHub::dispatch(etcdserverpb::WatchResponse& reply) {
  WatchId id = reply.watch_id();
  if (reply.created()) {
    id = take_creating(id);
    watch_for_silence();
    send_creations();
    if (!reply.canceled()) {
      stream_.succeeded();
      return on_created(id, reply);
    }
  } else if (numbering_ == Numbering::by_server) {
    const auto found = by_server_id_.find(id);
    if (found == by_server_id_.end()) return;
    id = found->second;
  }
  if (id == kWholeStream && !reply.canceled()) return on_stream_progress(reply.header().revision());
  if (!entries_.contains(id)) return;
  if (reply.canceled()) return on_canceled(id, reply);
  if (reply.events_size() > 0 || reply.fragment() || !entries_.at(id).fragments.empty()) {
    return on_events(id, reply);
  }
  on_progress(id, reply.header());
}

// The reply to a refused create request has the id -1; it belongs to the oldest unanswered request.
WatchHub::WatchId WatchHub::take_creating(WatchId named) {
  auto found = std::ranges::find(creating_, named);
  if (found == creating_.end()) found = creating_.begin();
  if (found == creating_.end()) return named;
  const WatchId id = *found;
  creating_.erase(found);
  return id;
}

void WatchHub::on_created(WatchId id, const etcdserverpb::WatchResponse& reply) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return cancel_on_stream(reply.watch_id());
  Entry& entry = found->second;
  entry.phase = Phase::standing;
  entry.server_id = reply.watch_id();
  entry.token_renewed = false;
  entry.unanswered_at.reset();
  entry.times_passed_over = 0;
  if (numbering_ == Numbering::by_server) by_server_id_[entry.server_id] = id;
  if (is_made_up_header(reply.header(), entry.next_revision)) {
    if (!std::exchange(entry.announced, true)) {
      return deliver(entry,
                     {.kind = WatchNotice::Kind::created, .revision = entry.next_revision - 1});
    }
    // Only a read can tell whether the watch has resumed in the same store.
    doubted_[id] = entry.seen_revision;
    return check_doubted();
  }
  const ResponseHeader header = from_wire(reply.header());
  endpoints_->answered_by(header.cluster_id);
  if (entry.cluster_id != 0 && header.cluster_id != entry.cluster_id) {
    return end_in_other_cluster(id, header);
  }
  entry.cluster_id = header.cluster_id;
  if (entry.next_revision == 0) entry.next_revision = header.revision + 1;
  if (header.revision < entry.seen_revision) {
    doubted_[id] = entry.seen_revision;
    check_doubted();
  }
  entry.seen_revision = std::max(entry.seen_revision, header.revision);
  if (std::exchange(entry.announced, true)) return;
  deliver(entry,
          {.kind = WatchNotice::Kind::created, .revision = header.revision, .header = header});
}

// Uses a linearizable read, which needs a quorum, to tell a lagging member from a restored store.
// It reads a watched key, because a user who may watch a key may also read it.
void WatchHub::check_doubted() {
  std::erase_if(doubted_, [this](const auto& doubt) { return !entries_.contains(doubt.first); });
  if (checking_ || doubted_.empty()) return;
  checking_ = true;
  const Watch& watch = entries_.at(doubted_.begin()->first).request;
  count_keys(watch, [this, doubted = std::exchange(doubted_, {})](
                        const Result<std::string>& bytes) { checked(doubted, bytes); });
}

void WatchHub::count_keys(const Watch& watch, Caller::Done done) {
  etcdserverpb::RangeRequest request;
  request.set_key(watch.key);
  request.set_range_end(watch.range_end);
  request.set_count_only(true);
  caller_->call({.method = std::string(kRangeMethod),
                 .message = request.SerializeAsString(),
                 .kind = CallKind::read,
                 .deadline = executor_->now() + kCheckTimeout},
                [done = std::move(done), alive = std::weak_ptr(alive_)](Result<std::string> bytes) {
                  if (!alive.expired()) done(std::move(bytes));
                });
}

void WatchHub::checked(const std::map<WatchId, std::int64_t>& doubted,
                       const Result<std::string>& bytes) {
  checking_ = false;
  if (!bytes) {
    const Errc code = bytes.error().code;
    // There was no answer, so nothing is known yet.
    if (code == Errc::unavailable || code == Errc::timed_out) {
      doubted_.insert(doubted.begin(), doubted.end());
    }
    return check_doubted();
  }
  etcdserverpb::RangeResponse reply;
  if (!reply.ParseFromString(*bytes)) return;
  const ResponseHeader header = from_wire(reply.header());
  const std::weak_ptr<bool> alive = alive_;
  for (const auto& [id, seen] : doubted) {
    if (alive.expired()) return;
    if (!entries_.contains(id)) continue;
    const std::uint64_t cluster_id = entries_.at(id).cluster_id;
    if (cluster_id != 0 && header.cluster_id != 0 && header.cluster_id != cluster_id) {
      endpoints_->answered_by(header.cluster_id);
      end_in_other_cluster(id, header);
    } else if (header.revision < seen) {
      end_replaced(id, header,
                   formatted("the store has gone back from revision {} to {}, as after a restore",
                             seen, header.revision));
    }
  }
  if (!alive.expired()) check_doubted();
}

void WatchHub::end_in_other_cluster(WatchId id, const ResponseHeader& header) {
  end_replaced(id, header,
               formatted("another cluster answers: {} instead of {}", hex(header.cluster_id),
                         hex(entries_.at(id).cluster_id)));
}

void WatchHub::end_replaced(WatchId id, const ResponseHeader& header, const std::string& why) {
  finish(id, {.kind = WatchNotice::Kind::compacted,
              .revision = header.revision,
              .compact_revision = header.revision,
              .error = {Errc::compacted, why, ErrorReason::store_replaced},
              .header = header});
}

void WatchHub::on_events(WatchId id, etcdserverpb::WatchResponse& reply) {
  Entry& entry = entries_.at(id);
  for (mvccpb::Event& event : *reply.mutable_events()) {
    if (event.kv().mod_revision() >= entry.next_revision) {
      entry.fragments.push_back(from_wire(event));
    }
  }
  if (reply.fragment() || entry.fragments.empty()) return;
  WatchNotice notice{.kind = WatchNotice::Kind::events};
  notice.events.swap(entry.fragments);
  // While a watch catches up, the revision in the header is ahead of the events.
  notice.revision = notice.events.back().kv.mod_revision;
  notice.header = from_wire(reply.header());
  entry.next_revision = notice.revision + 1;
  entry.seen_revision = std::max(entry.seen_revision, notice.revision);
  deliver(entry, notice);
}

void WatchHub::on_progress(WatchId id, const etcdserverpb::ResponseHeader& header) {
  Entry& entry = entries_.at(id);
  const std::int64_t revision = header.revision();
  advance(entry, revision);
  deliver(entry,
          {.kind = WatchNotice::Kind::progress, .revision = revision, .header = from_wire(header)});
}

void WatchHub::on_canceled(WatchId id, const etcdserverpb::WatchResponse& reply) {
  Entry& entry = entries_.at(id);
  const Verdict verdict = judge_text(reply.cancel_reason());
  if (reply.compact_revision() > 0 || verdict.code == Errc::compacted) {
    return finish(id, {.kind = WatchNotice::Kind::compacted,
                       .revision = reply.header().revision(),
                       .compact_revision = reply.compact_revision(),
                       .error = {Errc::compacted, "required revision has been compacted"},
                       .header = from_wire(reply.header())});
  }
  if (verdict.code == Errc::permission_denied && caller_->has_credentials()) {
    // A server that has restarted does not know the old token, and may answer this.
    if (!std::exchange(entry.token_renewed, true) || verdict.fate == Fate::token_rejected) {
      return stream_.renew_token();
    }
    if (stream_.has_signed_token()) return check_denied(id);
  }
  if (verdict.fate == Fate::refused && !reply.cancel_reason().empty()) {
    return finish(
        id, {.kind = WatchNotice::Kind::failed, .error = verdict.error(reply.cancel_reason())});
  }
  // `etcd grpc-proxy` gives no reason when it refuses such a range.
  if (has_empty_range(entry.request)) {
    return finish(id, {.kind = WatchNotice::Kind::failed,
                       .error = {Errc::invalid_argument, "the range of the watch is empty"}});
  }
  stream_.leave_endpoint();
}

// Older releases of etcd also deny a watch whose token is merely outdated. A read tells the two
// apart, since the Caller repeats it with new tokens.
void WatchHub::check_denied(WatchId id) {
  Entry& entry = entries_.at(id);
  entry.phase = Phase::waiting;
  count_keys(entry.request, [this, id](const Result<std::string>& read) {
    const auto found = entries_.find(id);
    if (found == entries_.end() || found->second.phase != Phase::waiting) return;
    if (!read && read.error().code == Errc::permission_denied) {
      return finish(id, {.kind = WatchNotice::Kind::failed, .error = read.error()});
    }
    if (stream_.is_open()) stream_.renew_token();
  });
}

// The sink may end this watch or any other. So it is kept alive during the call, and the hub uses
// no entry after it.
void WatchHub::deliver(const Entry& entry, const WatchNotice& notice) {
  const std::shared_ptr<Sink> sink = entry.sink;
  (*sink)(notice);
}

void WatchHub::finish(WatchId id, const WatchNotice& notice) {
  const Entry& entry = entries_.at(id);
  const std::shared_ptr<Sink> sink = entry.sink;
  const Get range{.key = entry.request.key, .range_end = entry.request.range_end};
  // Servers keep a compacted watch until its client cancels it. Until then they answer no request
  // for progress on its stream, and `etcd grpc-proxy` lets new watches join it and get no events.
  if (entry.phase == Phase::standing) cancel_on_stream(entry.server_id);
  entries_.erase(id);
  if (entries_.empty()) stream_.drop();
  const std::weak_ptr<bool> alive = alive_;
  if (is_refusal_expected_by([&] { (*sink)(notice); }) || alive.expired()) return;
  if (stream_.monitor() != nullptr && notice.kind == WatchNotice::Kind::failed) {
    stream_.monitor()->failed(kRangeMethod, encode_request(range), notice.error);
  }
}

void WatchHub::fail_later(WatchId id, Error error) {
  executor_->post([this, alive = std::weak_ptr(alive_), id, error = std::move(error)] {
    if (alive.expired() || !entries_.contains(id)) return;
    finish(id, {.kind = WatchNotice::Kind::failed, .error = error});
  });
}

void WatchHub::fail_all(const Error& error) {
  for (const auto& [id, entry] : entries_) fail_later(id, error);
}

}  // namespace conclave::client
