// The server's side of batches of transactions.

#include "conclave/api/txn_batch.h"

#include <future>
#include <map>
#include <string>
#include <utility>

#include <grpcpp/generic/generic_stub.h>

#include "conclave/base/bytes.h"

#include "tests/unit/front/front_fixture.h"

namespace conclave::front {
namespace {

class TxnBatchServer : public FrontTest {
 protected:
  struct BatchAnswer {
    grpc::StatusCode code = grpc::StatusCode::OK;
    std::map<int, int> codes;  // by index
  };

  static std::string empty_txns(std::size_t count) {
    std::string lengths(4 * count, '\0');
    return lengths;
  }

  BatchAnswer call(const std::string& request) {
    const auto own = context();
    own->AddMetadata("token", "mine");
    const grpc::Slice slice(request);
    grpc::CompletionQueue queue;
    const auto reader = grpc::GenericStub(channel_).PrepareUnaryCall(
        own.get(), std::string(api::kTxnBatchPath), grpc::ByteBuffer(&slice, 1), &queue);
    grpc::ByteBuffer reply;
    grpc::Status status;
    void* tag = this;
    bool ok = false;
    reader->StartCall();
    reader->Finish(&reply, &status, tag);
    queue.Next(&tag, &ok);
    BatchAnswer answer{status.error_code(), {}};
    grpc::Slice whole;
    if (!reply.DumpToSingleSlice(&whole).ok()) return answer;
    const std::string bytes(whole.begin(), whole.end());
    for (ByteReader records(bytes); const auto index = records.le<std::uint8_t>();) {
      answer.codes[*index] = records.le<std::uint8_t>().value_or(-1);
      EXPECT_TRUE(records.take(records.le<std::uint32_t>().value_or(0)));
    }
    return answer;
  }
};

TEST_F(TxnBatchServer, TransactionsRunTogetherAndEachHasItsOwnStatus) {
  handler_.hold();
  handler_.ask_who();
  const std::string malformed("\1\0\0\0\xff", 5);
  auto answer = std::async(std::launch::async, [&] { return call(empty_txns(2) + malformed); });
  ASSERT_TRUE(handler_.wait_for_held(2));
  EXPECT_EQ(handler_.last_caller(), "mine/");
  handler_.answer(1, api::Refusal::no_leader);
  handler_.answer(0);
  EXPECT_EQ(answer.get().codes,
            (std::map<int, int>{{0, 0}, {1, grpc::UNAVAILABLE}, {2, grpc::INTERNAL}}));
}

TEST_F(TxnBatchServer, ABadBatchBeginsNothing) {
  EXPECT_EQ(call(empty_txns(api::kBatchedTxnsMax)).codes.size(), api::kBatchedTxnsMax);
  handler_.hold();
  for (const std::string& bad : {empty_txns(api::kBatchedTxnsMax + 1), empty_txns(1) + "x",
                                 empty_txns(1) + "long", empty_txns(api::kTxnBatchBytesMax)}) {
    EXPECT_EQ(call(bad).code, grpc::INVALID_ARGUMENT);
  }
  EXPECT_EQ(handler_.held(), 0U);
}

}  // namespace
}  // namespace conclave::front
