#include "conclave/client/raw.h"

#include <atomic>
#include <cstddef>
#include <utility>

#include "conclave/client/client_impl.h"
#include "conclave/client/core/failure_text.h"
#include "conclave/client/core/verdict.h"

namespace conclave {

using client::Endpoints;

namespace {

// Flow control: the stream pauses when the responses buffered for next() exceed the high mark, and
// resumes at the low mark.
constexpr std::size_t kWaitingBytesHigh = std::size_t{4} << 20;
constexpr std::size_t kWaitingBytesLow = std::size_t{1} << 20;

// The start of a unary call, for Client::Impl::await().
struct RawCall {
  client::StoreCore& core;
  std::string method;
  std::string message;
  CallKind kind;
  std::optional<std::string> endpoint{};

  void operator()(Instant deadline, client::Caller::Done done) {
    client::Caller::Request request{std::move(method), std::move(message), kind, deadline};
    if (endpoint) {
      const Result<Endpoints::Index> index = core.endpoints().find_or_open(*endpoint);
      if (!index) return done(index.error());
      request.endpoint = *index;
    }
    core.caller().call(std::move(request), std::move(done));
  }
};

}  // namespace

struct RawStream::State {
  explicit State(client::LoopExecutor& on) : loop(&on) {}

  void came(std::string_view bytes) {
    // Counts before it delivers, since next() subtracts as soon as it has the reply.
    if (waiting_bytes.fetch_add(bytes.size()) + bytes.size() > kWaitingBytesHigh) stream->pause();
    replies.push(std::string(bytes));
  }
  // Returns whether the stream can go on.
  bool taken(std::size_t bytes) {
    const std::size_t before = waiting_bytes.fetch_sub(bytes);
    return before > kWaitingBytesLow && before - bytes <= kWaitingBytesLow;
  }
  void closed(const CallStatus& status, const std::string& endpoint) {
    if (status.code == 0) return replies.end(std::optional<std::string>());
    replies.end(client::judge(status).error(
        status.sent ? status.message : client::failure_text(endpoint, status.message)));
  }

  client::LoopExecutor* loop;
  std::shared_ptr<void> memory = loop->keep_in_memory();
  client::Mailbox<std::optional<std::string>> replies;
  std::atomic<std::size_t> waiting_bytes = 0;
  std::unique_ptr<Stream> stream;  // only the loop uses it
  // gRPC's call must not outlive the client's connections.
  std::stop_callback<Executor::Task> on_shutdown{loop->shutdown_token(),
                                                 [this] { stream.reset(); }};
};

RawStream::RawStream(std::shared_ptr<State> state) : state_(std::move(state)) {}
RawStream::RawStream(RawStream&& other) noexcept = default;

RawStream& RawStream::operator=(RawStream&& other) noexcept {
  std::swap(state_, other.state_);
  return *this;
}

RawStream::~RawStream() {
  if (!state_) return;
  state_->loop->post([state = state_] { state->stream.reset(); });
}

void RawStream::send(std::string request) {
  state_->loop->post([state = state_, request = std::move(request)]() mutable {
    if (state->stream) state->stream->send(std::move(request));
  });
}

void RawStream::finish_sending() {
  state_->loop->post([state = state_] {
    if (state->stream) state->stream->finish_sending();
  });
}

Result<std::optional<std::string>> RawStream::next(
    const std::stop_token& stop, std::optional<std::chrono::milliseconds> timeout) {
  Result<std::optional<std::string>> reply = state_->replies.next(*state_->loop, stop, timeout);
  if (reply && *reply && state_->taken((*reply)->size())) {
    state_->loop->post([state = state_] {
      if (state->stream) state->stream->resume();
    });
  }
  return reply;
}

Result<std::string> RawClient::call(std::string method, std::string request, CallKind kind,
                                    const CallOptions& options) {
  Client::Impl& impl = *client_->impl_;
  return impl.await<std::string>(options, kind,
                                 RawCall{*impl.core, std::move(method), std::move(request), kind});
}

Result<std::string> RawClient::call_at(std::string endpoint, std::string method,
                                       std::string request, CallKind kind,
                                       const CallOptions& options) {
  Client::Impl& impl = *client_->impl_;
  return impl.await<std::string>(
      options, kind,
      RawCall{*impl.core, std::move(method), std::move(request), kind, std::move(endpoint)});
}

// Opens the stream of `state` when there is a token and a connection. Runs on the loop.
struct RawClient::Opening : std::enable_shared_from_this<RawClient::Opening> {
  client::StoreCore& core;
  std::shared_ptr<RawStream::State> state;
  std::string method;
  std::string token{};
  Store::Done<void> done{};
  Executor::TimerId timer = 0;

  Opening(client::StoreCore& on, std::shared_ptr<RawStream::State> stream, std::string name)
      : core(on), state(std::move(stream)), method(std::move(name)) {}

  // An empty `endpoint` stands for the first one that can be reached before the deadline.
  void begin(const std::string& endpoint, Instant deadline) {
    std::optional<Endpoints::Index> index;
    if (!endpoint.empty()) {
      const Result<Endpoints::Index> found = core.endpoints().find_or_open(endpoint);
      if (!found) return done(found.error());
      index = *found;
    }
    // A login is shared between calls, and so has a deadline of its own.
    timer = core.executor().run_at(
        deadline + client::Caller::kDeadlineGrace, [self = shared_from_this()] {
          self->timer = 0;
          self->done(Error{Errc::timed_out, "the cluster has not answered the login in time"});
        });
    core.caller().with_token(
        [self = shared_from_this(), index, deadline](const Result<std::string>& given) {
          if (self->timer == 0) return;
          self->core.executor().cancel(self->timer);
          if (!given) return self->done(given.error());
          self->token = *given;
          if (index) return self->open({.endpoint = *index});
          if (self->core.dialer().connected()) return self->open_at_current();
          self->connect(deadline);
        });
  }

  void connect(Instant deadline) {
    const client::Dialer::WaiterId waiter = core.dialer().wait([self = shared_from_this()] {
      self->core.executor().cancel(self->timer);
      self->open_at_current();
    });
    timer = core.executor().run_at(deadline, [self = shared_from_this(), waiter] {
      const Error failure = self->core.dialer().failure();
      self->core.dialer().cancel(waiter);
      self->done(failure);
    });
  }

  void open_at_current() { open(core.dialer().connections().current(core.endpoints().current())); }

  // A stream that names its endpoint passes no connection number, so it never causes a new
  // connection.
  void open(client::ConnectionId connection) {
    const Endpoints::Index index = connection.endpoint;
    RawStream::State* const raw = state.get();
    client::Connections& connections = core.dialer().connections();
    state->stream = core.endpoints().channel(index).open(
        method, token,
        {.message = [raw](std::string_view bytes) { raw->came(bytes); },
         .closed =
             [raw, index, &endpoints = core.endpoints(), &connections,
              connection](const CallStatus& status) {
               connections.note_failure(connection, status);
               if (status.code != 0 && client::judge(status).fate != client::Fate::refused) {
                 endpoints.failed(index);
               }
               raw->closed(status, endpoints.name(index));
             }});
    done({});
  }
};

Result<RawStream> RawClient::open(std::string method, const CallOptions& options) {
  return open_at({}, std::move(method), options);
}

Result<RawStream> RawClient::open_at(std::string endpoint, std::string method,
                                     const CallOptions& options) {
  const auto state = std::make_shared<RawStream::State>(client_->impl_->loop);
  const Result<void> opened = client_->impl_->await<void>(
      options, CallKind::read,
      [impl = client_->impl_.get(), state, endpoint = std::move(endpoint),
       method = std::move(method)](Instant deadline, Store::Done<void> done) {
        const auto opening = std::make_shared<Opening>(*impl->core, state, method);
        opening->done = std::move(done);
        opening->begin(endpoint, deadline);
      });
  if (!opened) {
    state->loop->post([state] { state->stream.reset(); });
    return opened.error();
  }
  return RawStream(state);
}

}  // namespace conclave
