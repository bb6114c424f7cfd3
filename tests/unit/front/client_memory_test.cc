// Clients that send much, read nothing or leave, on a real port.

#include <atomic>
#include <deque>
#include <future>

#include "conclave/front/grpc/grpc_frame.h"

#include "tests/unit/front/front_fixture.h"
#include "tests/unit/front/raw_client.h"
#include "tests/unit/front/session_fixture.h"

namespace conclave::front {
namespace {

// Answers each transaction with a megabyte, and notes whom the front abandons.
class LavishHandler final : public test::PretendHandler {
 public:
  void submit(const api::AnyCall& call, Done done) override {
    if (const auto* txn = std::get_if<api::TxnCall>(&call)) {
      ++transactions;
      snapshots_before_transaction = snapshots.load();
      txn->response->add_responses()->mutable_response_range()->add_kvs()->set_value(
          std::string(1 << 20, 'v'));
    }
    PretendHandler::submit(call, std::move(done));
  }
  void abandon(const google::protobuf::Message*, std::function<void()> forgotten) override {
    if (abandons++ == 0) first_abandon.set_value();
    forgotten();
  }
  void snapshot(const api::Credentials*,
                std::function<void(std::shared_ptr<SnapshotPieces>)> opened) override {
    if (++snapshots == 5) fifth_snapshot.set_value();
    opened(nullptr);
  }
  bool asks_for_room() const override { return !is_proxy; }

  std::atomic<bool> is_proxy{false};
  std::atomic<int> snapshots{0};
  std::atomic<int> snapshots_before_transaction{0};
  std::promise<void> fifth_snapshot;
  std::atomic<int> transactions{0};
  std::atomic<int> abandons{0};
  std::promise<void> first_abandon;
};

class ClientMemoryTest : public FrontTest {
 protected:
  void SetUp() override {
    auto front = Front::listen(
        {.listen_urls = {Url{"http", "127.0.0.1", 0}}, .max_client_memory_bytes = 32 << 20},
        lavish_);
    ASSERT_TRUE(front) << front.error().message;
    front_ = *std::move(front);
    kv_ = etcdserverpb::KV::NewStub(
        grpc::CreateChannel(front_->urls().front().address(), grpc::InsecureChannelCredentials()));
  }
  void TearDown() override {
    front_.reset();
    while (lavish_.held() > 0) lavish_.answer(0);
  }

  RawClient client() { return RawClient(front_->urls().front()); }
  // The greeting of a client that reads no responses: its streams have no window.
  static std::string deaf_hello() {
    return std::string(kPreface) +
           Frame{settings, none, 0, big_endian(4, 2) + big_endian(0)}.encoded();
  }
  static Frame head_of(std::uint32_t stream, const std::string& path) {
    return {headers, end_headers, stream,
            "\x83\x86" + literal(":path", path) + literal("content-type", "application/grpc")};
  }
  // Calls with the same request, on the streams from `first` on.
  static std::string calls_of(const std::string& path, const std::string& request,
                              std::uint32_t count, std::uint32_t first = 1) {
    std::string bytes;
    for (std::uint32_t stream = first; stream < first + 2 * count; stream += 2) {
      bytes += concatenated({head_of(stream, path), {data, end_stream, stream, request}});
    }
    return bytes;
  }
  // Returns when the server has read all of `bytes`, or has closed the connection.
  static std::string send_and_ping(const RawClient& client, const std::string& bytes) {
    client.send(bytes + Frame{ping, none, 0, "the ping"}.encoded());
    return client.read_until("the ping");
  }
  grpc::Status put(const std::string& value = "", bool is_compressed = false) {
    etcdserverpb::PutRequest request;
    request.set_key("k");
    request.set_value(value);
    etcdserverpb::PutResponse response;
    const auto call = context();
    if (is_compressed) call->set_compression_algorithm(GRPC_COMPRESS_GZIP);
    return kv_->Put(call.get(), request, &response);
  }
  static std::string post_json(const std::string& path, const std::string& body) {
    return "POST /v3/" + path +
           " HTTP/1.1\r\nHost: h\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" +
           body;
  }

  LavishHandler lavish_;
  std::unique_ptr<etcdserverpb::KV::Stub> kv_;
};

TEST_F(ClientMemoryTest, WritesWaitWhileTheirResponsesAreNotRead) {
  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("k");
  txn.add_success()->mutable_request_range()->set_key("big");
  std::string bytes = deaf_hello();
  for (std::uint32_t stream = 1; stream < 40; stream += 2) {
    bytes += concatenated(
        {head_of(stream, api::TxnCall::kPath), {data, end_stream, stream, framed(txn)}});
  }
  lavish_.hold();
  const RawClient deaf = client();
  send_and_ping(deaf, bytes);
  const int first = lavish_.transactions;
  EXPECT_LT(first, 10);
  while (lavish_.held() > 0) lavish_.answer(0);
  lavish_.answer_at_once();
  EXPECT_TRUE(put().ok());
  EXPECT_EQ(lavish_.transactions, first);
  // Now it reads, and all are carried out.
  lavish_.hold();
  deaf.send(concatenated({{settings, none, 0, big_endian(4, 2) + big_endian(2 << 20)},
                          {window_update, none, 0, big_endian(1 << 30)}}));
  auto read = std::async(std::launch::async, [&deaf] { return deaf.read_to_the_end().size(); });
  for (int i = first; i < 20 && lavish_.wait_for_held(1); ++i) lavish_.answer(0);
  EXPECT_EQ(lavish_.transactions, 20);
  front_.reset();
  EXPECT_GT(read.get(), 1U << 20);
}

TEST_F(ClientMemoryTest, AccountsAndMembersAreNotReadManyTimesAtOnce) {
  lavish_.hold();
  std::deque<RawClient> clients;
  for (const char* path :
       {api::RoleGetCall::kPath, api::UserListCall::kPath, api::MemberListCall::kPath}) {
    const auto before = lavish_.held();
    send_and_ping(clients.emplace_back(front_->urls().front()),
                  deaf_hello() + calls_of(path, frame_head(0), 50));
    EXPECT_GE(lavish_.held() - before, 1U) << path;
    EXPECT_LE(lavish_.held() - before, 2U) << path;
  }
}

TEST_F(ClientMemoryTest, ACallThatAProxyPassesOnCountsWithWhatThatTakes) {
  lavish_.is_proxy = true;
  lavish_.hold();
  const RawClient deaf = client();
  send_and_ping(deaf, deaf_hello() + calls_of(api::PutCall::kPath, frame_head(0), 2000));
  // Half of the budget, at about 13 KiB a call.
  EXPECT_GT(lavish_.held(), 1000U);
  EXPECT_LT(lavish_.held(), 1600U);
}

TEST_F(ClientMemoryTest, SnapshotsBeginOneByOneWithOtherCallsBetween) {
  const RawClient asker = client();
  send_and_ping(asker, deaf_hello() +
                           calls_of("/etcdserverpb.Maintenance/Snapshot", frame_head(0), 5) +
                           calls_of(api::TxnCall::kPath, frame_head(0), 1, 11));
  ASSERT_EQ(lavish_.fifth_snapshot.get_future().wait_for(std::chrono::seconds(30)),
            std::future_status::ready);
  EXPECT_EQ(lavish_.snapshots_before_transaction, 1);
}

TEST_F(ClientMemoryTest, MoreLongRequestsThanFitAreAllServed) {
  std::vector<std::future<grpc::Status>> puts;
  puts.reserve(40);
  for (int i = 0; i < 40; ++i) {
    puts.push_back(std::async(std::launch::async,
                              [this, i] { return put(std::string(1 << 20, 'x'), i % 4 == 0); }));
  }
  for (auto& each : puts) EXPECT_EQ(each.get().error_message(), "");
}

TEST_F(ClientMemoryTest, ASenderThatStallsIsEndedWhenOthersNeedItsMemory) {
  std::deque<RawClient> stalled;
  for (int i = 0; i < 5; ++i) {
    send_and_ping(stalled.emplace_back(front_->urls().front()),
                  deaf_hello() + concatenated({head_of(1, api::PutCall::kPath),
                                               {data, none, 1, frame_head(2 << 20)}}));
  }
  EXPECT_TRUE(put(std::string(1 << 20, 'x')).ok());
  EXPECT_NE(stalled.front().read_to_the_end().find("--max-client-memory"), std::string::npos);
}

TEST_F(ClientMemoryTest, AResponseThatWatchersShareCountsOnce) {
  auto first = std::make_shared<const std::string>(20 << 20, 'v');
  const std::weak_ptr<const std::string> body = first;
  std::deque<RawClient> watchers;
  for (std::size_t i = 0; i < 8; ++i) {
    const RawClient& watcher = watchers.emplace_back(front_->urls().front());
    send_and_ping(watcher, deaf_hello() + head_of(1, "/etcdserverpb.Watch/Watch").encoded());
    const auto opened = lavish_.wait_for_watch(i);
    ASSERT_TRUE(opened);
    api::WatchBatch batch;
    batch.messages.push_back({1, body.lock()});
    ASSERT_NE(batch.messages[0].body, nullptr);
    first.reset();
    opened.value().sink->deliver(std::move(batch));
    ASSERT_TRUE(put().ok());
  }
  for (const RawClient& watcher : watchers) {
    EXPECT_NE(send_and_ping(watcher, "").find("the ping"), std::string::npos);
  }
}

TEST_F(ClientMemoryTest, AConnectionCannotOpenStreamsWithoutEnd) {
  const RawClient greedy = client();
  send_and_ping(greedy, deaf_hello());
  std::string bytes;
  // Half of the budget holds fewer than 4,700. They are counted at the end of the loop's turn,
  // which may have read 1,750 more.
  for (std::uint32_t stream = 1; stream < 2 * 8'000; stream += 2) {
    bytes += head_of(stream, "/etcdserverpb.Watch/Watch").encoded();
  }
  send_and_ping(greedy, bytes);
  ASSERT_TRUE(put().ok());
  const RawClient asker = client();
  asker.send("GET /metrics HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
  const std::string text = asker.read_to_the_end();
  const std::string name = R"(grpc_code="ResourceExhausted",grpc_method="Watch")";
  ASSERT_NE(text.find(name), std::string::npos);
  EXPECT_GT(std::stoi(text.substr(text.find("} ", text.find(name)) + 2)), 8'000 - 4'700 - 1'750);
}

TEST_F(ClientMemoryTest, ARequestOfManyEmptyPartsIsRefusedUndecoded) {
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 100'000; ++i) txn.add_compare();
  etcdserverpb::TxnResponse response;
  const auto call = context();
  call->set_compression_algorithm(GRPC_COMPRESS_GZIP);
  EXPECT_EQ(kv_->Txn(call.get(), txn, &response).error_message(),
            "etcdserver: too many operations in txn request");
  EXPECT_EQ(lavish_.transactions, 0);
}

TEST_F(ClientMemoryTest, LongTextsOfJsonPassBothWays) {
  const RawClient asker = client();
  asker.send(post_json("kv/txn", R"({"success":[{"request_put":{"value":")" +
                                     std::string(600'000, 'A') + R"("}}]})") +
             "GET /version HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
  const std::string answer = asker.read_to_the_end();
  EXPECT_TRUE(answer.starts_with("HTTP/1.1 200"));
  EXPECT_GT(answer.size(), (1U << 20) / 3 * 4);
  EXPECT_NE(answer.find("dg==\"}]}}]}\r\n0\r\n\r\nHTTP/1.1 200"), std::string::npos);
}

// A client of HTTP/1.1 that has closed only its side is waited for, but not with a lock.
TEST_F(ClientMemoryTest, ALockCallEndsAtOnceWithTheInputOfItsClient) {
  lavish_.hold();
  const RawClient asker = client();
  asker.send(post_json("lock/lock", R"({"name":"bA=="})"));
  ASSERT_TRUE(lavish_.wait_for_held(1));
  asker.end_input();
  EXPECT_TRUE(asker.read_to_the_end().starts_with("HTTP/1.1 499"));
  EXPECT_EQ(lavish_.abandons, 1);
}

TEST_F(ClientMemoryTest, ACampaignBehindAnotherRequestIsNotBegunForAClientThatHasGone) {
  lavish_.hold();
  const RawClient asker = client();
  asker.send(post_json("kv/put", "{}") + post_json("election/campaign", R"({"name":"bA=="})"));
  asker.end_input();
  ASSERT_TRUE(lavish_.wait_for_held(1));
  lavish_.answer(0);
  EXPECT_NE(asker.read_to_the_end().find("HTTP/1.1 499"), std::string::npos);
  EXPECT_EQ(lavish_.held(), static_cast<std::size_t>(lavish_.abandons));
}

TEST_F(ClientMemoryTest, CallsEndWithAConnectionThatIsSentAway) {
  lavish_.hold();
  const RawClient asker = client();
  asker.send(deaf_hello() + concatenated({head_of(1, api::LockCall::kPath),
                                          {data, end_stream, 1, frame_head(0)}}));
  ASSERT_TRUE(lavish_.wait_for_held(1));
  asker.send(concatenated(std::vector<Frame>(5, {ping, none, 0, "12345678"})));
  EXPECT_EQ(lavish_.first_abandon.get_future().wait_for(std::chrono::seconds(30)),
            std::future_status::ready);
}

}  // namespace
}  // namespace conclave::front
