// Transactions on one stream: the server's side by itself, and together with the client's.

#include "conclave/client/grpc/txn_stream.h"

#include <future>
#include <thread>

#include <grpcpp/impl/codegen/rpc_method.h>
#include <grpcpp/support/sync_stream.h>

#include "conclave/api/txn_stream.h"

#include "tests/unit/front/front_fixture.h"
#include "tests/unit/front/raw_client.h"
#include "tests/unit/front/session_fixture.h"

namespace conclave::front {
namespace {

namespace pb = etcdserverpb;

class TxnStreamServer : public FrontTest {
 protected:
  void open() {
    const grpc::internal::RpcMethod method(path_.c_str(),
                                           grpc::internal::RpcMethod::BIDI_STREAMING);
    stream_.reset(
        grpc::internal::ClientReaderWriterFactory<pb::TxnRequest, pb::TxnResponse>::Create(
            channel_.get(), method, context_.get()));
    EXPECT_EQ(next_revision(), 0) << "the first message is empty";
  }
  // -1: the stream has ended.
  std::int64_t next_revision() {
    pb::TxnResponse response;
    return stream_->Read(&response) ? response.header().revision() : -1;
  }

  const std::string path_{api::kTxnStreamPath};
  std::unique_ptr<grpc::ClientContext> context_ = context();
  std::unique_ptr<grpc::ClientReaderWriter<pb::TxnRequest, pb::TxnResponse>> stream_;
};

TEST_F(TxnStreamServer, RequestsThatComeTogetherAreTakenOneAtATime) {
  open();
  handler_.hold();
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(stream_->Write({}));
  stream_->WritesDone();
  for (int i = 1; i <= 50; ++i) {
    ASSERT_TRUE(handler_.wait_for_held(1));
    EXPECT_EQ(handler_.held(), 1U);
    handler_.answer(0);
    ASSERT_EQ(next_revision(), i);
  }
  EXPECT_TRUE(stream_->Finish().ok());
}

TEST_F(TxnStreamServer, EachTransactionHasTheCallerOfItsOwnStream) {
  context_->AddMetadata("token", "mine");
  open();
  handler_.ask_who();
  const auto other = context();
  other->AddMetadata("token", "another's");
  pb::TxnResponse response;
  ASSERT_TRUE(pb::KV::NewStub(channel_)->Txn(other.get(), {}, &response).ok());
  ASSERT_TRUE(stream_->Write({}));
  EXPECT_EQ(next_revision(), 2);
  EXPECT_EQ(handler_.last_caller(), "mine/");
}

TEST_F(TxnStreamServer, ARefusalEndsTheStreamAndWhatFollowsIsNotDone) {
  open();
  handler_.hold();
  ASSERT_TRUE(stream_->Write({}));
  ASSERT_TRUE(stream_->Write({}));
  ASSERT_TRUE(handler_.wait_for_held(1));
  handler_.answer(0, api::Refusal::no_leader);
  EXPECT_EQ(next_revision(), -1);
  EXPECT_EQ(stream_->Finish().error_message(), "etcdserver: no leader");
  EXPECT_EQ(handler_.held(), 0U);
}

TEST_F(TxnStreamServer, NoResetFollowsARefusal) {
  handler_.refuse_with(api::Refusal::no_leader);
  const RawClient gateway(front_->urls().front());
  const std::string head = literal(":method", "POST") + literal(":scheme", "http") +
                           literal(":path", path_) + literal(":authority", "h") +
                           literal("content-type", "application/grpc");
  gateway.send(std::string(kPreface) + concatenated({{settings},
                                                     {headers, end_headers, 1, head},
                                                     {data, none, 1, std::string(5, '\0')}}));
  // The trailers' frame, without its length.
  std::string received =
      gateway.read_until(Frame{headers, end_headers | end_stream, 1}.encoded().substr(3));
  gateway.send(Frame{ping, none, 0, "the last"}.encoded());
  received += gateway.read_until("the last");
  EXPECT_EQ(received.find(Frame{rst_stream, none, 1, big_endian(no_error)}.encoded()),
            std::string::npos);
}

TEST_F(TxnStreamServer, ALongRequestIsRefusedWithTheLimit) {
  open();
  pb::TxnRequest request;
  request.add_success()->mutable_request_put()->set_value(std::string(100 << 10, 'v'));
  stream_->Write(request);
  EXPECT_EQ(stream_->Finish().error_message(),
            "a transaction of more than 16384 bytes needs a call of its own");
  EXPECT_EQ(handler_.last("conclave.etcdserverpb.TxnRequest"), "");
}

TEST_F(TxnStreamServer, AShutdownWaitsForTheTransactionThatHasBegun) {
  open();
  handler_.hold();
  ASSERT_TRUE(stream_->Write({}));
  ASSERT_TRUE(handler_.wait_for_held(1));
  const auto watching = context();
  const auto watch = pb::Watch::NewStub(channel_)->Watch(watching.get());
  ASSERT_TRUE(handler_.wait_for_watch());
  auto ended =
      std::async(std::launch::async, [this] { front_->shutdown(std::chrono::minutes(1)); });
  EXPECT_EQ(watch->Finish().error_message(), "etcdserver: server stopped");
  handler_.answer(0);
  EXPECT_EQ(next_revision(), 1);
  EXPECT_EQ(stream_->Finish().error_message(), "etcdserver: no leader");
  ended.get();
}

TEST_F(TxnStreamServer, AShutdownSaysThatARequestOnItsWayMayBeSentElsewhere) {
  open();
  front_->shutdown(std::chrono::minutes(1));
  EXPECT_EQ(stream_->Finish().error_message(), "etcdserver: no leader");
}

TEST_F(TxnStreamServer, TheAnswerMayComeAfterTheClientAndTheFrontHaveGone) {
  open();
  handler_.hold();
  ASSERT_TRUE(stream_->Write({}));
  ASSERT_TRUE(handler_.wait_for_held(1));
  context_->TryCancel();
  EXPECT_EQ(stream_->Finish().error_code(), grpc::StatusCode::CANCELLED);
  front_.reset();
  handler_.answer(0);
}

class TxnStreamClient : public FrontTest {
 protected:
  struct Answer {
    CallStatus status;
    pb::TxnResponse response;
  };

  ~TxnStreamClient() override {
    on_loop([this] {
      stream_.reset();
      return true;
    });
  }

  bool on_loop(const std::function<bool()>& work) {
    const auto result = std::make_shared<std::promise<bool>>();
    loop_.post([result, &work] { result->set_value(work()); });
    return result->get_future().get();
  }
  bool is_offered(const std::string& token = "") {
    return on_loop([&] { return stream_->prepare(channel_, token); });
  }
  // Keeps the client busy until the stream takes a transaction.
  std::future<Answer> send(Duration timeout = std::chrono::seconds(30),
                           const std::string& request = "") {
    const auto answer = std::make_shared<std::promise<Answer>>();
    const auto done = [answer](const CallStatus& status, std::string_view reply) {
      pb::TxnResponse response;
      EXPECT_TRUE(response.ParseFromString(std::string(reply)));
      answer->set_value({status, response});
    };
    const auto attempt = [&] {
      if (!stream_->prepare(channel_, "")) return false;
      stream_->send(request, loop_.now() + timeout, done);
      return true;
    };
    for (int attempts = 0; attempts < 30'000; ++attempts) {
      if (on_loop(attempt)) return answer->get_future();
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    ADD_FAILURE() << "no stream has opened";
    done({.code = -1, .message = {}}, "");
    return answer->get_future();
  }

  client::LoopExecutor loop_;
  client::Completions completions_{loop_};
  std::unique_ptr<client::TxnStream> stream_ =
      std::make_unique<client::TxnStream>(loop_, completions_);
};

TEST_F(TxnStreamClient, AnswersComeAsFromCalls) {
  for (int revision = 1; revision <= 20; ++revision) {
    const Answer answer = send().get();
    EXPECT_EQ(answer.status.code, 0);
    EXPECT_EQ(answer.response.header().revision(), revision);
  }
}

TEST_F(TxnStreamClient, ATransactionDoesNotWaitBehindAnother) {
  handler_.hold();
  auto first = send();
  EXPECT_FALSE(is_offered());
  ASSERT_TRUE(handler_.wait_for_held(1));
  handler_.answer(0);
  EXPECT_EQ(first.get().status.code, 0);
}

TEST_F(TxnStreamClient, AnotherTokenDoesNotUseTheStream) {
  EXPECT_EQ(send().get().status.code, 0);
  EXPECT_FALSE(is_offered("new"));
}

TEST_F(TxnStreamClient, AStreamIsReplacedBeforeAGatewayFindsItTooLong) {
  pb::TxnRequest request;
  request.add_success()->mutable_request_put()->set_value(std::string(16'000, 'v'));
  std::size_t bytes = 0;
  do {
    ASSERT_EQ(send(std::chrono::seconds(30), request.SerializeAsString()).get().status.code, 0);
    bytes += request.ByteSizeLong();
    ASSERT_LT(bytes, 1U << 20);
  } while (is_offered());
  EXPECT_EQ(send().get().status.code, 0);
}

TEST_F(TxnStreamClient, ARefusalIsThatOfItsOwnTransactionOnly) {
  handler_.refuse_with(api::Refusal::no_leader);
  EXPECT_EQ(send().get().status.message, "etcdserver: no leader");
  handler_.refuse_with(std::nullopt);
  EXPECT_EQ(send().get().response.header().revision(), 2);
}

TEST_F(TxnStreamClient, ALateAnswerIsNotTakenForThatOfTheNextTransaction) {
  handler_.hold();
  auto first = send(std::chrono::milliseconds(300));
  const CallStatus status = first.get().status;
  EXPECT_EQ(status.code, grpc::StatusCode::DEADLINE_EXCEEDED);
  EXPECT_TRUE(status.sent);
  ASSERT_TRUE(handler_.wait_for_held(1));
  auto second = send();
  ASSERT_TRUE(handler_.wait_for_held(2));
  handler_.answer(0);
  handler_.answer(0);
  EXPECT_EQ(second.get().response.header().revision(), 2);
}

TEST_F(TxnStreamClient, ALostServerLeavesTheOutcomeUnknown) {
  handler_.hold();
  auto answer = send();
  ASSERT_TRUE(handler_.wait_for_held(1));
  front_->shutdown(std::chrono::seconds(0));
  const CallStatus status = answer.get().status;
  EXPECT_EQ(status.code, grpc::StatusCode::UNAVAILABLE);
  EXPECT_NE(status.message, "etcdserver: no leader");
  EXPECT_TRUE(status.sent);
  handler_.answer(0);
}

TEST(TxnStreamPolicy, OnlyABusyClientWantsAStream) {
  client::TxnStreamPolicy pace;
  Instant now{};
  for (int i = 0; i < 10; ++i)
    EXPECT_FALSE(pace.note_call(now += client::TxnStreamPolicy::kIdleLife));
  EXPECT_FALSE(pace.note_call(now));
  EXPECT_FALSE(pace.note_call(now));
  EXPECT_TRUE(pace.note_call(now));
}

TEST(TxnStreamPolicy, AStreamIsUsedUpByItsAge) {
  client::TxnStreamPolicy pace;
  const Instant start{};
  pace.note_open(start);
  EXPECT_FALSE(pace.is_used_up(start + client::TxnStreamPolicy::kStreamLife / 2));
  EXPECT_TRUE(pace.is_used_up(start + client::TxnStreamPolicy::kStreamLife));
}

TEST(TxnStreamPolicy, AStoreWithoutTheMethodIsAskedAgainOnlyAfterAPause) {
  client::TxnStreamPolicy pace;
  const Instant start{};
  pace.note_end(start, /*was_served=*/false);
  Instant now = start;
  while (!pace.note_call(now)) now += std::chrono::milliseconds(500);
  EXPECT_EQ(now - start, client::TxnStreamPolicy::kPauseAfterRefusal);
}

}  // namespace
}  // namespace conclave::front
