#include <grpcpp/impl/codegen/client_unary_call.h>
#include <grpcpp/impl/codegen/rpc_method.h>
#include <gtest/gtest.h>

#include "conclave/transport/handshake.h"
#include "conclave/transport/peer.grpc.pb.h"

#include "tests/unit/transport/members.h"

namespace conclave::transport {
namespace {

TEST(Describe, TheFirstSufficientAnswerIsTaken) {
  Member member(1);
  member.start();
  std::string text;
  const auto asked = fetch_description({"http://127.0.0.1:1", member.url()}, {},
                                       std::chrono::seconds(30), [&](std::string answer) {
                                         text = std::move(answer);
                                         return true;
                                       });
  ASSERT_TRUE(asked) << asked.error().message;
  EXPECT_EQ(text, "as the cluster is");
}

TEST(Describe, EveryAnswerIsPassedOnUntilOneIsSufficient) {
  Member first(1);
  Member second(2);
  first.start();
  second.start();
  int answers = 0;
  const auto asked = fetch_description({first.url(), second.url()}, {}, std::chrono::seconds(30),
                                       [&](const std::string&) { return ++answers < 0; });
  ASSERT_TRUE(asked) << asked.error().message;
  EXPECT_EQ(answers, 2);
}

// Decoded, a request could take many times its size.
TEST(PeerPort, AStrangersRequestIsNotDecoded) {
  Member member(1);
  member.start();
  const auto channel =
      grpc::CreateChannel(member.url().substr(7), grpc::InsecureChannelCredentials());
  const auto ask = [&](const std::string& name) {
    const std::string path = "/conclave.transport.PeerService/" + name;
    const grpc::Slice malformed(std::string(3, '\xff'));
    grpc::ClientContext context;
    grpc::ByteBuffer answer;
    return grpc::internal::BlockingUnaryCall(channel.get(),
                                             {path.c_str(), grpc::internal::RpcMethod::NORMAL_RPC},
                                             &context, grpc::ByteBuffer(&malformed, 1), &answer);
  };
  EXPECT_TRUE(ask("Describe").ok());
  EXPECT_EQ(ask("FetchSnapshot").error_message(), "the caller does not say who it is");
}

TEST(PeerPort, NoRequestIsInflated) {
  Member member(1);
  member.start();
  const auto stub = PeerService::NewStub(
      grpc::CreateChannel(member.url().substr(7), grpc::InsecureChannelCredentials()));
  grpc::ClientContext context;
  context.set_compression_algorithm(GRPC_COMPRESS_GZIP);
  write_hello({.from = {kCluster, 2, 20}, .to = 1}, context);
  SnapshotRequest request;
  request.set_reason(std::string(10'000, 'a'));
  SnapshotChunk chunk;
  EXPECT_EQ(stub->FetchSnapshot(&context, request, &chunk).error_message(),
            "the request cannot be decoded");
}

constexpr auto kAnyAnswer = [](const std::string&) { return true; };

TEST(Describe, ARefusedConnectionIsReportedBeforeTheTimeout) {
  const auto begin = std::chrono::steady_clock::now();
  const auto text =
      fetch_description({"http://127.0.0.1:1"}, {}, std::chrono::seconds(60), kAnyAnswer);
  EXPECT_LT(std::chrono::steady_clock::now() - begin, std::chrono::seconds(30));
  ASSERT_FALSE(text);
  EXPECT_EQ(text.error().code, Errc::unavailable);
}

TEST(Describe, WithoutUrlsNobodyAnswers) {
  const auto text = fetch_description({}, {}, std::chrono::seconds(60), kAnyAnswer);
  ASSERT_FALSE(text);
  EXPECT_EQ(text.error().code, Errc::unavailable);
}

TEST(Describe, AMalformedUrlIsAnError) {
  const auto text = fetch_description({"nonsense"}, {}, std::chrono::seconds(60), kAnyAnswer);
  ASSERT_FALSE(text);
  EXPECT_EQ(text.error().code, Errc::invalid_argument);
}

}  // namespace
}  // namespace conclave::transport
