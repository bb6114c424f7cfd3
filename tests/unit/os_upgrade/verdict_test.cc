#include "conclave/os_upgrade/verdict.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/rollout/stored/entries.h"

namespace os_upgrade {
namespace {

using conclave::Event;
using conclave::rollout::Failures;
using conclave::rollout::Holder;
using conclave::rollout::Keys;
using conclave::rollout::StoredPlan;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

Event put(const std::string& key, const std::string& value) {
  Event event;
  event.kv = {.key = key, .value = value};
  return event;
}
Event erase(const std::string& key) {
  Event event;
  event.type = Event::Type::erase;
  event.kv.key = key;
  return event;
}

// The verdict shares no code with the recipe, so these keys and values come from there.
const Keys kKeys("os-upgrade");

// "a/a1" is the host "a1" in the rack "a".
std::string permit(const std::string& host) {
  return Keys::of(kKeys.holders, host.substr(host.find('/') + 1));
}
Event takes_permit(const std::string& host) {
  return put(permit(host), Holder{.zone = host.substr(0, host.find('/'))}.encode());
}
Event stop(bool stopped) {
  return put(kKeys.failures, Failures{1, stopped ? "the canary has failed" : ""}.encode(1));
}
Event starts(const std::string& release) {
  return put(kKeys.plan, StoredPlan{.terms = {.version = release}}.encode());
}
Event leaves_service(const std::string& host) {
  return put("fleet/" + host, "out of service");
}

// Two hosts at once, and one in each rack.
class VerdictTest : public testing::Test {
 protected:
  void see(const std::vector<Event>& events) { verdict_.see(++revision_, events); }

  Verdict verdict_{{.at_once = 2, .at_once_in_rack = 1}};
  std::int64_t revision_ = 0;
};

TEST_F(VerdictTest, ARolloutWithinTheLimitsIsSafe) {
  see({stop(false)});
  for (const std::string host : {"a/a1", "b/b1"}) {
    see({takes_permit(host)});
    see({leaves_service(host)});
  }
  see({put("fleet/a/a1", "8.2")});
  see({erase(permit("a/a1"))});
  see({takes_permit("a/a2")});
  see({leaves_service("a/a2")});
  EXPECT_THAT(verdict_.violations(), IsEmpty());
  EXPECT_EQ(verdict_.most_at_once(), 2U);
  EXPECT_EQ(verdict_.most_in_rack(), 1U);
  EXPECT_EQ(verdict_.hosts_with("8.2"), 1U);
}

TEST_F(VerdictTest, AThirdPermitIsOneTooMany) {
  see({takes_permit("a/a1")});
  see({takes_permit("b/b1")});
  see({takes_permit("c/c1")});
  see({takes_permit("other/other1"), erase(permit("other/other1"))});
  EXPECT_THAT(verdict_.violations(),
              ElementsAre("revision 3: 3 hosts have permits at once, not 2 at most"));
}

TEST_F(VerdictTest, TwoOfOneRackAreOneTooMany) {
  see({takes_permit("a/a1")});
  see({takes_permit("a/a2")});
  EXPECT_THAT(verdict_.violations(), ElementsAre(HasSubstr("2 hosts of one rack have permits")));
}

TEST_F(VerdictTest, WhoIsOutOfServiceNeedsAPermit) {
  see({takes_permit("a/a1")});
  see({leaves_service("a/a1")});
  see({leaves_service("b/b1")});
  see({erase(permit("a/a1"))});
  EXPECT_THAT(verdict_.violations(),
              ElementsAre("revision 3: b/b1 is out of service without a permit",
                          "revision 4: a/a1 is out of service without a permit"));
}

TEST_F(VerdictTest, HostsOutOfServiceCountWhateverTheirPermits) {
  see({takes_permit("a/a1"), leaves_service("a/a1")});
  see({takes_permit("b/b1"), leaves_service("b/b1")});
  see({leaves_service("b/b2")});
  EXPECT_THAT(verdict_.violations(),
              ElementsAre(HasSubstr("3 hosts are out of service"),
                          HasSubstr("2 hosts of one rack are out of service"),
                          HasSubstr("b/b2 is out of service without a permit")));
}

TEST_F(VerdictTest, AStopLetsHostsAtWorkGoOn) {
  see({takes_permit("a/a1")});
  see({stop(true)});
  see({takes_permit("a/a1")});
  EXPECT_THAT(verdict_.violations(), IsEmpty());
  see({takes_permit("b/b1")});
  EXPECT_THAT(verdict_.violations(),
              ElementsAre("revision 4: b/b1 got a permit while the rollout was stopped"));
}

TEST_F(VerdictTest, TheNextReleaseEndsTheStop) {
  see({stop(true)});
  see({erase(kKeys.failures), starts("8.2")});
  see({takes_permit("a/a1")});
  EXPECT_THAT(verdict_.violations(), IsEmpty());
}

TEST(Verdict, EachReleaseHasItsOwnWaves) {
  Verdict verdict({.at_once = 2, .at_once_in_rack = 1, .waves = {1}});
  std::int64_t revision = 0;
  for (const Event& event :
       {starts("8.1"), takes_permit("a/a1"), erase(permit("a/a1")), takes_permit("b/b1"),
        takes_permit("c/c1"), erase(permit("b/b1")), erase(permit("c/c1")), starts("8.2"),
        takes_permit("a/a1"), takes_permit("b/b1")}) {
    verdict.see(++revision, {&event, 1});
  }
  EXPECT_THAT(verdict.violations(), ElementsAre("revision 10: b/b1 began before its wave"));
}

}  // namespace
}  // namespace os_upgrade
