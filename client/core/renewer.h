#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "conclave/client/core/reconnecting_stream.h"
#include "conclave/store/store.h"
#include "conclave/store/timer.h"
#include "conclave/store/write_timeout.h"

namespace conclave::client {

// Sends the renewals of all leases of a client on one stream.
//
// A response names only the lease, but a server answers the renewals of one lease in order. So the
// renewer matches each response to that lease's oldest unanswered request. An abandoned request
// keeps its place until its response arrives or the stream ends. Otherwise the renewer would match
// that response to a later request, and overestimate the lease's lifetime.
//
// Renewals are safe to repeat, so the renewer resends unanswered requests when the stream breaks.
// The lease's validity then counts from the resend.
//
// It also resends them when the stream is silent. But conclaved writes renewals to its log, so the
// cause may be a slow disk. The silent stream therefore stays open, and the first response counts.
//
// Invariant: while a stream is open, each request has been sent on it exactly once, and the
// requests of a lease in the order in which they were made.
//
// Threads: the executor's tasks.
class Renewer {
 public:
  using Done = std::function<void(Result<Renewal> renewal)>;

  Renewer(Executor& executor, Endpoints& endpoints, Dialer& dialer, Caller& caller, Random& random,
          Duration dial_timeout);

  void renew(LeaseId id, Instant deadline, Done done);
  void move_to_current_endpoint() { stream_.move_to_current_endpoint(); }

 private:
  struct Request {
    LeaseId lease = 0;
    Instant sent_at;
    Duration patience{};  // how long to wait for a response before switching servers
    Done done;            // empty: given up
    Timer deadline_timer;
    Timer silence_timer;
  };
  using RequestId = std::uint64_t;
  // A stream that was left for its silence, and the requests on it with their times of sending.
  struct Former {
    std::unique_ptr<Stream> stream;
    std::unordered_map<LeaseId, std::deque<std::pair<RequestId, Instant>>> unanswered;
  };

  void send(RequestId id);
  void stream_dropped();
  void received(std::string_view bytes);
  void keep(ReconnectingStream::SilentStream silent);
  void received_late(std::uint64_t former, std::string_view bytes);
  bool is_each_request_sent() const;
  bool is_awaited(RequestId id) const;
  void close_needless_streams();
  Done give_up(RequestId id);
  void deadline_passed(RequestId id);
  void silent(RequestId id);
  void finish(RequestId id, const Result<Renewal>& result);
  void fail_all(const Error& error);

  Executor* executor_;
  Endpoints* endpoints_;
  Duration silence_limit_;

  std::map<RequestId, Request> requests_;  // in the order in which they were made
  RequestId next_id_ = 1;
  // The requests on the present stream, oldest first.
  std::unordered_map<LeaseId, std::deque<RequestId>> unanswered_;
  std::map<std::uint64_t, Former> formers_;
  std::uint64_t last_former_ = 0;
  WriteTimeout renewal_timeout_;  // learns from responses alone

  ReconnectingStream stream_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
