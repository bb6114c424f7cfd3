#include "conclave/client/grpc/txn_stream.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <grpc/byte_buffer_reader.h>
#include <grpc/grpc.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include "conclave/api/token_text.h"
#include "conclave/api/txn_stream.h"
#include "conclave/base/check.h"

namespace conclave::client {
namespace {

using CoreBuffer = std::unique_ptr<grpc_byte_buffer, void (*)(grpc_byte_buffer*)>;

CoreBuffer owned(grpc_byte_buffer* buffer) {
  return {buffer, grpc_byte_buffer_destroy};
}

CoreBuffer core_buffer_of(const std::string& bytes) {
  grpc_slice slice = grpc_slice_from_copied_buffer(bytes.data(), bytes.size());
  CoreBuffer buffer = owned(grpc_raw_byte_buffer_create(&slice, 1));
  grpc_slice_unref(slice);
  return buffer;
}

std::optional<std::string> bytes_of(const CoreBuffer& buffer) {
  grpc_byte_buffer_reader reader;
  if (!buffer || grpc_byte_buffer_reader_init(&reader, buffer.get()) == 0) return std::nullopt;
  std::string bytes;
  bytes.reserve(grpc_byte_buffer_length(buffer.get()));
  for (grpc_slice* slice = nullptr; grpc_byte_buffer_reader_peek(&reader, &slice) != 0;) {
    bytes.append(reinterpret_cast<const char*>(GRPC_SLICE_START_PTR(*slice)),
                 GRPC_SLICE_LENGTH(*slice));
  }
  grpc_byte_buffer_reader_destroy(&reader);
  return bytes;
}

}  // namespace

// The stream as gRPC sees it. It lives until the completion queue has returned its last operation.
//
// A request and its response are one batch of gRPC's C interface. The C++ interface would complete
// the write by itself, which wakes the thread that polls.
class TxnStream::Call final : public std::enable_shared_from_this<Call> {
 public:
  explicit Call(TxnStream& owner) : owner_(&owner), completions_(owner.completions_) {}

  void start(const std::shared_ptr<grpc::Channel>& channel, std::string_view token) {
    if (!token.empty()) context_.AddMetadata("token", std::string(api::sendable_token(token)));
    stream_ = grpc::GenericStub(channel).PrepareCall(&context_, std::string(api::kTxnStreamPath),
                                                     &completions_.queue());
    stream_->StartCall(begin(start_));
    is_reading_ = true;
    stream_->Read(&greeting_, begin(greet_));
    // Request the status now, so that we notice if the stream ends while idle, and stop using it.
    stream_->Finish(&status_, begin(finish_));
  }

  void exchange(const std::string& request) {
    is_reading_ = true;
    request_ = core_buffer_of(request);
    std::array<grpc_op, 2> operations{};
    operations[0].op = GRPC_OP_SEND_MESSAGE;
    operations[0].data.send_message.send_message = request_.get();
    operations[1].op = GRPC_OP_RECV_MESSAGE;
    operations[1].data.recv_message.recv_message = &reply_;
    begin(exchange_);
    const grpc_call_error error = grpc_call_start_batch(
        context_.c_call(), operations.data(), operations.size(),
        static_cast<grpc::internal::CompletionQueueTag*>(&exchange_), nullptr);
    CONCLAVE_CHECK(error == GRPC_CALL_OK, "gRPC refuses a request on a stream");
  }

  void abandon() {
    owner_ = nullptr;
    context_.TryCancel();
  }

  // The stream has ended, and only its status is still to come.
  bool is_ending() const { return is_ending_; }

 private:
  enum class Step : std::uint8_t { start, greet, exchange, finish };

  struct Operation final : Tag, grpc::internal::CompletionQueueTag {
    explicit Operation(Step what) : step(what) {}
    bool FinalizeResult(void** tag, bool*) override {
      *tag = static_cast<Tag*>(this);
      return true;
    }
    void completed(bool ok) override {
      const std::shared_ptr<Call> call = std::move(in_flight);
      std::optional<std::string> message;
      if (step == Step::greet && ok) message.emplace();
      if (step == Step::exchange) message = bytes_of(owned(std::exchange(call->reply_, {})));
      const std::size_t bytes = message ? message->size() : 0;
      call->completions_.deliver(
          [call, what = step, message = std::move(message)] { call->on(what, message); }, bytes);
    }
    Step step;
    std::shared_ptr<Call> in_flight;
  };

  Tag* begin(Operation& operation) {
    completions_.expect();
    operation.in_flight = shared_from_this();
    return &operation;
  }

  // The status may arrive before the last message. The status is then held until the message comes.
  void on(Step step, const std::optional<std::string>& message) {
    if (owner_ == nullptr || step == Step::start) return;
    if (step == Step::finish) {
      has_status_ = true;
    } else {
      is_reading_ = false;
    }
    is_ending_ = is_ending_ || !message;
    if (message) owner_->on_reply(*message);
    if (owner_ == nullptr || !has_status_ || is_reading_) return;
    if (status_.ok()) {
      return owner_->on_end({grpc::StatusCode::INTERNAL, "the stream has ended without an answer"});
    }
    owner_->on_end({static_cast<int>(status_.error_code()), status_.error_message()});
  }

  TxnStream* owner_;  // null: abandoned
  Completions& completions_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  grpc::ByteBuffer greeting_;
  CoreBuffer request_ = owned(nullptr);
  grpc_byte_buffer* reply_ = nullptr;
  grpc::Status status_;
  bool is_reading_ = false;
  bool is_ending_ = false;
  bool has_status_ = false;
  Operation start_{Step::start};
  Operation greet_{Step::greet};
  Operation exchange_{Step::exchange};
  Operation finish_{Step::finish};
};

TxnStream::~TxnStream() {
  close();
}

bool TxnStream::prepare(const std::shared_ptr<grpc::Channel>& channel, std::string_view token) {
  const Instant now = executor_.now();
  const bool is_wanted = policy_.note_call(now);
  if (done_) return false;
  if (call_ && policy_.is_used_up(now)) close();
  if (call_ && channel == channel_ && token == token_) return is_served_ && !call_->is_ending();
  if (call_) {
    // The token or channel has changed. A proxy uses many tokens, so do not reopen at once.
    policy_.note_end(now, /*was_served=*/true);
    close();
  } else if (is_wanted) {
    policy_.note_open(now);
    channel_ = channel;
    token_ = token;
    call_ = std::make_shared<Call>(*this);
    call_->start(channel, token);
    close_when_idle();
  }
  return false;
}

void TxnStream::send(const std::string& request, Instant deadline, Channel::UnaryDone done) {
  done_ = std::move(done);
  // At the deadline, close the stream. That tells the server to stop, as cancelling a call would.
  deadline_timer_.set(executor_, deadline, [this] {
    on_end({grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded"});
  });
  policy_.note_sent(request.size());
  call_->exchange(request);
}

// Here and in on_end() the callback comes last: it may send again, or destroy this object.
void TxnStream::on_reply(const std::string& reply) {
  is_served_ = true;
  deadline_timer_.cancel();
  if (const Channel::UnaryDone done = std::exchange(done_, nullptr)) done({}, reply);
}

void TxnStream::on_end(const CallStatus& status) {
  const Channel::UnaryDone done = std::exchange(done_, nullptr);
  // A connection that has failed says nothing about the server's methods.
  policy_.note_end(executor_.now(), is_served_ || status.code == grpc::StatusCode::UNAVAILABLE);
  close();
  if (done) done(status, {});
}

void TxnStream::close_when_idle() {
  const Instant now = executor_.now();
  if (!done_ && now >= policy_.idle_at()) return close();
  const Instant next = std::max(policy_.idle_at(), now + TxnStreamPolicy::kIdleLife / 2);
  idle_timer_.set(executor_, next, [this] { close_when_idle(); });
}

void TxnStream::close() {
  deadline_timer_.cancel();
  idle_timer_.cancel();
  if (const std::shared_ptr<Call> call = std::exchange(call_, nullptr)) call->abandon();
  channel_.reset();
  is_served_ = false;
}

}  // namespace conclave::client
