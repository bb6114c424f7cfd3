#include "conclave/proxy/proxy.h"

#include <atomic>
#include <optional>
#include <random>
#include <unordered_map>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/client/grpc/grpc_channel.h"
#include "conclave/client/grpc/loop.h"
#include "conclave/proxy/core.h"
#include "conclave/store/reply.h"
#include "conclave/tls/common_name.h"
#include "conclave/tls/files.h"

namespace conclave::proxy {
namespace {

// The most calls that may wait for the store. Further ones are refused, so that memory stays
// bounded.
constexpr std::size_t kCallsMax = 100'000;

std::string drawn_secret() {
  std::random_device random;
  std::string secret;
  for (int i = 0; i < 8; ++i) append_le(secret, random());
  return secret;
}

}  // namespace

struct Proxy::Parts final : WatchStreams::Clients {
  void deliver(StreamId stream, api::WatchBatch batch) override {
    const auto sink = sinks.find(stream);
    if (sink != sinks.end()) sink->second->deliver(std::move(batch));
  }
  void end(StreamId stream, api::Refusal reason) override {
    const auto sink = sinks.extract(stream);
    if (!sink.empty()) sink.mapped()->close(reason);
  }

  client::LoopExecutor loop;
  std::unique_ptr<client::GrpcChannelFactory> channels;
  std::atomic<std::size_t> calls{0};
  std::atomic<bool> has_store{true};
  std::atomic<bool> is_cut_off{false};
  std::atomic<front::Login> login{front::Login::unknown};
  std::atomic<bool> is_stopped{false};
  std::atomic<StreamId> last_stream{0};

  // Used only by the loop's tasks.
  std::unordered_map<StreamId, std::shared_ptr<front::WatchSink>> sinks;
  std::unique_ptr<Core> core;
  std::unordered_map<std::uint64_t, std::unique_ptr<SnapshotStream>> snapshots;  // destroyed first
  std::uint64_t last_snapshot = 0;
};

// Passes the calls of one watch stream to the loop, as tasks.
class Proxy::Stream final : public front::WatchStream {
 public:
  Stream(Parts& parts, StreamId id) : parts_(parts), id_(id) {}
  ~Stream() override {
    post([&parts = parts_, id = id_](WatchStreams& watches) {
      watches.close(id);
      parts.sinks.erase(id);
    });
  }
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void create(etcdserverpb::WatchCreateRequest request) override {
    post([id = id_, request = std::move(request)](WatchStreams& watches) {
      watches.create(id, request);
    });
  }
  void cancel(std::int64_t watch_id) override {
    post([id = id_, watch_id](WatchStreams& watches) { watches.cancel(id, watch_id); });
  }
  void request_progress() override {
    post([id = id_](WatchStreams& watches) { watches.request_progress(id); });
  }
  void acknowledge() override {
    post([id = id_](WatchStreams& watches) { watches.acknowledge(id); });
  }

 private:
  template <class Task>
  void post(Task task) {
    parts_.loop.post([&parts = parts_, task = std::move(task)] {
      if (parts.core != nullptr) task(parts.core->watches());
    });
  }

  Parts& parts_;
  const StreamId id_;
};

class Proxy::Pieces final : public front::SnapshotPieces {
 public:
  Pieces(Parts& parts, std::uint64_t id) : parts_(parts), id_(id) {}
  ~Pieces() override {
    parts_.loop.post([&parts = parts_, id = id_] { parts.snapshots.erase(id); });
  }
  Pieces(const Pieces&) = delete;
  Pieces& operator=(const Pieces&) = delete;

  void next(std::function<void(Piece)> done) override {
    parts_.loop.post([&parts = parts_, id = id_, done = std::move(done)] {
      const auto found = parts.snapshots.find(id);
      if (found == parts.snapshots.end()) return done(Error{Errc::cancelled, "the proxy stops"});
      found->second->next(done);
    });
  }

 private:
  Parts& parts_;
  const std::uint64_t id_;
};

Result<std::unique_ptr<Proxy>> Proxy::start(const ProxyOptions& options) {
  if (!options.tls.cert_file.empty()) {
    const Result<tls::Pem> pem =
        tls::read_pem({.certificate = options.tls.cert_file, .private_key = options.tls.key_file});
    if (!pem) return pem.error();
    // The store would treat every client without a token as that user.
    if (const std::string user = tls::common_name(pem->certificate); !user.empty()) {
      return Error{Errc::invalid_argument,
                   "the certificate " + options.tls.cert_file + " has the common name \"" + user +
                       "\", and clients could act as that user of the "
                       "store: make one for the proxy without a common name"};
    }
  }
  auto parts = std::make_unique<Parts>();
  auto channels = client::GrpcChannelFactory::create(parts->loop, {.tls = options.tls});
  if (!channels) return std::move(channels).error();
  parts->channels = *std::move(channels);
  const auto opened = std::make_shared<Reply<Result<void>>>(parts->loop);
  parts->loop.post([opened, &parts = *parts, options, secret = drawn_secret()] {
    std::function<void(bool)> on_login;
    if (options.follows_login) {
      on_login = [&parts](bool is_on) {
        parts.login = is_on ? front::Login::on : front::Login::off;
      };
    }
    auto core = Core::open(parts.loop, *parts.channels,
                           {.endpoints = options.endpoints,
                            .seed = std::random_device()(),
                            .secret = secret,
                            .read_age_max = options.read_age_max,
                            .streams = {.watchers_per_stream_max = options.watchers_per_stream_max},
                            .on_store = [&parts](bool has_store) { parts.has_store = has_store; },
                            .on_tick = [&parts](bool is_cut_off) { parts.is_cut_off = is_cut_off; },
                            .on_login = std::move(on_login)},
                           parts);
    if (core) parts.core = *std::move(core);
    opened->set(core ? Result<void>() : core.error());
  });
  const Result<void> result = opened->wait(parts->loop);
  std::unique_ptr<Proxy> proxy(new Proxy(std::move(parts)));
  if (!result) return result.error();
  return proxy;
}

Proxy::Proxy(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Proxy::~Proxy() {
  stop();
}

void Proxy::stop() {
  if (parts_->is_stopped.exchange(true)) return;
  const auto ended = std::make_shared<Reply<Result<void>>>(parts_->loop);
  parts_->loop.post([ended, &parts = *parts_] {
    if (parts.core != nullptr) parts.core->stop();
    parts.snapshots.clear();
    parts.core.reset();
    for (const auto& [id, sink] : std::exchange(parts.sinks, {})) {
      sink->close(api::Refusal::stopped);
    }
    ended->set({});
  });
  static_cast<void>(ended->wait(parts_->loop));
  parts_->loop.stop();
}

void Proxy::submit(const api::AnyCall& call, Done done) {
  enqueue(nullptr, call, std::move(done));
}

void Proxy::submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done) {
  enqueue(&room, call, std::move(done));
}

void Proxy::enqueue(api::ResponseRoom* room, const api::AnyCall& call, Done done) {
  if (parts_->is_stopped) return done(api::Refusal::stopped);
  if (parts_->calls.fetch_add(1) >= kCallsMax) {
    --parts_->calls;
    return done(api::Refusal::too_many_requests);
  }
  parts_->loop.post([&parts = *parts_, room, call, done = std::move(done)] {
    const auto answered = [&parts, done](const api::Outcome& outcome) {
      --parts.calls;
      done(outcome);
    };
    if (parts.core == nullptr) return answered(api::Refusal::stopped);
    if (room != nullptr) return parts.core->submit_in(*room, call, answered);
    parts.core->submit(call, answered);
  });
}

void Proxy::abandon(const google::protobuf::Message* response, std::function<void()> forgotten) {
  parts_->loop.post([&parts = *parts_, response, forgotten = std::move(forgotten)] {
    if (parts.core != nullptr) parts.core->abandon(response);
    forgotten();
  });
}

void Proxy::collect_metrics(std::function<void(std::string)> done) {
  parts_->loop.post([&parts = *parts_, done = std::move(done)] {
    MetricsText text;
    if (parts.core != nullptr) parts.core->write_metrics(text);
    done(text.take());
  });
}

std::unique_ptr<front::WatchStream> Proxy::open_watch(std::shared_ptr<front::WatchSink> sink) {
  const StreamId id = ++parts_->last_stream;
  const api::Credentials* credentials = sink->credentials();
  parts_->loop.post([&parts = *parts_, id, sink = std::move(sink),
                     token = credentials == nullptr ? "" : credentials->token] {
    if (parts.core == nullptr) return sink->close(api::Refusal::stopped);
    parts.sinks.emplace(id, sink);
    parts.core->watches().open(id, token);
  });
  return std::make_unique<Stream>(*parts_, id);
}

front::Login Proxy::login() const {
  return parts_->login;
}

bool Proxy::has_leader() const {
  return parts_->has_store;
}

bool Proxy::is_cut_off() const {
  return !parts_->has_store || parts_->is_cut_off;
}

void Proxy::snapshot(const api::Credentials* credentials,
                     std::function<void(std::shared_ptr<front::SnapshotPieces>)> opened) {
  parts_->loop.post([&parts = *parts_, credentials, opened = std::move(opened)] {
    if (parts.core == nullptr) return opened(nullptr);
    std::unique_ptr<SnapshotStream> stream = parts.core->take_snapshot(credentials);
    if (stream == nullptr) return opened(nullptr);
    const std::uint64_t id = ++parts.last_snapshot;
    parts.snapshots.emplace(id, std::move(stream));
    opened(std::make_shared<Pieces>(parts, id));
  });
}

}  // namespace conclave::proxy
