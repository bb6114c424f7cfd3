#include "conclave/client/grpc/grpc_channel.h"

#include <algorithm>
#include <deque>
#include <list>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include "conclave/api/token_text.h"
#include "conclave/api/txn_batch.h"
#include "conclave/api/txn_stream.h"
#include "conclave/base/backoff.h"
#include "conclave/base/os/dial_target.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/resources.h"
#include "conclave/client/core/txn_batcher.h"
#include "conclave/client/core/verdict.h"
#include "conclave/client/endpoint.h"
#include "conclave/client/grpc/completions.h"
#include "conclave/client/grpc/process_settings.h"
#include "conclave/client/grpc/tls_curves.h"
#include "conclave/client/grpc/tls_files.h"
#include "conclave/client/grpc/txn_stream.h"
#include "conclave/store/timer.h"

namespace conclave::client {

namespace {

// etcd closes connections that ping more often than every 5 s.
constexpr int kPingInterval_ms = 6'000;
constexpr int kPingTimeout_ms = 3'000;
constexpr int kFirstReconnect_ms = 100;
constexpr int kSlowestReconnect_ms = 1'000;

// The addresses of a name are tried one after another, each for a dial timeout. A connection
// attempt gets the time for this many.
constexpr int kAddressesTried = 4;
// After a connection was given up, this many attempts to make a new one come before the old one is
// tried again. That is one attempt for each address of a usual cluster.
constexpr int kDialsBeforeReturn = 3;
// Each stream carries one transaction at a time, and counts against a server's limit of calls.
constexpr std::size_t kTxnStreamsMax = 4;
constexpr Duration kLookupPollPause = std::chrono::milliseconds(2);
// After this time the last known addresses are used, since a renewal may be waiting.
constexpr Duration kRepeatedLookupPatience = std::chrono::milliseconds(200);
constexpr std::string_view kSignOfLife = "/grpc.health.v1.Health/Check";

grpc::ByteBuffer to_buffer(const std::string& bytes) {
  const grpc::Slice slice(bytes);
  return {&slice, 1};
}

std::string to_string(const grpc::ByteBuffer& buffer) {
  std::vector<grpc::Slice> slices;
  std::string out;
  if (!buffer.Dump(&slices).ok()) return out;
  out.reserve(buffer.Length());
  for (const grpc::Slice& slice : slices) {
    out.append(reinterpret_cast<const char*>(slice.begin()), slice.size());
  }
  return out;
}

// A call that was never sent, because there was no connection, has the channel's target as its
// peer, and ends with one of these texts of gRPC's balancer and resolver. The missing peer alone
// proves nothing: a call that timed out may have none although its request was sent.
bool was_sent(const grpc::Status& status, const grpc::ClientContext& context) {
  if (status.error_code() != grpc::StatusCode::UNAVAILABLE) return true;
  const std::string peer = context.peer();
  if (!peer.contains(":///") && !peer.starts_with("unix:")) return true;
  const std::string text = status.error_message();
  return !text.starts_with("failed to connect to all addresses") &&
         !text.starts_with("DNS resolution failed");
}

// A port with TLS accepts the connection, and closes it at the first plain bytes.
std::string suspicion_without_tls(std::string_view failure) {
  const bool is_closed =
      failure.ends_with("Socket closed") || failure.ends_with("Connection reset by peer");
  return is_closed && failure.starts_with("failed to connect")
             ? "if the server uses TLS, write https://"
             : "";
}

CallStatus to_status(const grpc::Status& status, const grpc::ClientContext& context) {
  return {.code = static_cast<int>(status.error_code()),
          .message = status.error_message(),
          .sent = was_sent(status, context)};
}

class UnaryCall final : public Tag, public std::enable_shared_from_this<UnaryCall> {
 public:
  using Registry = std::unordered_set<std::shared_ptr<UnaryCall>>;

  UnaryCall(Completions& completions, Registry& registry, Channel::UnaryDone done)
      : completions_(&completions), registry_(&registry), done_(std::move(done)) {}

  grpc::ClientContext& context() { return context_; }

  void start(grpc::GenericStub& stub, const std::string& method, const std::string& request) {
    completions_->expect();
    in_flight_ = shared_from_this();
    reader_ = stub.PrepareUnaryCall(&context_, method, to_buffer(request), &completions_->queue());
    reader_->StartCall();
    reader_->Finish(&reply_, &status_, this);
  }

  void completed(bool /*ok*/) override {
    const std::size_t bytes = reply_.Length();
    completions_->deliver([self = std::move(in_flight_)] { self->deliver(); }, bytes);
  }

  void abandon() {
    done_ = nullptr;
    context_.TryCancel();
  }

 private:
  void deliver() {
    if (!done_) return;
    const Channel::UnaryDone done = std::exchange(done_, nullptr);
    registry_->erase(shared_from_this());
    done(to_status(status_, context_), to_string(reply_));
  }

  Completions* completions_;
  Registry* registry_;
  Channel::UnaryDone done_;  // empty: the channel may be destroyed, and the registry with it
  grpc::ClientContext context_;
  grpc::ByteBuffer reply_;
  grpc::Status status_;
  std::unique_ptr<grpc::ClientAsyncResponseReader<grpc::ByteBuffer>> reader_;
  std::shared_ptr<UnaryCall> in_flight_;
};

// One stream. It lives until the completion queue has returned its last operation. Everything but
// completed() runs in the executor's tasks.
class StreamCall final : public std::enable_shared_from_this<StreamCall> {
 public:
  StreamCall(Completions& completions, Channel::StreamSink sink)
      : completions_(&completions), sink_(std::make_shared<Channel::StreamSink>(std::move(sink))) {}

  grpc::ClientContext& context() { return context_; }

  void start(grpc::GenericStub& stub, const std::string& method) {
    if (!sink_) return;
    // A batch is sent whole, so its headers wait for its one message and leave in the same packet.
    is_corked_ = method == api::kTxnBatchPath && !no_more_;
    context_.set_initial_metadata_corked(is_corked_);
    stream_ = stub.PrepareCall(&context_, method, &completions_->queue());
    // gRPC does not complete the start of a corked call.
    stream_->StartCall(is_corked_ ? nullptr : begin(start_));
  }

  void close(const CallStatus& status) {
    if (sink_) std::exchange(sink_, nullptr)->closed(status);
  }

  void send(std::string request) {
    outgoing_.push_back(std::move(request));
    write_next();
  }

  void finish_sending() {
    no_more_ = true;
    if (!std::exchange(is_corked_, false)) return write_next();
    started_ = true;
    // A corked call begins only here, and may make a new connection.
    const OwnConnectionScope scope;
    write_next();
    resume();
  }

  void pause() { paused_ = true; }
  void resume() {
    paused_ = false;
    if (started_ && sink_ && !ended_) read_next();
  }

  void abandon() {
    // gRPC would go through the whole cancellation even for a call that has closed.
    if (std::exchange(sink_, nullptr) != nullptr) context_.TryCancel();
  }

 private:
  enum class Step : std::uint8_t { start, read, write, finish };

  struct Operation final : Tag {
    explicit Operation(Step what) : step(what) {}
    void completed(bool ok) override {
      Completions* const completions = in_flight->completions_;
      const std::size_t bytes = step == Step::read ? in_flight->incoming_.Length() : 0;
      completions->deliver([call = std::move(in_flight), what = step, ok] { call->on(what, ok); },
                           bytes);
    }
    Step step;
    std::shared_ptr<StreamCall> in_flight;
  };

  Tag* begin(Operation& operation) {
    completions_->expect();
    operation.in_flight = shared_from_this();
    return &operation;
  }

  void on(Step step, bool ok) {
    if (step == Step::start) started_ = ok;
    if (step == Step::write) writing_ = false;
    if (step == Step::read) reading_ = false;
    if (!sink_) return;
    if (step == Step::finish) return close(to_status(status_, context_));
    if (step == Step::read && ok) deliver();
    if (!sink_) return;
    if (!ok && step != Step::write) ended_ = true;
    if (ended_) return finish();
    if (step != Step::write) read_next();
    if (step != Step::read && ok) write_next();
  }

  void read_next() {
    if (paused_ || std::exchange(reading_, true)) return;
    stream_->Read(&incoming_, begin(read_));
  }

  void write_next() {
    if (!started_ || writing_ || ended_ || half_closed_ || !sink_) return;
    if (!outgoing_.empty()) {
      writing_ = true;
      half_closed_ = no_more_ && outgoing_.size() == 1;
      grpc::WriteOptions options;
      if (half_closed_) options.set_last_message();
      stream_->Write(to_buffer(outgoing_.front()), options, begin(write_));
      outgoing_.pop_front();
    } else if (no_more_) {
      writing_ = true;
      half_closed_ = true;
      stream_->WritesDone(begin(write_));
    }
  }

  // Keeps the sink alive during the call: the sink may abandon the stream, which would destroy it.
  void deliver() {
    const std::shared_ptr<Channel::StreamSink> sink = sink_;
    sink->message(to_string(incoming_));
  }

  void finish() {
    if (writing_ || std::exchange(finishing_, true)) return;
    stream_->Finish(&status_, begin(finish_));
  }

  Completions* completions_;
  std::shared_ptr<Channel::StreamSink> sink_;  // empty: abandoned, or closed
  grpc::ClientContext context_;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  std::deque<std::string> outgoing_;
  grpc::ByteBuffer incoming_;
  grpc::Status status_;
  bool is_corked_ = false;  // nothing is sent before finish_sending()
  bool started_ = false;
  bool writing_ = false;
  bool reading_ = false;
  bool paused_ = false;
  bool no_more_ = false;
  bool half_closed_ = false;
  bool ended_ = false;  // there is nothing more to read
  bool finishing_ = false;
  Operation start_{Step::start};
  Operation read_{Step::read};
  Operation write_{Step::write};
  Operation finish_{Step::finish};
};

class GrpcStream final : public Stream {
 public:
  explicit GrpcStream(std::shared_ptr<StreamCall> call) : call_(std::move(call)) {}
  ~GrpcStream() override { call_->abandon(); }
  GrpcStream(const GrpcStream&) = delete;
  GrpcStream& operator=(const GrpcStream&) = delete;

  void send(std::string request) override { call_->send(std::move(request)); }
  void finish_sending() override { call_->finish_sending(); }
  void pause() override { call_->pause(); }
  void resume() override { call_->resume(); }

 private:
  std::shared_ptr<StreamCall> call_;
};

class GrpcChannel final : public Channel {
 public:
  // Makes a gRPC channel to this target, or with "" to the endpoint as it is written.
  using Make = std::function<std::shared_ptr<grpc::Channel>(const std::string& target)>;

  // `tls` is nullptr for a channel without TLS. `host` is empty for a local socket.
  GrpcChannel(Executor& executor, Completions& completions, Duration dial_timeout,
              const TlsFiles* tls, std::string host, std::uint16_t port, Make make)
      : executor_(&executor),
        tls_(tls),
        completions_(&completions),
        dial_timeout_(dial_timeout),
        port_(port),
        target_(std::move(host), port),
        has_target_(target_.get()),
        make_(std::move(make)),
        channel_(make_("")),
        stub_(channel_),
        batcher_(executor, *this, [this](TxnBatcher::Txn txn, std::string_view token) {
          start_call(api::kTxnPath, txn.request, token, txn.deadline, std::move(txn.done));
        }) {
    if (target_.is_name()) look_up_ahead();
  }
  ~GrpcChannel() override {
    for (const auto& call : calls_) call->abandon();
    for (const auto& weak : streams_) {
      if (const auto stream = weak.lock()) stream->abandon();
    }
  }
  GrpcChannel(const GrpcChannel&) = delete;
  GrpcChannel& operator=(const GrpcChannel&) = delete;

  bool connected() const override { return is_ready(*channel_); }

  void connect(ConnectDone done) override {
    // An open connection can outlive a name server, a certificate or a server's room for new
    // connections. So one of the attempts goes to the abandoned connection.
    if (!connected() && abandoned_ && ++dials_ > kDialsBeforeReturn && is_ready(*abandoned_)) {
      return probe(std::exchange(abandoned_, nullptr), std::move(done));
    }
    const bool wants_next_address = std::exchange(wants_next_address_, false);
    if (connected()) return dial("", std::move(done));
    if (wants_next_address) target_.refresh({}, /*needs_ips=*/true);
    const auto found = [=, this] {
      dial(wants_next_address ? address_in_turn(target_.ips(), turn_++) : "", done);
    };
    look_up(Instant::max(), found, done);
  }

  // Each call holds its gRPC channel, so the old connection closes when its last call has ended.
  void abandon_connection() override {
    if (connected() && (has_answered_ || !abandoned_)) {
      abandoned_ = channel_;
      dials_ = 0;
    }
    renew();
    wants_next_address_ = rotates_ = true;
  }

  void close_connection() override {
    batcher_.send_next();  // later, it would make a new connection
    abandoned_.reset();
    renew();
  }

  bool lacks_batches() const override { return batcher_.is_unknown_to_server(); }

  void unary(std::string_view method, std::string request, std::string_view auth_token,
             Instant deadline, UnaryDone done) override {
    if (method == api::kTxnPath && deadline > executor_->now() && connected()) {
      const auto streamed =
          static_cast<std::size_t>(std::ranges::count_if(txn_streams_, &TxnStream::is_busy));
      if (batcher_.prepare(request, auth_token, calls_.size() + streamed)) {
        return batcher_.add({std::move(request), deadline, std::move(done)});
      }
      TxnStream* stream = request.size() <= api::kStreamedTxnBytesMax ? idle_txn_stream() : nullptr;
      if (stream != nullptr && stream->prepare(channel_, auth_token)) {
        return stream->send(request, deadline, std::move(done));
      }
    }
    start_call(method, request, auth_token, deadline, std::move(done));
  }

  std::unique_ptr<Stream> open(std::string_view method, std::string_view auth_token,
                               StreamSink sink) override {
    auto call = std::make_shared<StreamCall>(*completions_, std::move(sink));
    if (streams_.size() >= streams_max_) {
      std::erase_if(streams_, [](const auto& weak) { return weak.expired(); });
      streams_max_ = 2 * streams_.size() + 16;
    }
    streams_.push_back(call);
    add_token(call->context(), auth_token);
    // With this header a member that loses its leader closes the stream instead of going silent.
    if (method.starts_with("/etcdserverpb.Watch/") || method.ends_with("/LeaseKeepAlive")) {
      call->context().AddMetadata("hasleader", "true");
    }
    const auto start = [this, call, path = std::string(method)] {
      const OwnConnectionScope scope;
      call->start(stub_, path);
    };
    const auto fail = [call](const CallStatus& status) { call->close(status); };
    renew_if_lost();
    has_target_ ? start() : look_up(Instant::max(), start, fail);
    return std::make_unique<GrpcStream>(std::move(call));
  }

 private:
  static bool is_ready(grpc::Channel& channel) {
    return channel.GetState(false) == GRPC_CHANNEL_READY;
  }

  // A further stream is tried only while all earlier ones carry a transaction. So a server without
  // the method is asked by the first stream alone. Returns null if there may be no more streams.
  TxnStream* idle_txn_stream() {
    const auto idle = std::ranges::find_if_not(txn_streams_, &TxnStream::is_busy);
    if (idle != txn_streams_.end()) return &*idle;
    if (txn_streams_.size() == kTxnStreamsMax) return nullptr;
    return &txn_streams_.emplace_back(*executor_, *completions_);
  }

  // A proxy may accept a connection although no member is behind it, so being ready is not enough.
  bool has_working_connection() const { return has_answered_ && connected(); }

  // The failure that sends a client to this endpoint may also have struck a name server. So the
  // addresses must be known before they are needed.
  void look_up_ahead() {
    target_.refresh();
    const Instant next = executor_->now() + lookup_pauses_.next();
    lookup_timer_.set(*executor_, next, [this] { look_up_ahead(); });
  }

  // Asks for the host's addresses again. Calls `found` once `channel_` has some, or else `failed`.
  void look_up(Instant deadline, const std::function<void()>& found, const ConnectDone& failed) {
    target_.refresh();
    if (has_target_ && !target_.is_looking_up()) return found();
    const Duration patience = target_.get() ? kRepeatedLookupPatience : dial_timeout_;
    await_lookup(std::min(deadline, executor_->now() + patience), found, failed);
  }
  void await_lookup(Instant deadline, const std::function<void()>& found,
                    const ConnectDone& failed) {
    const Instant next = executor_->now() + kLookupPollPause;
    executor_->run_at(next, [=, this, alive = std::weak_ptr(alive_)] {
      if (alive.expired()) return;
      const Result<std::string>& target = target_.get();
      if (target_.is_looking_up() && next < deadline) return await_lookup(deadline, found, failed);
      if (!target) return failed({grpc::UNAVAILABLE, target.error().message, /*sent=*/false});
      if (!has_target_) renew();
      found();
    });
  }

  void dial(const std::string& ip, ConnectDone done) {
    if (!connected()) renew(ip);
    used_ = true;
    probe(channel_, [this, done = std::move(done)](CallStatus status) {
      if (has_working_connection()) {
        abandoned_.reset();
      } else {
        wants_next_address_ = rotates_;
      }
      if (status.code == 0) return done(status);
      const std::string suspicion =
          tls_ != nullptr ? tls_->suspicion(status.message) : suspicion_without_tls(status.message);
      if (!suspicion.empty()) status.message += "; " + suspicion;
      done(status);
    });
  }

  // Asks for a sign of life. If `channel` answers while no other connection works, later calls
  // use `channel`.
  void probe(const std::shared_ptr<grpc::Channel>& channel, ConnectDone done) {
    grpc::GenericStub stub(channel);
    start_call_on(
        stub, kSignOfLife, {}, {}, executor_->now() + kAddressesTried * dial_timeout_,
        [this, channel, done = std::move(done)](const CallStatus& status, std::string_view) {
          if (is_answer(status) && !has_working_connection() && is_ready(*channel)) {
            use(channel);
            has_answered_ = true;
            used_ = true;
          }
          done(status);
        });
  }

  void start_call(std::string_view method, const std::string& request, std::string_view auth_token,
                  Instant deadline, UnaryDone done) {
    renew_if_lost();
    if (has_target_) {
      return start_call_on(stub_, method, request, auth_token, deadline, std::move(done));
    }
    const auto start = [=, this, path = std::string(method), token = std::string(auth_token)] {
      start_call_on(stub_, path, request, token, deadline, done);
    };
    look_up(deadline, start, [done](const CallStatus& status) { done(status, {}); });
  }

  void start_call_on(grpc::GenericStub& stub, std::string_view method, const std::string& request,
                     std::string_view auth_token, Instant deadline, UnaryDone done) {
    auto call = std::make_shared<UnaryCall>(*completions_, calls_, std::move(done));
    calls_.insert(call);
    add_token(call->context(), auth_token);
    const std::chrono::nanoseconds left = deadline - executor_->now();
    call->context().set_deadline(gpr_time_from_nanos(left.count(), GPR_TIMESPAN));
    const OwnConnectionScope scope;
    call->start(stub, std::string(method), request);
  }

  void use(std::shared_ptr<grpc::Channel> channel) {
    channel_ = std::move(channel);
    stub_ = grpc::GenericStub(channel_);
    has_target_ = true;
  }
  // Replaces the gRPC channel. The old one would back off between attempts, and keep its addresses.
  void renew(const std::string& ip = "") {
    const Result<std::string> target = ip.empty() ? target_.get() : DialTarget::by_name(ip, port_);
    use(make_(target ? *target : ""));
    has_target_ = static_cast<bool>(target);
    used_ = false;
    has_answered_ = false;
  }
  void renew_if_lost() {
    const grpc_connectivity_state state = channel_->GetState(false);
    const bool had_connection = state == GRPC_CHANNEL_IDLE && used_;
    if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || had_connection) {
      renew();
      target_.refresh();  // for a caller that never calls connect()
    }
    used_ = true;
  }

  static void add_token(grpc::ClientContext& context, std::string_view token) {
    if (!token.empty()) context.AddMetadata("token", std::string(api::sendable_token(token)));
  }

  Executor* executor_;
  const TlsFiles* tls_;
  Completions* completions_;
  Duration dial_timeout_;
  std::uint16_t port_;
  DialTarget target_;
  bool has_target_;  // otherwise `channel_` must get no call, or gRPC would look the name up itself
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();
  Make make_;
  std::shared_ptr<grpc::Channel> channel_;
  grpc::GenericStub stub_;
  std::list<TxnStream> txn_streams_;
  TxnBatcher batcher_;
  bool used_ = false;                         // since the gRPC channel was made
  bool has_answered_ = false;                 // a probe on `channel_` got an answer
  std::shared_ptr<grpc::Channel> abandoned_;  // kept until it is tried again or a new one answers
  int dials_ = 0;                             // attempts to connect since `abandoned_` was set
  std::uint64_t turn_ = random_seed();        // so that clients move to different addresses
  bool rotates_ = false;                      // once a connection was given up
  Backoff lookup_pauses_{std::chrono::seconds(1), std::chrono::minutes(5)};
  Timer lookup_timer_;
  bool wants_next_address_ = false;
  UnaryCall::Registry calls_;
  std::vector<std::weak_ptr<StreamCall>> streams_;
  std::size_t streams_max_ = 0;  // ended ones are pruned at this size: a proxy has thousands
};

std::string target_of(const Endpoint& endpoint) {
  if (!endpoint.socket_path.empty()) return "unix:" + endpoint.socket_path;
  return DialTarget::by_name(endpoint.host, endpoint.port);
}

grpc::ChannelArguments arguments_for(const Endpoint& endpoint, bool tls,
                                     const GrpcOptions& options) {
  const int dial_timeout_ms = static_cast<int>(options.dial_timeout.count());
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kPingInterval_ms);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kPingTimeout_ms);
  // A current gRPC waits for the answer to a ping by this setting alone, a minute by default.
  arguments.SetInt("grpc.http2.ping_timeout_ms", kPingTimeout_ms);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_MIN_SENT_PING_INTERVAL_WITHOUT_DATA_MS, kPingInterval_ms);
  // gRPC also uses the minimum reconnect backoff as the timeout of a connection attempt.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, dial_timeout_ms);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, kFirstReconnect_ms);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kSlowestReconnect_ms);
  arguments.SetInt(GRPC_ARG_DNS_ARES_QUERY_TIMEOUT_MS, dial_timeout_ms);
  // With service configs disabled there is no retry policy, so gRPC retries only calls that HTTP/2
  // proves the server did not process (gRFC A6, "transparent retries"). Only gRPC can tell those
  // from calls with an unknown outcome. Caller decides about all other retries.
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 1);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  // Otherwise the clients of one process would share connections, and their failures, and a new
  // channel would take over the connection that the client has just given up.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_CHANNELZ, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, probes_bandwidth() ? 1 : 0);
  // etcd's clients expect the name of a local socket's file in its certificate.
  std::string name = options.tls.server_name;
  if (name.empty()) {
    name = endpoint.socket_path.substr(endpoint.socket_path.rfind('/') + 1);
  }
  if (tls && !name.empty()) arguments.SetSslTargetNameOverride(name);
  return arguments;
}

// For a connection to addresses of a host name. Certificates and gateways still go by the name.
void keep_host_name(grpc::ChannelArguments& arguments, const Endpoint& endpoint, bool tls,
                    const GrpcOptions& options) {
  if (tls && !options.tls.server_name.empty()) return;
  if (tls) arguments.SetSslTargetNameOverride(endpoint.host);
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY,
                      endpoint.host + ":" + std::to_string(endpoint.port));
}

}  // namespace

struct GrpcChannelFactory::Impl {
  LoopExecutor& executor;
  GrpcOptions options;
  TlsFiles files;
  std::shared_ptr<grpc::ChannelCredentials> tls{};
  Completions completions{executor};

  // For a new connection: made of the files as they are now.
  const std::shared_ptr<grpc::ChannelCredentials>& tls_credentials() {
    if (files.refresh() || !tls) {
      const TlsTexts& texts = files.texts();
      tls = grpc::SslCredentials({.pem_root_certs = texts.authorities,
                                  .pem_private_key = texts.key,
                                  .pem_cert_chain = texts.certificate});
    }
    return tls;
  }
};

GrpcChannelFactory::GrpcChannelFactory(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
GrpcChannelFactory::~GrpcChannelFactory() = default;

Result<std::unique_ptr<GrpcChannelFactory>> GrpcChannelFactory::create(LoopExecutor& executor,
                                                                       const GrpcOptions& options) {
  Result<TlsFiles> files = TlsFiles::read(options.tls);
  if (!files) return files.error();
  if (const Result<void> spare = check_grpc_can_start(); !spare) return spare.error();
  std::unique_ptr<Impl> impl;
  const auto start = [&] { impl.reset(new Impl{executor, options, *std::move(files)}); };
  if (const Result<void> started = try_to_start(start); !started) return started.error();
  return std::unique_ptr<GrpcChannelFactory>(new GrpcChannelFactory(std::move(impl)));
}

Result<std::unique_ptr<Channel>> GrpcChannelFactory::open(const std::string& endpoint) {
  const Result<Endpoint> parsed = parse_endpoint(endpoint);
  if (!parsed) return parsed.error();
  const bool has_files =
      !impl_->options.tls.ca_file.empty() || !impl_->options.tls.cert_file.empty();
  const bool tls = parsed->scheme == Endpoint::Scheme::https ||
                   (parsed->scheme == Endpoint::Scheme::none && has_files);
  const std::string& server_name = impl_->options.tls.server_name;
  if (tls) allow_larger_curves(server_name.empty() ? parsed->host : server_name);
  // Once the files were usable, the client goes on with what it has read of them.
  if (const auto& problem = impl_->files.problem(); tls && problem && !impl_->tls) return *problem;
  return std::unique_ptr<Channel>(std::make_unique<GrpcChannel>(
      impl_->executor, impl_->completions, impl_->options.dial_timeout,
      tls ? &impl_->files : nullptr, parsed->host, parsed->port,
      [impl = impl_.get(), named = *parsed, tls](const std::string& target) {
        grpc::ChannelArguments arguments = arguments_for(named, tls, impl->options);
        const bool is_as_written =
            target.empty() || named.host.empty() || target == target_of(named);
        if (!is_as_written) keep_host_name(arguments, named, tls, impl->options);
        return grpc::CreateCustomChannel(
            is_as_written ? target_of(named) : target,
            tls ? impl->tls_credentials() : grpc::InsecureChannelCredentials(), arguments);
      }));
}

}  // namespace conclave::client
