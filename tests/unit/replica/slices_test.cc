// Requests that do or make far more than their size shows.
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include "conclave/replica/replica.h"

#include "tests/support/refusals.h"
#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/simulated_member.h"

namespace conclave::replica {
namespace {

using namespace etcdserverpb;  // NOLINT: the requests of this package
using api::Refusal;

// A member alone, which the test drives one process() at a time.
class SlicesTest : public testing::Test {
 protected:
  static constexpr int kKeys = 300;
  static constexpr char kAll[] = "key: 'k' range_end: 'l' ";

  void SetUp() override { options_.apply_slice.work = 160; }
  void start() {
    options_.self = {1, "alone", {"http://alone"}, {}};
    ++options_.incarnation;
    auto replica = Replica::create(options_, storage_, {hard_state_, {}, log_}, Random(1), now_);
    ASSERT_TRUE(replica) << replica.error().message;
    replica_ = *std::move(replica);
    settle();
  }
  void start_with_keys() {
    start();
    call<LeaseGrantRequest, LeaseGrantResponse>("ID: 7 TTL: 2");
    for (int i = 0; i < kKeys; ++i) {
      submit<PutRequest, PutResponse>("lease: 7 value: 'v' key: 'k" + std::to_string(i) + "'");
    }
    settle();
    replica_->flush();
    settle();
  }

  template <class Request, class Response>
  std::shared_ptr<test::Ticket<Request, Response>> submit(const std::string& text) {
    auto ticket = std::make_shared<test::Ticket<Request, Response>>();
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &ticket->request)) << text;
    waiting_[++last_id_] = [ticket](std::optional<Refusal> refusal) {
      ticket->answered = true;
      ticket->refusal = refusal;
    };
    const api::AnyCall call = test::call_of(ticket->request, ticket->response, &credentials_);
    replica_->submit(last_id_, call, now_);
    return ticket;
  }
  template <class Request, class Response>
  std::shared_ptr<test::Ticket<Request, Response>> call(const std::string& text) {
    auto ticket = submit<Request, Response>(text);
    settle();
    EXPECT_TRUE(ticket->answered) << text;
    return ticket;
  }
  // Returns whether there is more to do.
  bool step() {
    EXPECT_TRUE(replica_->process(now_));
    const Output output = replica_->take_output();
    for (const Output::LogWrite& write : output.log_writes) {
      log_.insert(log_.end(), write.entries.begin(), write.entries.end());
      hard_state_ = write.hard_state.value_or(hard_state_);
      replica_->log_persisted(write.ready_number);
    }
    if (output.batch != nullptr) {
      EXPECT_TRUE(storage_.commit(*output.batch));
      replica_->batch_committed(storage_.size_bytes(), storage_.size_in_use_bytes());
    }
    for (const Answer& answer : output.answers) {
      waiting_.extract(answer.id).mapped()(test::refusal_in(answer.reply));
    }
    return !output.empty() || replica_->has_more();
  }
  void settle() {
    while (step()) {
    }
  }
  void step_into_entry() {
    for (int i = 0; i < 5 && !replica_->state().is_amid_entry(); ++i) step();
    ASSERT_TRUE(replica_->state().is_amid_entry());
  }
  std::int64_t revision() const { return replica_->state().store().current_revision(); }
  // By a serializable read, which has to be answered in the next step.
  std::int64_t count_keys() {
    const auto read = submit<RangeRequest, RangeResponse>(std::string(kAll) +
                                                          "serializable: true count_only: true");
    step();
    EXPECT_TRUE(read->acknowledged());
    return read->response.count();
  }
  // The entry that is about to begin must take many steps, and delete all keys at one revision.
  void expect_deletion_in_slices() {
    const std::int64_t before = revision();
    step_into_entry();
    int steps = 0;
    for (; replica_->state().is_amid_entry(); ++steps) {
      ASSERT_TRUE(replica_->state().lessor().exists(7));
      ASSERT_EQ(count_keys(), kKeys);
    }
    EXPECT_GT(steps, 25);
    EXPECT_EQ(count_keys(), 0);
    EXPECT_EQ(revision(), before + 1);
    EXPECT_EQ(replica_->state().totals().deletes, std::uint64_t{kKeys});
    settle();
  }
  static std::string put_of(const std::string& key, std::size_t bytes) {
    return "key: '" + key + "' value: '" + std::string(bytes, 'v') + "'";
  }

  Options options_;
  Instant now_{std::chrono::hours(1)};
  test::MemoryStorage storage_;
  raft::HardState hard_state_;
  std::vector<raft::Entry> log_;
  api::Credentials credentials_;
  std::map<RequestId, std::function<void(std::optional<Refusal>)>> waiting_;
  RequestId last_id_ = 0;
  std::unique_ptr<Replica> replica_;
};

TEST_F(SlicesTest, ReadsGoOnDuringADelete) {
  start_with_keys();
  const auto erase =
      submit<DeleteRangeRequest, DeleteRangeResponse>(std::string(kAll) + "prev_kv: true");
  expect_deletion_in_slices();
  ASSERT_TRUE(erase->acknowledged());
  EXPECT_EQ(erase->response.prev_kvs_size(), kKeys);
  EXPECT_TRUE(replica_->state().lessor().keys(7)->empty());
}

TEST_F(SlicesTest, ReadsGoOnDuringARevoke) {
  start_with_keys();
  const auto revoke = submit<LeaseRevokeRequest, LeaseRevokeResponse>("ID: 7");
  expect_deletion_in_slices();
  EXPECT_EQ(revoke->response.header().revision(), revision());
  EXPECT_FALSE(replica_->state().lessor().exists(7));
}

TEST_F(SlicesTest, ReadsGoOnDuringAnExpiry) {
  start_with_keys();
  for (int i = 0; i < 100 && !replica_->state().is_amid_entry(); ++i) {
    replica_->tick(now_ += options_.tick);
    step();
  }
  expect_deletion_in_slices();
  EXPECT_EQ(replica_->state().totals().expired_leases, 1U);
}

TEST_F(SlicesTest, TheStoreNeverHoldsAPartOfAnEntry) {
  start_with_keys();
  const std::int64_t before = revision();
  submit<DeleteRangeRequest, DeleteRangeResponse>(kAll);
  step_into_entry();
  replica_->flush();
  for (int i = 0; i < 5; ++i) step();
  StateMachine stored(storage_);
  ASSERT_TRUE(stored.load());
  EXPECT_EQ(stored.store().current_revision(), before);
  start();
  EXPECT_EQ(count_keys(), 0);
  EXPECT_EQ(revision(), before + 1);
}

TEST_F(SlicesTest, AListOfALeasesKeysNeverShowsAPartOfAnEntry) {
  start_with_keys();
  for (int i = 0; i < 40; ++i) {
    call<PutRequest, PutResponse>("lease: 7 key: 'a" + std::to_string(i) +
                                  std::string(100'000, 'a') + "'");
  }
  submit<DeleteRangeRequest, DeleteRangeResponse>(kAll);
  const auto list = submit<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>("ID: 7 keys: true");
  step_into_entry();
  while (replica_->state().is_amid_entry()) {
    ASSERT_FALSE(list->answered);
    step();
  }
  settle();
  EXPECT_EQ(list->response.keys_size(), 40);
}

TEST_F(SlicesTest, AListOfKeysEndsWhenTheLeaseGetsOneThatTheUserMayNotRead) {
  start();
  call<LeaseGrantRequest, LeaseGrantResponse>("ID: 7 TTL: 100");
  for (int i = 0; i < 10; ++i) {
    call<PutRequest, PutResponse>("lease: 7 key: 'k" + std::to_string(i) +
                                  std::string(300'000, 'k') + "'");
  }
  for (const std::string name : {"root", "guest"}) {
    call<AuthUserAddRequest, AuthUserAddResponse>("options {no_password: true} name: '" + name +
                                                  "'");
    call<AuthRoleAddRequest, AuthRoleAddResponse>("name: '" + name + "'");
    call<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(
        ("user: '" + name).append("' role: '" + name + "'"));
  }
  call<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse>(
      "name: 'guest' perm {key: 'k' range_end: 'l'}");
  call<AuthEnableRequest, AuthEnableResponse>("");
  EXPECT_EQ((call<LeaseLeasesRequest, LeaseLeasesResponse>("")->refusal), Refusal::user_name_empty);
  credentials_.certificate_name = "guest";
  EXPECT_TRUE((call<LeaseLeasesRequest, LeaseLeasesResponse>("")->acknowledged()));
  const auto list = submit<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>("ID: 7 keys: true");
  step();
  ASSERT_FALSE(list->answered);
  credentials_.certificate_name = "root";
  call<PutRequest, PutResponse>("lease: 7 key: 'secret'");
  EXPECT_EQ(list->refusal, Refusal::permission_denied);
  credentials_.certificate_name = "guest";
  EXPECT_EQ((call<LeaseLeasesRequest, LeaseLeasesResponse>("")->refusal),
            Refusal::permission_denied);
}

TEST_F(SlicesTest, OtherWritesDoNotWaitForTheRangesOfATransaction) {
  start_with_keys();
  const std::string range =
      "success {request_range {" + std::string(kAll) + "sort_order: DESCEND sort_target: VALUE}}";
  const auto txn =
      submit<TxnRequest, TxnResponse>("success {request_put {key: 'a'}}" + range + range + range);
  const auto put = submit<PutRequest, PutResponse>("key: 'k0' value: 'later'");
  while (!put->answered) step();
  EXPECT_FALSE(txn->answered);
  settle();
  ASSERT_TRUE(txn->acknowledged());
  const RangeResponse& last = txn->response.responses(3).response_range();
  ASSERT_EQ(last.kvs_size(), kKeys);
  EXPECT_EQ(last.kvs(0).key() + last.kvs(0).value(), "k0v");
}

TEST_F(SlicesTest, AWriteWhoseResponseIsNotFinishedIsNeverReportedAsRefused) {
  start_with_keys();
  const std::string range = "success {request_range {" + std::string(kAll) + "}}";
  const auto txn =
      submit<TxnRequest, TxnResponse>("success {request_put {key: 'a'}}" + range + range + range);
  for (const std::int64_t before = revision(); revision() == before;) step();
  ASSERT_FALSE(txn->answered);
  replica_->give_up(&txn->response);
  settle();
  EXPECT_EQ(txn->refusal, Refusal::timeout);
}

TEST_F(SlicesTest, AWriteWhoseResponseIsTooLargeSaysThatItWasCarriedOut) {
  start_with_keys();
  const_cast<StateMachine&>(replica_->state()).store().set_response_bytes_max(10'000);
  const auto erase =
      call<DeleteRangeRequest, DeleteRangeResponse>(std::string(kAll) + "prev_kv: true");
  EXPECT_EQ(erase->refusal, Refusal::done_but_response_too_large);
  EXPECT_EQ(count_keys(), 0);
}

TEST_F(SlicesTest, AWriteWaitsForOneLongEntryAtMost) {
  start_with_keys();
  const std::string compare = "compare {" + std::string(kAll) + "result: GREATER version: 0}";
  std::vector<std::shared_ptr<test::Ticket<TxnRequest, TxnResponse>>> row;
  row.reserve(10);
  for (int i = 0; i < 10; ++i) {
    row.push_back(
        submit<TxnRequest, TxnResponse>(compare + compare + "success {request_put {key: 'a'}}"));
  }
  const auto put = submit<PutRequest, PutResponse>("key: 'b'");
  const auto erase = submit<DeleteRangeRequest, DeleteRangeResponse>("key: 'k99' range_end: 'k:'");
  replica_->give_up(&row.back()->response);
  while (!put->answered || !erase->answered) step();
  EXPECT_FALSE(row[1]->answered);
  settle();
  for (std::size_t i = 0; i + 1 < row.size(); ++i) EXPECT_TRUE(row[i]->acknowledged());
  const auto written = call<RangeRequest, RangeResponse>("key: 'a'");
  EXPECT_EQ(written->response.kvs(0).version(), 9) << "the one that was given up is not proposed";
}

// Once with values that are stored, once with values that are still in the log.
TEST_F(SlicesTest, TheQuotaCountsCopiedValues) {
  options_ = {};
  options_.quota_bytes = 1'000'000;
  start();
  call<PutRequest, PutResponse>(put_of("stored", 100'000));
  submit<PutRequest, PutResponse>(put_of("under way", 100'000));
  std::vector<std::shared_ptr<test::Ticket<PutRequest, PutResponse>>> copies;
  copies.reserve(40);
  for (int i = 0; i < 40; ++i) {
    copies.push_back(submit<PutRequest, PutResponse>(
        i % 2 == 0 ? "key: 'stored' ignore_value: true" : "key: 'under way' ignore_value: true"));
  }
  replica_->flush();
  settle();
  EXPECT_TRUE(copies[5]->acknowledged());
  EXPECT_EQ(copies.back()->refusal, Refusal::no_space);
  EXPECT_LE(storage_.size_in_use_bytes() + replica_->state().store().uncommitted_bytes(),
            options_.quota_bytes);
}

TEST_F(SlicesTest, CopiesStayWithinTheMemoryForWrites) {
  options_.max_uncommitted_bytes = 300'000;
  options_.max_request_bytes = 150'000;
  options_.batch_bytes = 50'000;
  start();
  std::string all;
  for (int i = 0; i < 7; ++i) {
    const std::string key = "k" + std::to_string(i);
    call<PutRequest, PutResponse>(put_of(key, 100'000));
    all += "success {request_txn {success {request_put {ignore_value: true key: '" + key + "'}}}}";
  }
  EXPECT_EQ((call<TxnRequest, TxnResponse>(all)->refusal), Refusal::request_too_large);
  std::shared_ptr<test::Ticket<PutRequest, PutResponse>> last;
  for (int i = 0; i < 30; ++i) last = submit<PutRequest, PutResponse>("key: 'k0' ignore_value: 1");
  while (step()) ASSERT_LT(replica_->state().store().uncommitted_bytes(), 300'000U);
  EXPECT_TRUE(last->acknowledged());
}

}  // namespace
}  // namespace conclave::replica
