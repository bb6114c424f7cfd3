#include "conclave/bench/load/recipe_client.h"

#include <algorithm>
#include <charconv>
#include <list>
#include <string_view>
#include <utility>

#include "conclave/bench/load/connection.h"
#include "conclave/bench/rig.h"

namespace conclave::bench {
namespace {

// Implements the client's Channel on one connection that is already open. It never reconnects.
class LoopChannel final : public Channel {
 public:
  LoopChannel(std::unique_ptr<Connection> connection, RequestCount& count)
      : connection_(std::move(connection)), count_(count) {}

  void unary(std::string_view method, std::string request, std::string_view, Instant,
             UnaryDone done) override {
    ++count_.calls;
    const std::uint64_t number = ++last_call_;
    Call& call = calls_[number];
    call.channel = this;
    call.number = number;
    call.method = method;
    call.done = std::move(done);
    std::string frame;
    append_frame(frame, request);
    connection_->unary(call.method, frame, call);
  }

  std::unique_ptr<conclave::Stream> open(std::string_view method, std::string_view,
                                         StreamSink sink) override {
    StreamCall& call = streams_.emplace_back();
    call.channel = this;
    call.method = method;
    call.is_watch = method == kWatchPath;
    call.sink = std::make_shared<StreamSink>(std::move(sink));
    call.stream = connection_->stream(call.method, call);
    return std::make_unique<Handle>(call);
  }

 private:
  struct Call final : StreamHandler {
    void on_message(std::string_view message) override { reply = message; }
    void on_end(const Status& status) override {
      const UnaryDone tell = std::move(done);
      const std::string answer = std::move(reply);
      const CallStatus end = status_of(status);
      channel->calls_.erase(number);  // and this object with it
      tell(end, answer);
    }

    LoopChannel* channel = nullptr;
    std::uint64_t number = 0;
    std::string method;
    std::string reply;
    UnaryDone done;
  };

  // The channel keeps these until it is destroyed, which is cheap: a client opens few streams.
  struct StreamCall final : StreamHandler {
    void on_message(std::string_view message) override {
      // The sink may destroy the handle.
      if (const std::shared_ptr<StreamSink> to = sink) to->message(message);
    }
    void on_end(const Status& status) override {
      stream = nullptr;
      if (const std::shared_ptr<StreamSink> to = std::exchange(sink, nullptr)) {
        to->closed(status_of(status));
      }
    }

    LoopChannel* channel = nullptr;
    std::string method;
    bool is_watch = false;
    std::shared_ptr<StreamSink> sink;  // nullptr: nobody listens any more
    Connection::Stream* stream = nullptr;
  };

  class Handle final : public conclave::Stream {
   public:
    explicit Handle(StreamCall& call) : call_(call) {}
    ~Handle() override {
      call_.sink.reset();
      if (call_.stream != nullptr) call_.channel->connection_->cancel(call_.stream);
    }
    Handle(const Handle&) = delete;
    Handle& operator=(const Handle&) = delete;

    void send(std::string request) override {
      if (call_.stream == nullptr) return;
      if (call_.is_watch) ++call_.channel->count_.watches;
      std::string frame;
      append_frame(frame, request);
      call_.channel->connection_->send(call_.stream, frame);
    }

   private:
    StreamCall& call_;
  };

  static CallStatus status_of(const Status& status) {
    constexpr int kUnavailable = 14;
    return {.code = status.code < 0 ? kUnavailable : status.code,
            .message = std::string(status.message)};
  }

  std::map<std::uint64_t, Call> calls_;  // under way
  std::uint64_t last_call_ = 0;
  std::list<StreamCall> streams_;
  std::unique_ptr<Connection> connection_;  // destroyed first: its handlers are above
  RequestCount& count_;
};

}  // namespace

LoopTasks::~LoopTasks() {
  for (const auto& [timer, entry] : timers_) loop_.cancel(entry);
}

Executor::TimerId LoopTasks::run_at(Instant when, Task task) {
  // Timers at the end of time must not overflow on the loop's clock.
  const Duration wait = std::min<Duration>(when - now(), std::chrono::hours(24));
  return add(Clock::now() + wait, std::move(task));
}

void LoopTasks::cancel(TimerId timer) {
  const auto entry = timers_.find(timer);
  if (entry == timers_.end()) return;
  loop_.cancel(entry->second);
  timers_.erase(entry);
}

Executor::TimerId LoopTasks::add(TimePoint when, Task task) {
  const TimerId timer = ++last_;
  timers_[timer] = loop_.at(when, [this, timer, task = std::move(task)] {
    timers_.erase(timer);
    task();
  });
  return timer;
}

class RecipeClient::Channels final : public ChannelFactory {
 public:
  Channels(EventLoop& loop, RequestCount& count) : loop_(loop), count_(count) {}

  // `endpoint`: a port of this machine.
  Result<std::unique_ptr<Channel>> open(const std::string& endpoint) override {
    std::uint16_t port = 0;
    std::from_chars(endpoint.data(), endpoint.data() + endpoint.size(), port);
    auto connection = Connection::open(loop_, port);
    if (!connection) return connection.error();
    return std::unique_ptr<Channel>(std::make_unique<LoopChannel>(*std::move(connection), count_));
  }

 private:
  EventLoop& loop_;
  RequestCount& count_;
};

RecipeClient::RecipeClient(EventLoop& loop, RequestCount& count)
    : tasks_(loop), channels_(std::make_unique<Channels>(loop, count)) {}

RecipeClient::~RecipeClient() = default;

Result<std::unique_ptr<RecipeClient>> RecipeClient::connect(EventLoop& loop, std::uint16_t port,
                                                            std::uint64_t seed,
                                                            RequestCount& count) {
  std::unique_ptr<RecipeClient> client(new RecipeClient(loop, count));
  auto store = client::StoreCore::open(client->tasks_, *client->channels_,
                                       {.endpoints = {std::to_string(port)}, .seed = seed});
  if (!store) return store.error();
  client->store_ = *std::move(store);
  return client;
}

}  // namespace conclave::bench
