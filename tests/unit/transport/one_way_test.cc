// Only one of two members can dial the other, and receives everything on the links that it dialled.

#include <atomic>
#include <memory>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/process.h"
#include "tests/unit/transport/members.h"

namespace conclave::transport {
namespace {

using std::chrono::milliseconds;

constexpr const char* kNobody = "http://127.0.0.1:1";

class OneWayTest : public ::testing::Test {
 protected:
  // B dials A. A knows a wrong address of B, or none.
  void start(bool is_known) {
    a_.start();
    b_.start();
    b_.links->set_peers({a_.as_peer()});
    if (is_known) a_.links->set_peers({{2, {kNobody}}});
  }
  void expect_both_ways() {
    b_.reach(a_);
    a_.reach(b_);
  }

  Member a_{1};
  Member b_{2};
};

TEST_F(OneWayTest, AMemberThatCannotBeDialledIsAnsweredOnItsOwnLinks) {
  start(/*is_known=*/true);
  expect_both_ways();
  std::vector<std::string> sent;
  for (int i = 0; i < 5000; ++i) sent.push_back("p" + std::to_string(i));
  for (const std::string& packet : sent) a_.links->send(2, Lane::bulk, packet);
  ASSERT_TRUE(b_.events.wait_for([&] { return b_.events.packets.size() >= sent.size(); }));
  EXPECT_EQ(b_.events.packets, sent);
}

TEST_F(OneWayTest, AMemberThatIsNotInTheListIsAnsweredToo) {
  start(/*is_known=*/false);
  expect_both_ways();
  b_.links->stop();
  a_.links->send(2, Lane::control, "to nobody");
  b_.start();
  b_.links->set_peers({a_.as_peer()});
  expect_both_ways();
}

TEST_F(OneWayTest, AMemberThatIsNoLongerAcceptedIsCutOffWithTheNextList) {
  const auto is_removed = std::make_shared<std::atomic<bool>>(false);
  a_.events.refusing = [is_removed](const Identity&, MemberId) {
    return *is_removed ? LinkRefusal{"removed", true} : LinkCheck();
  };
  start(/*is_known=*/false);
  expect_both_ways();
  *is_removed = true;
  a_.links->set_peers({{3, {kNobody}}});
  EXPECT_TRUE(b_.events.wait_for([&] { return !b_.events.refusals.empty(); }));
}

TEST_F(OneWayTest, AMemberThatWasNeverDialledIsNotReportedGone) {
  start(/*is_known=*/true);
  expect_both_ways();
  b_.stop();
  ASSERT_TRUE(a_.events.wait_for([&] { return a_.events.losses[2] > 0; }));
  b_.start();
  b_.links->set_peers({a_.as_peer()});
  expect_both_ways();
  EXPECT_EQ(a_.events.look([&] { return a_.events.gone_counts[2]; }), 0);
}

using MovingTest = OneWayTest;

TEST_F(MovingTest, ANewAddressThatDoesNotAnswerYetBreaksNothing) {
  a_.start();
  b_.start();
  // Only A dials, because it remembers an address once a link of its own has worked there.
  a_.links->set_peers({b_.as_peer()});
  a_.reach(b_);
  const int losses = a_.events.look([&] { return a_.events.losses[2]; });
  a_.links->set_peers({{2, {kNobody}}});
  a_.reach(b_);
  EXPECT_EQ(a_.events.look([&] { return a_.events.losses[2]; }), losses);
  // B restarts at its former address, and does not dial.
  b_.stop();
  ASSERT_TRUE(a_.events.wait_for([&] { return a_.events.losses[2] > losses; }));
  b_.start();
  a_.reach(b_);
}

TEST_F(MovingTest, AMemberIsFoundAtItsNewAddress) {
  a_.start();
  b_.start();
  connect(a_, b_);
  const std::string latter = "http://127.0.0.1:" + std::to_string(test::free_port());
  a_.links->set_peers({{2, {latter}}});
  a_.reach(b_);
  b_.stop();
  b_.options.listen_urls = {latter};
  b_.start();
  a_.reach(b_);
}

TEST_F(MovingTest, AnotherMemberAtTheFormerAddressIsNotMistakenForIt) {
  Member c{3};
  a_.start();
  b_.start();
  connect(a_, b_);
  a_.links->set_peers({{2, {kNobody}}});
  c.options.listen_urls = {b_.url()};
  b_.stop();
  c.start();
  b_.options.listen_urls = {"http://127.0.0.1:0"};
  b_.start();
  b_.links->set_peers({a_.as_peer()});
  expect_both_ways();
  a_.links->set_peers({b_.as_peer(), c.as_peer()});
  a_.reach(c);
  a_.reach(b_);
  EXPECT_TRUE(a_.events.look([&] { return a_.events.refusals.empty(); }));
}

}  // namespace
}  // namespace conclave::transport
