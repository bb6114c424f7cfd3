#include "conclave/proxy/store_watch.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/client/core/refusals.h"
#include "conclave/client/core/verdict.h"
#include "conclave/client/core/watch_hub.h"
#include "conclave/proxy/relayed.h"

namespace conclave::proxy {
namespace {

using client::Fate;
using client::Verdict;
using etcdserverpb::ResponseHeader;
using etcdserverpb::WatchResponse;

constexpr std::string_view kWatchMethod = "/etcdserverpb.Watch/Watch";
constexpr Duration kSilenceLimit = std::chrono::seconds(4);
constexpr Duration kCheckTimeout = std::chrono::seconds(5);

}  // namespace

StoreWatch::StoreWatch(const Upstream& upstream, client::Caller& caller, const Scope& scope,
                       std::int64_t start_revision, Owner& owner)
    : upstream_(upstream),
      caller_(caller),
      scope_(scope),
      owner_(owner),
      next_revision_(start_revision) {
  upstream_.endpoints.on_stalled(alive_, [this](client::Endpoints::Index index) {
    if (stream_ && connection_.endpoint == index && upstream_.endpoints.size() > 1)
      reopen(/*endpoint_failed=*/true);
  });
  connect();
}

StoreWatch::~StoreWatch() {
  drop_stream();
  upstream_.dialer.cancel(connecting_);
}

void StoreWatch::connect() {
  if (is_paused_) {
    connects_on_resume_ = true;
  } else if (upstream_.dialer.connected()) {
    open();
  } else {
    connecting_ = upstream_.dialer.wait([this] {
      connecting_ = 0;
      open();
    });
  }
}

void StoreWatch::open() {
  connection_ = upstream_.dialer.connections().current(upstream_.endpoints.current());
  Channel& channel = upstream_.endpoints.channel(connection_.endpoint);
  stream_ = channel.open(kWatchMethod, scope_.token,
                         {.message = [this](std::string_view bytes) { received(bytes); },
                          .closed = [this](const CallStatus& status) { closed(status); }});
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(scope_.key);
  create.set_range_end(scope_.range_end);
  create.set_prev_kv(scope_.prev_kv);
  create.set_progress_notify(true);
  create.set_start_revision(next_revision_);
  stream_->send(request.SerializeAsString());
  // A server that does not answer the creation hangs or cannot be reached.
  silence_timer_.set(upstream_.executor, upstream_.executor.now() + kSilenceLimit, [this] {
    const client::Endpoints::Index silent = connection_.endpoint;
    upstream_.dialer.connections().note_silence(connection_);
    reopen(/*endpoint_failed=*/true);
    upstream_.endpoints.stalled(silent);
  });
}

void StoreWatch::drop_stream() {
  stream_.reset();
  silence_timer_.cancel();
}

void StoreWatch::reopen(bool endpoint_failed) {
  if (endpoint_failed) upstream_.endpoints.failed(connection_.endpoint);
  drop_stream();
  const bool tried_all = ++failures_ % upstream_.endpoints.size() == 0;
  const Duration pause = tried_all ? backoff_.next(upstream_.random) : Duration::zero();
  reopen_timer_.set(upstream_.executor, upstream_.executor.now() + pause, [this] { connect(); });
}

void StoreWatch::request_progress() {
  if (!stream_) return;
  etcdserverpb::WatchRequest request;
  request.mutable_progress_request();
  stream_->send(request.SerializeAsString());
}

void StoreWatch::pause() {
  if (std::exchange(is_paused_, true)) return;
  if (stream_) stream_->pause();
}

void StoreWatch::resume() {
  if (!std::exchange(is_paused_, false)) return;
  if (std::exchange(connects_on_resume_, false)) {
    connect();
  } else if (stream_) {
    stream_->resume();
  }
}

api::Reply<void> StoreWatch::check_served() const {
  constexpr Duration kElectionTime = std::chrono::seconds(2);
  if (refusals_ <= upstream_.endpoints.size()) return {};
  const bool may_be_electing = last_refusal_ == api::Refusal::no_leader &&
                               upstream_.executor.now() - first_refused_at_ < kElectionTime;
  return may_be_electing ? api::Reply<void>() : last_refusal_;
}

void StoreWatch::closed(const CallStatus& status) {
  const std::optional<api::Refusal> refusal = client::refusal_with_text(status.message);
  if (refusal && (*refusal == api::Refusal::unhealthy || *refusal == api::Refusal::no_leader)) {
    if (refusals_++ == 0) first_refused_at_ = upstream_.executor.now();
    last_refusal_ = *refusal;
  }
  const Verdict verdict = client::judge(status);
  const bool refused = verdict.fate == Fate::refused && verdict.code != Errc::unavailable;
  if (!refused && verdict.fate != Fate::token_rejected) {
    upstream_.dialer.connections().note_failure(connection_, status);
    return reopen(/*endpoint_failed=*/true);
  }
  drop_stream();
  WatchResponse response;
  response.set_created(!is_created_);
  response.set_canceled(true);
  response.set_watch_id(-1);
  response.set_cancel_reason(status_text(status));
  owner_.on_end(is_created_ && !refused ? End::token_lost : End::refused, response);
}

void StoreWatch::received(std::string_view bytes) {
  WatchResponse response;
  if (!response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return reopen(/*endpoint_failed=*/true);
  }
  if (response.created()) silence_timer_.cancel();
  if (response.canceled()) return canceled(response);
  if (response.created()) return created(response);
  const ResponseHeader& header = response.header();
  if (response.events_size() == 0) {
    const bool is_answer = response.watch_id() != watch_id_;
    if (!is_answer) next_revision_ = std::max(next_revision_, header.revision() + 1);
    return owner_.on_progress(header, is_answer);
  }
  auto& events = *response.mutable_events();
  const auto fresh = std::ranges::find_if(
      events, [this](const auto& event) { return event.kv().mod_revision() >= next_revision_; });
  events.erase(events.begin(), fresh);
  if (events.empty()) return;
  seen_revision_ = std::max(seen_revision_, events.rbegin()->kv().mod_revision());
  next_revision_ = events.rbegin()->kv().mod_revision() + 1;
  response.clear_watch_id();
  owner_.on_events(response);
}

void StoreWatch::created(const WatchResponse& response) {
  const ResponseHeader& header = response.header();
  watch_id_ = response.watch_id();
  upstream_.dialer.connections().note_answer(connection_);
  failures_ = refusals_ = 0;
  backoff_.reset();
  // A header that `etcd grpc-proxy` has made up tells nothing about the store.
  if (client::is_made_up_header(header, next_revision_)) {
    return std::exchange(is_created_, true) ? check_for_restore() : owner_.on_created(header);
  }
  upstream_.endpoints.answered_by(header.cluster_id());
  if (cluster_id_ != 0 && header.cluster_id() != cluster_id_) {
    return end_replaced(header, formatted("another cluster answers: {} instead of {}",
                                          hex(header.cluster_id()), hex(cluster_id_)));
  }
  cluster_id_ = header.cluster_id();
  if (next_revision_ == 0) next_revision_ = header.revision() + 1;
  // Either this member lags behind, or the store was restored to an earlier revision.
  if (header.revision() < seen_revision_) check_for_restore();
  seen_revision_ = std::max(seen_revision_, header.revision());
  if (!std::exchange(is_created_, true)) owner_.on_created(header);
}

void StoreWatch::canceled(const WatchResponse& response) {
  const Verdict verdict = client::judge_text(response.cancel_reason());
  if (response.compact_revision() > 0) {
    drop_stream();
    return owner_.on_end(End::compacted, response);
  }
  // A server that is shutting down may cancel watches without a reason.
  if (is_created_ && (response.cancel_reason().empty() || verdict.code == Errc::unavailable)) {
    return reopen(/*endpoint_failed=*/true);
  }
  drop_stream();
  const bool lost = is_created_ && verdict.fate == Fate::token_rejected;
  owner_.on_end(lost ? End::token_lost : End::refused, response);
}

// Sends a linearizable read to distinguish a lagging member from a restored store: a quorum
// confirms the read's revision. Permission to watch the keys implies permission to read them.
void StoreWatch::check_for_restore() {
  if (std::exchange(is_checking_, true)) return;
  etcdserverpb::RangeRequest request;
  request.set_key(scope_.key.empty() ? std::string(1, '\0') : scope_.key);
  request.set_range_end(scope_.range_end);
  request.set_count_only(true);
  caller_.call({.method = "/etcdserverpb.KV/Range",
                .message = request.SerializeAsString(),
                .kind = CallKind::read,
                .deadline = upstream_.executor.now() + kCheckTimeout},
               [this, alive = std::weak_ptr(alive_),
                seen_before = seen_revision_](const Result<std::string>& reply) {
                 if (!alive.expired()) checked(reply, seen_before);
               });
}

// Compares with the revision seen before the read was sent, since newer events may overtake the
// response.
void StoreWatch::checked(const Result<std::string>& reply, std::int64_t seen_before) {
  is_checking_ = false;
  if (!reply) {
    const Errc code = reply.error().code;
    if (code == Errc::unavailable || code == Errc::timed_out) check_for_restore();
    return;
  }
  etcdserverpb::RangeResponse response;
  if (!response.ParseFromString(*reply)) return;
  const std::int64_t revision = response.header().revision();
  if (revision >= seen_before) return;
  end_replaced(response.header(),
               formatted("the store has gone back from revision {} to {}, as after a restore",
                         seen_before, revision));
}

void StoreWatch::end_replaced(const ResponseHeader& header, const std::string& why) {
  drop_stream();
  WatchResponse response;
  *response.mutable_header() = header;
  response.set_canceled(true);
  response.set_compact_revision(std::max<std::int64_t>(header.revision(), 1));
  response.set_cancel_reason(why);
  owner_.on_end(End::replaced, response);
}

}  // namespace conclave::proxy
