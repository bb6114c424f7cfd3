#include "conclave/xds/server.h"

#include <chrono>
#include <exception>
#include <mutex>
#include <set>
#include <thread>
#include <unordered_map>
#include <utility>

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "conclave/base/os/host_lookups.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/http/directory_source.h"
#include "conclave/http/refusal_log.h"
#include "conclave/listener/library.h"
#include "conclave/listener/listener.h"
#include "conclave/transport/peer_certificate.h"
#include "conclave/xds/ads.h"
#include "conclave/xds/unfinished_requests.h"

namespace conclave::xds {
namespace {

using namespace std::chrono_literals;

constexpr int kRequestBytesMax = 4 << 20;
// Reserved for the store connection, the cache file, DNS and /health. The number is higher than the
// HTTP server's, so that /health still accepts connections when this server no longer does.
constexpr int kReservedDescriptors = 80;
constexpr Duration kTimerInterval = 1s;
constexpr Duration kStatusInterval = 250ms;
constexpr Duration kUnfinishedInterval = 100ms;
constexpr Duration kLookupPollInterval = 10ms;

void set_limits(grpc::ServerBuilder& builder) {
  builder.SetMaxReceiveMessageSize(kRequestBytesMax);
  for (const auto& [name, value] : std::initializer_list<std::pair<const char*, int>>{
           // Envoy pings to detect a dead server. By default, gRPC disconnects frequent pingers.
           {GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0},
           {GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1},
           // The server also sends pings, to detect dead clients.
           {GRPC_ARG_KEEPALIVE_TIME_MS, 60'000},
           {GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 30'000},
           {"grpc.http2.ping_timeout_ms", 30'000},
           {GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0},
           {GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, 20'000},
           {GRPC_ARG_MAX_CONNECTION_IDLE_MS, 60'000},
           {GRPC_ARG_MAX_CONCURRENT_STREAMS, 1000},
           // BDP probing would ping for each ACK, to tune a window size that does not matter.
           {GRPC_ARG_HTTP2_BDP_PROBE, 0},
           {GRPC_ARG_ENABLE_CHANNELZ, 0}}) {
    builder.AddChannelArgument(name, value);
  }
  // Disable compression, because a small compressed request could expand to any size.
  builder.SetCompressionAlgorithmSupportStatus(GRPC_COMPRESS_GZIP, false);
  builder.SetCompressionAlgorithmSupportStatus(GRPC_COMPRESS_DEFLATE, false);
}

grpc::Status status_of(const Error& error) {
  if (error.code == Errc::invalid_argument) return {grpc::INVALID_ARGUMENT, error.message};
  if (error.code == Errc::unavailable) return {grpc::UNAVAILABLE, error.message};
  if (error.code == Errc::timed_out) return {grpc::DEADLINE_EXCEEDED, error.message};
  return {grpc::RESOURCE_EXHAUSTED, error.message};
}

// Hands the bytes to gRPC without a copy.
grpc::Slice slice_of_response(std::string response) {
  auto* const owned = new std::string(std::move(response));
  return {owned->data(), owned->size(), [](void* text) { delete static_cast<std::string*>(text); },
          owned};
}

std::string grpc_peer_of(int socket) {
  SocketAddress peer{.size = sizeof(sockaddr_storage)};
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&peer.storage), &peer.size) != 0) return {};
  const std::string ip = peer.ip();
  const std::string port = ":" + std::to_string(peer.port());
  const auto& v6 = reinterpret_cast<const sockaddr_in6&>(peer.storage);
  if (peer.family() != AF_INET6 || IN6_IS_ADDR_V4MAPPED(&v6.sin6_addr))
    return "ipv4:" + ip.substr(ip.rfind(':') + 1) + port;
  const std::string scope = v6.sin6_scope_id == 0 ? "" : "%25" + std::to_string(v6.sin6_scope_id);
  return "ipv6:%5B" + ip.substr(0, ip.find('%')) + scope + "%5D" + port;
}

// Finds the socket of a call by gRPC's name for its peer, such as "ipv4:10.0.0.7:4711".
//
// gRPC does not report when it closes a socket, so look up only peers that have an open call. The
// class is thread-safe.
class PeerSockets {
 public:
  // Records a new socket. Call this before passing the socket to gRPC.
  void add(int socket) {
    std::string peer = grpc_peer_of(socket);
    const std::lock_guard lock(mutex_);
    std::string& known = peers_[socket];
    if (const auto old = sockets_.find(known); old != sockets_.end() && old->second == socket) {
      sockets_.erase(old);
    }
    known = std::move(peer);
    sockets_[known] = socket;
  }

  // Returns the peer's IP address, or "" if the peer is unknown.
  std::string ip_of(const std::string& peer) const {
    const std::lock_guard lock(mutex_);
    const auto found = sockets_.find(peer);
    return found == sockets_.end() ? "" : peer_ip_of(found->second);
  }

  // Returns the total bytes that the kernel has received from the peer, or nullopt if unknown.
  std::optional<std::uint64_t> received_bytes(const std::string& peer) const {
    const std::lock_guard lock(mutex_);
    const auto found = sockets_.find(peer);
    tcp_info info{};
    socklen_t size = sizeof(info);
    if (found == sockets_.end() ||
        ::getsockopt(found->second, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
      return std::nullopt;
    }
    return info.tcpi_bytes_received;
  }

 private:
  mutable std::mutex mutex_;
  std::unordered_map<std::string, int> sockets_;
  std::unordered_map<int, std::string> peers_;  // each socket's peer, erased when the fd is reused
};

// One call of a client. It lives until gRPC has reported the end of all its operations.
struct Call {
  enum class Step : std::uint8_t { accept, read, write, finish };
  struct Tag {
    Call* call;
    Step step;
  };

  StreamId id = 0;
  std::string peer;
  grpc::GenericServerContext context;
  grpc::GenericServerAsyncReaderWriter stream{&context};
  std::unique_ptr<tls::RevocationGate::Pass> pass;  // uses `context`, so it is destroyed first
  grpc::ByteBuffer request;
  Tag accepted{this, Step::accept};
  Tag read{this, Step::read};
  Tag written{this, Step::write};
  Tag finished{this, Step::finish};
  int operations = 0;
  bool is_writing = false;
  bool is_finishing = false;
  std::optional<grpc::Status> ending;  // the status to send after the last response

  void* begin(Tag& tag) {
    ++operations;
    return &tag;
  }
};

// Call bind(), start() and the destructor on one thread. The other methods are thread-safe.
class XdsServer {
 public:
  XdsServer() = default;
  XdsServer(const XdsServer&) = delete;
  XdsServer& operator=(const XdsServer&) = delete;

  ~XdsServer() {
    if (!server_) return;
    ports_->shut_down(*server_, 0ms);
    {
      const std::lock_guard lock(mutex_);
      is_closed_ = true;
    }
    queue_->Shutdown();
    thread_.join();
  }

  Result<void> bind(const http::ServerOptions& options) {
    options_ = options;
    Url url = options.url;
    url.scheme = options.tls ? "https" : "http";
    listener::keep_grpc_initialised();
    grpc::ServerBuilder builder;
    set_limits(builder);
    tls_ = options.tls.value_or(tls::Files());
    auto ports = listener::Listener::open({url}, tls_, builder, kReservedDescriptors);
    if (!ports) return ports.error();
    ports_ = *std::move(ports);
    builder.RegisterAsyncGenericService(&service_);
    queue_ = builder.AddCompletionQueue();
    server_ = builder.BuildAndStart();
    if (!server_) return ports_->build_error();
    expect_call();
    thread_ = std::thread([this] { run(); });
    return {};
  }

  Url url() const { return ports_->urls().front(); }

  Result<void> start(std::shared_ptr<const DirectoryView> view, bool is_cut_off) {
    {
      const std::lock_guard lock(mutex_);
      ads_.emplace(BootClock::now(), std::move(view), AdsLimits()).set_cut_off(is_cut_off);
    }
    const auto note = [this](int socket, const std::function<void(int)>& pass_on) {
      sockets_.add(socket);
      pass_on(socket);
    };
    return ports_->start(note, [this](const std::string& text) {
      const std::lock_guard lock(mutex_);
      shortage_ = text;
    });
  }

  void show(std::shared_ptr<const DirectoryView> view, bool is_cut_off) {
    const std::lock_guard lock(mutex_);
    ads().show(std::move(view));
    ads().set_cut_off(is_cut_off);
    carry_out();
  }

  std::vector<std::string> take_warnings() {
    const std::lock_guard lock(mutex_);
    std::vector<std::string> lines = ads_ ? ads_->take_warnings() : std::vector<std::string>();
    if (!shortage_.empty()) lines.push_back(std::exchange(shortage_, {}));
    for (std::string& line : std::exchange(refused_, {})) lines.push_back(std::move(line));
    return lines;
  }

  AdsCounts counts() const {
    const std::lock_guard lock(mutex_);
    return ads_ ? ads_->counts() : AdsCounts();
  }

 private:
  // start() sets ads_ before any client can connect.
  Ads& ads() { return ads_.value(); }

  void run() {
    for (Instant timer = BootClock::now(), check_at = timer;;) {
      void* tag = nullptr;
      bool ok = false;
      const Duration wait = lookups_.is_busy() ? kLookupPollInterval : kUnfinishedInterval;
      const auto next = queue_->AsyncNext(&tag, &ok, listener::grpc_time(wait));
      if (next == grpc::CompletionQueue::SHUTDOWN) return;
      const std::lock_guard lock(mutex_);
      if (next == grpc::CompletionQueue::GOT_EVENT) complete(*static_cast<Call::Tag*>(tag), ok);
      if (!ads_ || is_closed_) continue;
      const Instant now = BootClock::now();
      for (const HostLookups::Answer& answer : lookups_.take_responses()) {
        ads().on_lookup(now, answer.host, answer.lowest_ip());
      }
      if (now >= timer) {
        ads().on_timer(now);
        timer = now + kTimerInterval;
      }
      if (now >= check_at) {
        end_unfinished(now);
        check_at = now + kUnfinishedInterval;
      }
      carry_out();
    }
  }

  void end_unfinished(Instant now) {
    for (const StreamId id : unfinished_.check(now)) {
      ads().end(id, {Errc::resource_exhausted,
                     "the unfinished requests of its connection take too much memory; one may "
                     "have 4 MiB at most"});
    }
  }

  void expect_call() {
    auto made = std::make_unique<Call>();
    Call& call = *made;
    call.id = ++last_id_;
    calls_.emplace(call.id, std::move(made));
    service_.RequestCall(&call.context, &call.stream, queue_.get(), queue_.get(),
                         call.begin(call.accepted));
  }

  void complete(Call::Tag tag, bool ok) {
    Call& call = *tag.call;
    --call.operations;
    if (is_closed_) return;
    if (tag.step == Call::Step::accept && ok) on_accepted(call);
    if (tag.step == Call::Step::read) on_read(call, ok);
    if (tag.step == Call::Step::write) {
      call.is_writing = false;
      ads().on_written(call.id);
      if (!ok) end(call, grpc::Status::CANCELLED);
      write(call);
    }
    if (call.operations > 0) return;
    const StreamId id = call.id;
    if (ads_) ads_->close(id);
    unfinished_.close(call.peer, id);
    calls_.erase(id);
  }

  void on_accepted(Call& call) {
    expect_call();
    if (http::is_stranger(options_, sockets_.ip_of(call.context.peer()))) {
      refusals_.add(BootClock::now(), "a call from " + call.context.peer(), http::kStrangerRefusal);
      end(call, {grpc::PERMISSION_DENIED, http::kStrangerRefusal});
      return write(call);
    }
    if (call.context.method() != kAdsPath) {
      const std::string why =
          "conclave xds serves only StreamAggregatedResources of version 3: ADS, state of "
          "the world (api_type: GRPC)";
      refusals_.add(BootClock::now(), "a call from " + call.context.peer(),
                    why + ", not " + call.context.method());
      end(call, {grpc::UNIMPLEMENTED, why});
      return write(call);
    }
    call.pass = transport::admit_peer(call.context.auth_context(), tls_,
                                      [&call] { call.context.TryCancel(); });
    call.peer = call.context.peer();
    unfinished_.open(BootClock::now(), call.peer, call.id);
    ads().open(BootClock::now(), call.id, call.peer);
    call.stream.Read(&call.request, call.begin(call.read));
  }

  void on_read(Call& call, bool ok) {
    if (call.ending) return;
    if (!ok) {
      // The client may only have half-closed the stream, so still send its pending responses.
      call.ending = grpc::Status::OK;
      return write(call);
    }
    grpc::Slice bytes;
    static_cast<void>(call.request.DumpToSingleSlice(&bytes));
    call.request.Clear();
    unfinished_.on_request(call.peer, bytes.size());
    try {
      ads().on_request(call.id, {reinterpret_cast<const char*>(bytes.begin()), bytes.size()});
    } catch (const std::exception& thrown) {
      end(call, {grpc::INTERNAL, thrown.what()});
      return write(call);
    }
    call.stream.Read(&call.request, call.begin(call.read));
  }

  // Writes the call's next response or, after the last one, its status.
  void write(Call& call) {
    if (call.is_writing || call.is_finishing) return;
    if (auto response = ads().take_response(BootClock::now(), call.id)) {
      const grpc::Slice bytes = slice_of_response(*std::move(response));
      call.is_writing = true;
      call.stream.Write(grpc::ByteBuffer(&bytes, 1), call.begin(call.written));
    } else if (call.ending && !ads().is_waiting(call.id)) {
      call.is_finishing = true;
      call.stream.Finish(*call.ending, call.begin(call.finished));
    }
  }

  void end(Call& call, grpc::Status status) {
    ads().close(call.id);
    call.ending = std::move(status);
    // Cancel the call, because the status would be queued behind a response that is not being read.
    if (call.is_writing) call.context.TryCancel();
  }

  void carry_out() {
    if (is_closed_) return;
    for (const auto& [id, why] : ads().take_ended()) {
      const auto found = calls_.find(id);
      if (found == calls_.end()) continue;
      end(*found->second, status_of(why));
      write(*found->second);
    }
    for (auto due = ads().take_due(); !due.empty(); due = ads().take_due()) {
      for (const StreamId id : due) write(*calls_.at(id));
    }
    for (Lookup& lookup : ads().take_lookups(BootClock::now())) {
      lookups_.ask(std::move(lookup.host), lookup.is_first);
    }
  }

  http::ServerOptions options_;
  tls::Files tls_;
  PeerSockets sockets_;
  grpc::AsyncGenericService service_;
  std::unique_ptr<listener::Listener> ports_;
  std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  std::unique_ptr<grpc::Server> server_;
  HostLookups lookups_;

  mutable std::mutex mutex_;  // for the members below, except thread_
  std::string shortage_;      // an unreported warning about a lack of descriptors
  std::vector<std::string> refused_;
  http::RefusalLog refusals_{[this](const std::string& line) { refused_.push_back(line); }};
  std::optional<Ads> ads_;
  UnfinishedRequests unfinished_{
      {}, [this](const std::string& peer) { return sockets_.received_bytes(peer); }};
  std::unordered_map<StreamId, std::unique_ptr<Call>> calls_;
  StreamId last_id_ = 0;
  bool is_closed_ = false;  // the queue takes no more operations

  std::thread thread_;
};

void add_xds_metrics(MetricsText& text, const AdsCounts& counts) {
  text.gauge("conclave_xds_streams", "Streams of clients.", static_cast<double>(counts.streams));
  const auto add_by_type = [&text](const auto& values) {
    for (const Type type : kTypes) {
      text.add({{"type", name_of(type)}},
               static_cast<double>(values.at(static_cast<std::size_t>(type))));
    }
  };
  text.begin("conclave_xds_responses_total", "counter", "Responses that were sent.");
  add_by_type(counts.responses);
  text.begin("conclave_xds_rejections_total", "counter", "Responses that a client has rejected.");
  add_by_type(counts.rejections);
  text.counter("conclave_xds_ended_streams_total",
               "Streams that were ended for a limit or a fault of the client.",
               static_cast<double>(counts.ended));
}

}  // namespace

Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop) {
  XdsServer server;
  if (Result<void> bound = server.bind(options.listener); !bound) return bound;
  http::DirectorySource source(
      options.log, [&server](MetricsText& text) { add_xds_metrics(text, server.counts()); });
  if (Result<void> good = source.serve_monitor(options.metrics_url); !good) return good;
  if (Result<void> good = source.open(store, options.directory, stop); !good) return good;
  const Directory& directory = source.directory();
  std::shared_ptr<const DirectoryView> view = directory.view();
  if (Result<void> started = server.start(view, is_cut_off(directory.status())); !started) {
    return started;
  }
  source.set_ready();
  // Log on a separate thread, so that a blocked stderr delays no client.
  const std::jthread logger([&](const std::stop_token& end) {
    for (bool goes_on = true; goes_on;) {
      goes_on = sleep_for(std::chrono::milliseconds(250), end);
      for (const std::string& line : server.take_warnings()) options.log.warn(line);
    }
  });
  options.log.inform("serves xDS on " + server.url().address());
  while (!stop.stop_requested()) {
    auto next = directory.next(view, stop, BootClock::now() + kStatusInterval);
    if (next) view = *std::move(next);
    server.show(view, is_cut_off(directory.status()));
  }
  return {};
}

}  // namespace conclave::xds
