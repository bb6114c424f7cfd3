#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/random.h"
#include "conclave/client/core/caller.h"
#include "conclave/client/core/dialer.h"
#include "conclave/client/core/endpoints.h"
#include "conclave/store/timer.h"

namespace conclave::client {

// A stream that stays open while its owner needs it. This class gets a token and a connection, and
// reopens the stream if it breaks or its endpoint stalls. It tries the next endpoint at once, and
// pauses when all have failed. The owner resends what the old stream has lost.
//
// Invariant: there is at most one stream, or one wait for its connection. So the owner gets
// `dropped` between any two calls of `opened`, and sends nothing twice on one stream.
//
// Threads: the executor's tasks.
class ReconnectingStream {
 public:
  // A stream that was replaced for not responding, but is still open. Its messages go to `sink`.
  struct SilentStream {
    std::unique_ptr<Stream> stream;
    std::shared_ptr<Channel::StreamSink> sink;
  };
  struct Owner {
    std::function<bool()> needs_it;
    std::function<void()> opened;
    std::function<void(std::string_view bytes)> received;
    std::function<void()> dropped;  // also if there was no stream
    // Called after `dropped` if the store refuses the stream or the user. A retry is then useless.
    std::function<void(const Error& error)> refused;
    // Whether to retry after a refused login, because the password file may still be updated.
    bool waits_for_password = false;
    // Optional. May keep an unresponsive stream open for late responses. Called before `dropped`.
    std::function<void(SilentStream silent)> left{};
  };

  // `method` must outlive the object.
  ReconnectingStream(Executor& executor, Endpoints& endpoints, Dialer& dialer, Caller& caller,
                     Random& random, std::string_view method, Backoff backoff, Owner owner);
  // Does not call the owner.
  ~ReconnectingStream();

  ReconnectingStream(const ReconnectingStream&) = delete;
  ReconnectingStream& operator=(const ReconnectingStream&) = delete;

  bool is_open() const { return stream_ != nullptr; }
  Endpoints::Index endpoint() const { return connection_.endpoint; }
  const std::string& token() const { return token_; }
  ClientMonitor* monitor() const { return dialer_->monitor(); }  // may be null
  Instant opened_at() const { return opened_at_; }
  // Whether the stream's token is a JWT, which has three parts.
  bool has_signed_token() const { return std::ranges::count(token_, '.') == 2; }
  // Why there is no stream, or why the last stream ended. Empty if nothing has failed.
  const std::string& last_failure();

  // Does nothing if the stream is already open, or is being opened.
  void open();
  // The stream must be open.
  void send(std::string message) { stream_->send(std::move(message)); }
  // Call this after a good response. It resets the backoff.
  void succeeded();

  // Reopens the stream if it is not at the current endpoint. This does not count as a failure.
  void move_to_current_endpoint();

  // These three end the stream and open another.
  void leave_endpoint() { leave_endpoint("the member's answer is unusable"); }
  void leave_silent_endpoint();  // the client's other streams leave it, too
  void renew_token();

  // Ends the stream without reopening it.
  void drop();
  // Ends the wait for a connection, if there is one.
  void stop_dialing();
  // Ends the stream, and cancels any attempt to open a new stream.
  void close();

 private:
  void connect_with(const std::string& token);
  void open_with(const std::string& token);
  void endpoint_stalled();
  void leave_silent_stream();
  void leave_endpoint(std::string_view why);
  void reopen(std::string_view why);
  void closed(const CallStatus& status);
  void refuse(const Error& error);

  Executor* executor_;
  Endpoints* endpoints_;
  Dialer* dialer_;
  Caller* caller_;
  Random* random_;
  std::string_view method_;
  Backoff backoff_;
  Owner owner_;

  std::unique_ptr<Stream> stream_;
  std::shared_ptr<Channel::StreamSink> sink_;  // of stream_
  Instant opened_at_;
  Duration least_stay_{};  // a younger stream does not move when other requests stall
  ConnectionId connection_;
  std::string token_;
  bool opening_ = false;  // waiting for a token, a connection or the end of a pause
  Dialer::WaiterId connecting_ = 0;
  std::size_t failures_ = 0;  // in a row
  std::string last_failure_;
  Timer reopen_timer_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
