#include <chrono>
#include <cstdint>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/session/session.h"
#include "conclave/session/store_calls.h"
#include "conclave/store/reads.h"

#include "tests/support/forgetful_store.h"
#include "tests/support/local_store.h"

namespace conclave {
namespace {

class KeptKeysTest : public ::testing::Test {
 protected:
  KeyValue stored(const std::string& key) {
    return key_in(session::read(store_, {.key = key}).value(), key);
  }
  // Returns when the session has written `key` on its next lease.
  void lose_lease(const std::string& key) {
    store_.expire(session_.lease());
    while (stored(key).lease == 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

  test::LocalStore store_;
  test::ForgetfulStore lossy_{store_};
  Session session_ = Session::open(lossy_, {.ttl = std::chrono::seconds(600),
                                            .renew_interval = std::chrono::milliseconds(50),
                                            .lasting = true})
                         .value();
};

TEST_F(KeptKeysTest, ANewLeaseGetsTheNewestValuesWithOneWriteEach) {
  constexpr int kKeys = 100;
  for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(session_.keep("k/" + std::to_string(i), "old"));
  ASSERT_TRUE(session_.keep("k/0", "new"));
  ASSERT_TRUE(session_.stop_keeping("k/1"));
  ASSERT_TRUE(session_.keep("last", ""));
  EXPECT_EQ(stored("k/1").version, 0);
  const int sent = lossy_.writes_sent();
  lose_lease("last");
  EXPECT_EQ(session::read(store_, count_prefix("k/")).value().count, kKeys - 1);
  EXPECT_EQ(lossy_.writes_sent(), sent + kKeys);
  EXPECT_EQ(stored("k/0").value, "new");
  EXPECT_EQ(stored("k/0").lease, session_.lease());
  ASSERT_TRUE(session_.close());
  EXPECT_EQ(stored("k/0").version, 0);
  EXPECT_EQ(session_.keep("k/0", "late").error().reason, ErrorReason::session_closed);
}

TEST_F(KeptKeysTest, ALateWriteDoesNotReplaceANewerValue) {
  lossy_.delay_next("k");
  const Result<void> unanswered = session_.keep("k", "old", std::chrono::milliseconds(50));
  EXPECT_TRUE(unanswered || unanswered.error().code == Errc::unknown_outcome);
  ASSERT_TRUE(session_.keep("k", "new"));
  lossy_.deliver_delayed();
  EXPECT_EQ(stored("k").value, "new");
}

TEST_F(KeptKeysTest, AnOutageIsRetriedAndARefusalKeepsTheFormerValue) {
  store_.fail_transactions({Errc::unavailable});
  ASSERT_TRUE(session_.keep("k", "accepted", std::chrono::minutes(1)));
  store_.fail_transactions({Errc::invalid_argument, Errc::permission_denied});
  EXPECT_EQ(session_.keep("k", "refused").error().code, Errc::invalid_argument);
  EXPECT_EQ(session_.keep("forbidden", "").error().code, Errc::permission_denied);
  lose_lease("k");
  EXPECT_EQ(stored("k").value, "accepted");
  EXPECT_EQ(stored("forbidden").version, 0);
}

TEST_F(KeptKeysTest, TakesOverAKeyButDeletesNobodyElses) {
  Session other = Session::open(store_).value();
  ASSERT_TRUE(session_.keep("k", "first"));
  ASSERT_TRUE(other.keep("k", "second"));
  EXPECT_TRUE(session_.stop_keeping("k"));
  EXPECT_TRUE(session_.stop_keeping("unknown"));
  EXPECT_EQ(stored("k").value, "second");
}

TEST_F(KeptKeysTest, APlainSessionReportsItsLoss) {
  Session plain = Session::open(store_, {.renew_interval = std::chrono::milliseconds(50)}).value();
  store_.expire(plain.lease());
  EXPECT_EQ(plain.keep("k", "v", std::chrono::minutes(1)).error().code, Errc::session_lost);
}

}  // namespace
}  // namespace conclave
