#include "conclave/transport/outgoing_lane.h"

#include <utility>

#include "conclave/transport/direct/direct_switch.h"
#include "conclave/transport/peer.grpc.pb.h"
#include "conclave/transport/peer_certificate.h"
#include "conclave/transport/prober.h"

namespace conclave::transport {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

namespace {

constexpr milliseconds kAskPause{5000};

}  // namespace

// One call of the peer, from dialling to the end of the stream.
class OutgoingLane::Call final : public std::enable_shared_from_this<Call> {
 public:
  explicit Call(std::shared_ptr<OutgoingLane> lane)
      : lane_(std::move(lane)),
        hold_(lane_->shared_.loop),
        stub_(PeerService::NewStub(lane_->channel_)),
        waiting_bytes_max_(lane_->shared_.options.waiting_bytes_max(*lane_->hello_.lane)),
        writer_(waiting_bytes_max_, [this](LinkWriter::Batch batch) { write(std::move(batch)); }) {}

  void start(bool waits_for_connection) {
    write_hello(lane_->hello_, context_);
    context_.set_wait_for_ready(waits_for_connection);
    stream_ = stub_->PrepareAsyncLink(&context_, lane_->shared_.loop.queue());
    stream_->StartCall(started_.begin(shared_from_this()));
  }
  void cancel() { context_.TryCancel(); }
  std::string address() const { return context_.peer(); }
  // Keeps the call alive.
  std::shared_ptr<LinkWriter> writer() { return {shared_from_this(), &writer_}; }

 private:
  void on_started(bool ok) { ok ? read() : end(); }
  void on_read(bool ok) {
    if (ok && !is_accepted_) {
      pass_ = admit_peer(context_.auth_context(), lane_->shared_.options.tls, [this] { cancel(); });
    }
    if (!ok || is_revoked()) return end();
    if (!is_accepted_) {
      const Greeting greeting = read_greeting(context_.GetServerInitialMetadata());
      is_accepted_ = true;
      const Hello& hello = lane_->hello_;
      peer_ = {hello.from.cluster_id, hello.to, greeting.incarnation};
      lane_->call_accepted(*this, greeting);
      if (hello.lane == Lane::control) ask();
      dial_directly(greeting.ticket);
    }
    lane_->call_answered(peer_, answer_);
    if (answer_.switched() && direct_ != nullptr) direct_->peer_switched();
    read();
  }
  void on_written(bool ok) {
    writer_.written(ok);
    if (is_ending_ && !writer_.is_writing()) finish();
  }
  void on_finished(bool) {
    // Only a new connection shows whether the peer has another certificate by now.
    if (is_revoked()) lane_->channel_ = nullptr;
    lane_->call_ended(status_, address());
  }
  bool is_revoked() const { return pass_ != nullptr && pass_->is_revoked(); }

  // A link with TLS takes no ticket without a key.
  void dial_directly(const Ticket& ticket) {
    const Options& options = lane_->shared_.options;
    const std::optional<SocketAddress> reached = socket_address(address());
    if (lane_->closed_ || !reached || !ticket.is_usable(lane_->url_.is_tls())) {
      return;
    }
    const auto deliver = [this](std::string packet) {
      if (!is_revoked()) lane_->deliver(peer_, std::move(packet));
    };
    direct_ = std::make_shared<DirectSwitch>(
        lane_->shared_.loop, lane_->shared_.hub,
        DirectSwitch::Link{writer_, waiting_bytes_max_, options.packet_bytes_max, deliver,
                           [this] { cancel(); },
                           [this] {
                             if (lane_->hello_.lane == Lane::bulk)
                               lane_->traffic_->has_bulk_bytes = true;
                           }});
    direct_->dial(*reached, ticket, [this] {
      if (const auto owner = lane_->owner_.lock()) owner->lane_fell_back("none could be opened");
    });
  }

  // Sends a timestamp that the peer echoes, to measure the round-trip time.
  void ask() {
    if (is_ending_) return;
    writer_.ask(echo_clock());
    lane_->shared_.loop.after(kAskPause, [weak = weak_from_this()] {
      if (const auto call = weak.lock()) call->ask();
    });
  }

  // Any thread; one write at a time.
  void write(LinkWriter::Batch waiting) {
    PacketBatch batch;
    batch.mutable_packets()->Reserve(static_cast<int>(waiting.packets.size()));
    for (std::string& packet : waiting.packets) batch.add_packets(std::move(packet));
    batch.set_asked_at(waiting.asked_at);
    batch.set_switched(waiting.switched);
    stream_->Write(batch, written_.begin(shared_from_this()));
  }
  // A read is always pending: its failure is the first sign that the link is broken.
  void read() { stream_->Read(&answer_, read_.begin(shared_from_this())); }
  void end() {
    is_ending_ = true;
    writer_.close();
    if (direct_ != nullptr) direct_->close();
    if (is_accepted_) lane_->call_ending(writer_);
    if (!writer_.is_writing()) finish();
  }
  void finish() { stream_->Finish(&status_, finished_.begin(shared_from_this())); }

  const std::shared_ptr<OutgoingLane> lane_;
  const EventLoop::Hold hold_;
  const std::unique_ptr<PeerService::Stub> stub_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<PacketBatch, LinkAnswer>> stream_;
  std::unique_ptr<tls::RevocationGate::Pass> pass_;  // uses context_, so it is destroyed first
  const std::uint64_t waiting_bytes_max_;
  LinkWriter writer_;
  std::shared_ptr<DirectSwitch> direct_;  // if the peer has offered one
  LinkAnswer answer_;
  Identity peer_;
  grpc::Status status_;
  bool is_accepted_ = false;
  bool is_ending_ = false;
  Operation<Call, &Call::on_started> started_;
  Operation<Call, &Call::on_read> read_;
  Operation<Call, &Call::on_written> written_;
  Operation<Call, &Call::on_finished> finished_;
};

OutgoingLane::OutgoingLane(const Context& shared, const Hello& hello,
                           std::shared_ptr<PeerTraffic> traffic, std::weak_ptr<Owner> owner)
    : shared_(shared),
      hello_(hello),
      traffic_(std::move(traffic)),
      owner_(std::move(owner)),
      redial_({shared.options.redial_pause_min, shared.options.redial_pause_max,
               shared.options.refused_pause}) {}

void OutgoingLane::advertise(const std::vector<Url>& urls) {
  addresses_.advertise(urls);
  if (was_accepted_) return;
  if (call_ == nullptr) return dial();
  has_new_addresses_ = true;
  call_->cancel();
}

void OutgoingLane::dial() {
  if (closed_ || call_ != nullptr) return;
  const std::uint64_t dial = ++dials_;
  was_accepted_ = has_timed_out_ = has_new_addresses_ = false;
  const Url& next = addresses_.next();
  const Result<std::string> target = ChannelMaker::target_of(next);
  if (!target) {
    if (++failed_lookups_ > kFailedLookupsUntilReport) report_reason(target.error().message);
    addresses_.failed();
    return dial_after(shared_.options.redial_pause_max);
  }
  const auto credentials = next.is_tls() ? shared_.channels.credentials() : nullptr;
  if (channel_ == nullptr || url_ != next || credentials_ != credentials || target_ != *target) {
    target_ = *target;
    url_ = next;
    credentials_ = credentials;
    channel_ = shared_.channels.connect(url_);
  } else {
    // Otherwise gRPC backs off for up to two minutes when a host name does not resolve.
    grpc::experimental::ChannelResetConnectionBackoff(channel_.get());
  }
  call_ = std::make_shared<Call>(shared_from_this());
  call_->start(timed_out_ < kTimeoutsUntilFailFast);
  const milliseconds timeout = addresses_.timeout(shared_.options.dial_timeout);
  shared_.loop.after(timeout, [weak = weak_from_this(), dial] {
    const auto lane = weak.lock();
    if (lane == nullptr || lane->dials_ != dial || lane->was_accepted_) return;
    lane->has_timed_out_ = true;
    if (lane->call_ != nullptr) lane->call_->cancel();
  });
}

void OutgoingLane::dial_now() {
  if (was_accepted_ || was_refused_) return;
  if (call_ == nullptr) return dial();
  grpc::experimental::ChannelResetConnectionBackoff(channel_.get());
}

void OutgoingLane::hang_up() {
  if (was_accepted_) call_->cancel();
}

void OutgoingLane::close() {
  closed_ = true;
  if (call_ != nullptr) call_->cancel();
}

void OutgoingLane::call_accepted(Call& call, const Greeting& greeting) {
  was_accepted_ = true;
  was_refused_ = false;
  failed_lookups_ = 0;
  accepted_at_ = steady_clock::now();
  addresses_.reached();
  if (const auto owner = owner_.lock(); owner != nullptr && !closed_) {
    owner->lane_opened(*hello_.lane, call.writer(), url_, call.address(), greeting);
  }
}

void OutgoingLane::call_answered(const Identity& from, LinkAnswer& answer) {
  if (const auto owner = owner_.lock(); owner != nullptr && !closed_) {
    for (std::string& packet : *answer.mutable_packets()) deliver(from, std::move(packet));
    owner->lane_answered(from, answer);
  }
}

void OutgoingLane::deliver(const Identity& from, std::string packet) {
  traffic_->received_bytes += packet.size();
  shared_.events.received(from, std::move(packet));
}

void OutgoingLane::call_ending(const LinkWriter& writer) {
  if (const auto owner = owner_.lock(); owner != nullptr && !closed_) owner->lane_broken(writer);
}

void OutgoingLane::call_ended(const grpc::Status& status, const std::string& address) {
  call_ = nullptr;
  if (closed_) return;
  const bool was_accepted = std::exchange(was_accepted_, false);
  if (has_new_addresses_ && !was_accepted) return dial();
  std::optional<LinkRefusal> refusal = refusal_from_status(status);
  if (refusal && addresses_.is_former()) refusal->witness = 0;
  // The peer's former address may belong to another member by now.
  if (refusal && !refusal->is_final && addresses_.taken_by_another()) return dial();
  if (!was_accepted) addresses_.failed();
  was_refused_ = refusal.has_value();
  if (refusal) {
    timed_out_ = fail_fast_tries_ = 0;
    if (const auto owner = owner_.lock()) owner->lane_refused(*refusal, address);
    return dial_after(redial_.after_refusal());
  }
  if (has_timed_out_) {
    ++timed_out_;
    return dial();
  }
  if (was_accepted) {
    timed_out_ = fail_fast_tries_ = 0;
  } else if (timed_out_ >= kTimeoutsUntilFailFast) {
    report_reason(status.error_message());
  }
  const auto lived = was_accepted ? steady_clock::now() - accepted_at_ : milliseconds(0);
  dial_after(redial_.after_break(std::chrono::duration_cast<milliseconds>(lived)));
}

void OutgoingLane::report_reason(const std::string& reason) {
  if (++fail_fast_tries_ >= addresses_.size()) timed_out_ = fail_fast_tries_ = 0;
  if (const auto owner = owner_.lock()) owner->lane_not_opened(reason);
}

void OutgoingLane::dial_after(milliseconds pause) {
  if (pause <= milliseconds(0)) return dial();
  shared_.loop.after(pause, [weak = weak_from_this(), dials = dials_] {
    const auto lane = weak.lock();
    if (lane != nullptr && lane->dials_ == dials) lane->dial();
  });
}

}  // namespace conclave::transport
