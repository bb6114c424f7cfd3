#include "conclave/client/core/renewer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/costly_check.h"
#include "conclave/base/timeout.h"
#include "conclave/client/convert.h"

namespace conclave::client {

namespace {

constexpr std::string_view kKeepAliveMethod = "/etcdserverpb.Lease/LeaseKeepAlive";
// All renewals share a stream, so one caller with a short deadline must not end it for the others.
constexpr Duration kLeastPatience = std::chrono::milliseconds(250);
constexpr std::size_t kFormerStreamsMax = 4;

}  // namespace

Renewer::Renewer(Executor& executor, Endpoints& endpoints, Dialer& dialer, Caller& caller,
                 Random& random, Duration dial_timeout)
    : executor_(&executor),
      endpoints_(&endpoints),
      silence_limit_(dial_timeout),
      // The pauses are short, because leases can expire during them.
      stream_(
          executor, endpoints, dialer, caller, random, kKeepAliveMethod, kConnectBackoff,
          {.needs_it = [this] { return !requests_.empty(); },
           .opened =
               [this] {
                 for (const auto& [id, request] : requests_) send(id);
               },
           .received = [this](std::string_view bytes) { received(bytes); },
           .dropped = [this] { stream_dropped(); },
           .refused = [this](const Error& error) { fail_all(error); },
           .left = [this](ReconnectingStream::SilentStream silent) { keep(std::move(silent)); }}) {}

void Renewer::renew(LeaseId id, Instant deadline, Done done) {
  const RequestId request_id = next_id_++;
  const Instant now = executor_->now();
  deadline = std::clamp(deadline, now, now + Timeout::kLongest);
  Request& request = requests_[request_id];
  request.lease = id;
  request.sent_at = now;
  request.done = std::move(done);
  request.deadline_timer.set(*executor_, deadline,
                             [this, request_id] { deadline_passed(request_id); });
  // Leave a silent server early enough to ask the others before the deadline.
  request.patience = std::max(std::min(silence_limit_, (deadline - now) / 8), kLeastPatience);
  // A slow cluster gets longer, but the lease must still outlast a member that freezes.
  const Duration needed = std::min(renewal_timeout_.length(now), (deadline - now) / 4);
  request.patience = std::max(request.patience, needed);
  request.silence_timer.set(*executor_, now + request.patience,
                            [this, request_id] { silent(request_id); });
  if (stream_.is_open()) {
    send(request_id);
  } else {
    stream_.open();
  }
}

void Renewer::send(RequestId id) {
  Request& request = requests_.at(id);
  const LeaseId lease = request.lease;
  request.sent_at = executor_->now();
  etcdserverpb::LeaseKeepAliveRequest message;
  message.set_id(lease);
  std::deque<RequestId>& sent = unanswered_[lease];
  CONCLAVE_CHECK(sent.empty() || sent.back() < id, "renewals go on a stream once, and in order");
  sent.push_back(id);
  stream_.send(message.SerializeAsString());
}

void Renewer::stream_dropped() {
  unanswered_.clear();
  std::erase_if(requests_, [](const auto& entry) { return !entry.second.done; });
}

void Renewer::received(std::string_view bytes) {
  etcdserverpb::LeaseKeepAliveResponse reply;
  if (!reply.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return stream_.leave_endpoint();
  }
  stream_.succeeded();
  endpoints_->answered_by(reply.header().cluster_id());
  const auto found = unanswered_.find(reply.id());
  if (found == unanswered_.end()) return;
  const RequestId id = found->second.front();
  found->second.pop_front();
  if (found->second.empty()) unanswered_.erase(found);
  renewal_timeout_.note_answer(requests_.at(id).sent_at, executor_->now());
  if (reply.ttl() <= 0) {
    return finish(id, Error{Errc::not_found, "etcdserver: requested lease not found"});
  }
  finish(id, Renewal{.sent_at = requests_.at(id).sent_at,
                     .ttl = std::chrono::seconds(reply.ttl()),
                     .header = from_wire(reply.header())});
}

void Renewer::keep(ReconnectingStream::SilentStream silent) {
  CONCLAVE_COSTLY_CHECK(is_each_request_sent(), "an open stream has every request");
  if (formers_.size() >= kFormerStreamsMax) return;
  const std::uint64_t number = ++last_former_;
  silent.sink->message = [this, number](std::string_view bytes) { received_late(number, bytes); };
  silent.sink->closed = [this, number](const CallStatus&) { formers_.erase(number); };
  Former& former = formers_[number];
  former.stream = std::move(silent.stream);
  for (const auto& [lease, ids] : unanswered_) {
    for (const RequestId id : ids)
      former.unanswered[lease].emplace_back(id, requests_.at(id).sent_at);
  }
  close_needless_streams();
}

// Only good news is taken from a member that was left.
void Renewer::received_late(std::uint64_t former, std::string_view bytes) {
  etcdserverpb::LeaseKeepAliveResponse reply;
  if (!reply.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    formers_.erase(former);
    return;
  }
  auto& unanswered = formers_.at(former).unanswered[reply.id()];
  if (unanswered.empty()) return;
  const auto [id, sent_at] = unanswered.front();
  unanswered.pop_front();
  const std::uint64_t known = endpoints_->cluster_id();
  const bool is_other_cluster = known != 0 && known != reply.header().cluster_id();
  if (reply.ttl() <= 0 || is_other_cluster || !is_awaited(id)) return close_needless_streams();
  renewal_timeout_.note_answer(sent_at, executor_->now());
  give_up(id)(Renewal{.sent_at = sent_at,
                      .ttl = std::chrono::seconds(reply.ttl()),
                      .header = from_wire(reply.header())});
}

bool Renewer::is_each_request_sent() const {
  return std::ranges::all_of(requests_, [this](const auto& entry) {
    const auto sent = unanswered_.find(entry.second.lease);
    return sent != unanswered_.end() && std::ranges::binary_search(sent->second, entry.first);
  });
}

bool Renewer::is_awaited(RequestId id) const {
  const auto found = requests_.find(id);
  return found != requests_.end() && found->second.done;
}

void Renewer::close_needless_streams() {
  std::erase_if(formers_, [this](const auto& former) {
    for (const auto& [lease, sent] : former.second.unanswered) {
      for (const auto& [id, sent_at] : sent) {
        if (is_awaited(id)) return false;
      }
    }
    return true;
  });
}

void Renewer::silent(RequestId id) {
  // A new stream gets the full time, even if the request is older.
  const Instant now = executor_->now();
  const Instant since = stream_.is_open() ? stream_.opened_at() : now;
  Request& request = requests_.at(id);
  const bool had_its_time = now - since >= request.patience;
  const Instant again = (had_its_time ? now : since) + request.patience;
  request.silence_timer.set(*executor_, again, [this, id] { silent(id); });
  if (!had_its_time) return;
  // If all servers are slow, the next one gets more time.
  request.patience *= 2;
  stream_.leave_silent_endpoint();
}

// Returns the request's callback. The request keeps its place on an open stream.
Renewer::Done Renewer::give_up(RequestId id) {
  Request& request = requests_.at(id);
  request.deadline_timer.cancel();
  Done done = std::exchange(request.done, nullptr);
  if (!stream_.is_open()) requests_.erase(id);
  if (requests_.empty()) stream_.stop_dialing();
  close_needless_streams();
  return done;
}

void Renewer::deadline_passed(RequestId id) {
  const std::string failure = stream_.last_failure();
  give_up(id)(Error{Errc::timed_out,
                    failure.empty() ? "the lease was not renewed before the deadline" : failure});
}

void Renewer::finish(RequestId id, const Result<Renewal>& result) {
  const Done done = std::move(requests_.at(id).done);
  requests_.erase(id);
  close_needless_streams();
  if (done) done(result);
}

void Renewer::fail_all(const Error& error) {
  while (!requests_.empty()) {
    const RequestId id = requests_.begin()->first;
    executor_->post([alive = std::weak_ptr(alive_), done = requests_.begin()->second.done, error] {
      if (!alive.expired()) done(error);
    });
    requests_.begin()->second.done = nullptr;
    finish(id, error);
  }
}

}  // namespace conclave::client
