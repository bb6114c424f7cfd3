#include "conclave/registry/registry.h"

#include <chrono>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/client/client.h"
#include "conclave/registry/balancer.h"
#include "conclave/registry/directory.h"
#include "conclave/registry/following/directory_copy.h"

#include "tests/support/process.h"
#include "tests/system/recipes/shared_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

// The registry on real stores, in real time. Each test has a service of its own.
class RegistryStoresTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { store_ = test::SharedStore::start(CONCLAVE_PEERS_DIR); }
  static void TearDownTestSuite() { store_.reset(); }

  void SetUp() override {
    if (!store_) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
    name_ = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    client_.emplace(store_->connect());
  }
  Instance instance(const std::string& id) const {
    return {.service = name_, .id = id, .address = id + ".example:80"};
  }
  // Who gets requests, and with "?" who is missing.
  std::string available(const Directory& directory) const {
    std::string text;
    for (const InstancePointer& known : directory.view()->service(name_)->available()) {
      text += known->instance.id + (known->missing ? "? " : " ");
    }
    return text;
  }
  bool comes_to(const Directory& directory, const std::string& expected) const {
    const bool came = test::wait_until([&] { return available(directory) == expected; });
    EXPECT_EQ(available(directory), expected);
    return came;
  }

  static std::unique_ptr<test::SharedStore> store_;
  std::string name_;
  std::optional<Client> client_;
  test::TempDir scratch_;
};
std::unique_ptr<test::SharedStore> RegistryStoresTest::store_;

TEST_F(RegistryStoresTest, InstancesComeChangeAndGo) {
  Registry registry = Registry::open(*client_).value();
  const Directory directory = Directory::open(*client_, {.service = name_}).value();
  EXPECT_EQ(available(directory), "");
  Registration one = registry.announce(instance("a")).value();
  Registration two = registry.announce(instance("b")).value();
  ASSERT_TRUE(one.wait());
  EXPECT_EQ(one.state(), RegistrationState::registered);
  EXPECT_TRUE(comes_to(directory, "a b "));
  ASSERT_TRUE(one.set_status(InstanceStatus::draining));
  ASSERT_TRUE(one.wait());
  EXPECT_TRUE(comes_to(directory, "b "));
  ASSERT_TRUE(Registry::decide(*client_, name_, "b", {.status = InstanceStatus::down}));
  EXPECT_TRUE(comes_to(directory, ""));
  EXPECT_TRUE(test::wait_until([&] { return two.decided().has_value(); }));
  EXPECT_EQ(Registry::decide(*client_, name_, "b", {.weight = 7}).value(), true);
  EXPECT_TRUE(test::wait_until([&] { return two.decided()->weight == 7; }));
  EXPECT_EQ(two.decided()->status, InstanceStatus::down) << "the weight has put it back";
  EXPECT_EQ(Registry::decide(*client_, name_, "c", {.weight = 7}).value(), false);
  ASSERT_TRUE(Registry::undecide(*client_, name_, "c"));
  ASSERT_TRUE(Registry::undecide(*client_, name_, "b"));
  EXPECT_EQ(Registry::undecide(*client_, name_, "b").error().code, Errc::not_found);
  EXPECT_TRUE(comes_to(directory, "b "));
  EXPECT_TRUE(two.withdraw());
  EXPECT_TRUE(comes_to(directory, ""));
  EXPECT_EQ(two.wait().error().code, Errc::not_held);
  EXPECT_TRUE(registry.close());
  EXPECT_EQ(client_->get(Get{.key = "+svc/" + name_ + "/", .range_end = "+svc/" + name_ + "0"})
                .value()
                .count,
            0);
}

TEST_F(RegistryStoresTest, WhoWasStartedLaterHasTheId) {
  Registry old = Registry::open(*client_).value();
  Registration before = old.announce(instance("a")).value();
  ASSERT_TRUE(before.wait());
  Client other = store_->connect();
  {
    Registry fresh = Registry::open(other).value();
    Instance moved = instance("a");
    moved.address = "elsewhere:80";
    const Registration after = fresh.announce(moved).value();
    EXPECT_TRUE(test::wait_until([&] { return before.state() == RegistrationState::replaced; }));
    EXPECT_EQ(before.wait().error().code, Errc::not_held);
    const Directory directory = Directory::open(*client_).value();
    EXPECT_EQ(directory.view()->service(name_)->find("a")->instance.address, "elsewhere:80");
  }
  EXPECT_TRUE(test::wait_until([&] { return before.state() == RegistrationState::registered; }));
}

TEST_F(RegistryStoresTest, ALostLeaseIsNoEnd) {
  Registry registry = Registry::open(*client_, {.session = {.ttl = 3s}}).value();
  Registration one = registry.announce(instance("a")).value();
  ASSERT_TRUE(one.wait());
  const Directory directory = Directory::open(*client_, {.keep_min = 1}).value();
  const auto leases = client_->leases().value();
  for (const LeaseId lease : leases) ASSERT_TRUE(client_->revoke(lease));
  // It vanished without a word, so the directory keeps it until it is back.
  EXPECT_TRUE(test::wait_until([&] {
    EXPECT_FALSE(available(directory).empty());
    const auto found = client_->get("+svc/" + name_ + "/a/instance");
    return found && found->count == 1;
  }));
  EXPECT_TRUE(comes_to(directory, "a "));
}

TEST_F(RegistryStoresTest, AnInstanceThatCameBackIsNotStillRegistered) {
  const auto holds = [this](std::vector<Compare> compares) {
    return client_->txn(Txn{std::move(compares)}).value().succeeded;
  };
  const auto seen = [this] {
    return look_up_service(*client_, {.service = name_}).value()->service(name_)->find("a");
  };
  Registry registry = Registry::open(*client_, {.session = {.ttl = 2s}}).value();
  Registration one = registry.announce(instance("a")).value();
  Registry successor = Registry::open(*client_).value();
  const std::function<void()> deaths[] = {
      [&] { EXPECT_TRUE(client_->erase("+svc/" + name_ + "/a/instance")); },
      [&] { EXPECT_TRUE(client_->revoke(seen()->incarnation.lease)); },
      [&] { EXPECT_TRUE(successor.announce(instance("a")).value().wait()); }};
  for (const auto& die : deaths) {
    ASSERT_TRUE(one.wait());
    const std::stop_token lost = one.lost();
    const std::vector<Compare> own = one.still_registered();
    const InstancePointer known = seen();
    for (const InstanceStatus status : {InstanceStatus::draining, InstanceStatus::up}) {
      ASSERT_TRUE(one.set_status(status) && one.wait());
      EXPECT_TRUE(holds(own) && holds(known->still_registered()));
    }
    EXPECT_FALSE(lost.stop_requested());
    const auto told = std::make_shared<std::atomic<bool>>();
    const std::stop_callback on_loss(lost, [&one, told] { *told = one.why_lost().has_value(); });
    die();
    ASSERT_TRUE(test::wait_until([&] { return *told && !one.why_lost(); }));
    EXPECT_FALSE(holds(own) || holds(known->still_registered()));
    EXPECT_NE(seen()->incarnation, known->incarnation);
    EXPECT_TRUE(holds(one.still_registered()));
  }
  const std::stop_token lost = one.lost();
  ASSERT_TRUE(one.withdraw());
  EXPECT_FALSE(lost.stop_requested());
  EXPECT_FALSE(holds(one.still_registered()));
}

TEST_F(RegistryStoresTest, ADrainLastsFromTheMomentThatTheStoreHasIt) {
  Registry registry = Registry::open(*client_).value();
  Registration one = registry.announce(instance("a")).value();
  ASSERT_TRUE(one.wait());
  const Instant began = BootClock::now();
  EXPECT_TRUE(one.drain(100ms));
  EXPECT_GE(BootClock::now() - began, 100ms);
  const auto view = look_up_service(*client_, {.service = name_}).value();
  EXPECT_EQ(view->service(name_)->find("a")->instance.status, InstanceStatus::draining);
  std::stop_source cut_short;
  cut_short.request_stop();
  EXPECT_EQ(one.drain(1h, cut_short.get_token()).error().code, Errc::cancelled);
}

TEST_F(RegistryStoresTest, TheOtherFormsFollow) {
  RegistryOptions options;
  options.forms = {.go_naming_prefix = "services", .skydns_domain = "example.internal"};
  Registry registry = Registry::open(*client_, options).value();
  Registration one = registry.announce(instance("a")).value();
  ASSERT_TRUE(one.wait());
  const auto written = [&](const std::string& key) { return client_->get(key).value().count == 1; };
  EXPECT_TRUE(written("services/" + name_ + "/a"));
  EXPECT_TRUE(written("/skydns/internal/example/theotherformsfollow/a"));
  ASSERT_TRUE(Registry::decide(*client_, name_, "a", {.status = InstanceStatus::draining}));
  EXPECT_TRUE(test::wait_until([&] { return !written("services/" + name_ + "/a"); }));
  ASSERT_TRUE(Registry::undecide(*client_, name_, "a"));
  EXPECT_TRUE(test::wait_until([&] { return written("services/" + name_ + "/a"); }));
  EXPECT_TRUE(one.withdraw());
  EXPECT_FALSE(written("services/" + name_ + "/a"));
  EXPECT_FALSE(written("/skydns/internal/example/theotherformsfollow/a"));
}

TEST_F(RegistryStoresTest, ACompactionBehindItsBackAndAnAbsentStore) {
  Registry registry = Registry::open(*client_).value();
  Registration one = registry.announce(instance("a")).value();
  Registration two = registry.announce(instance("b")).value();
  ASSERT_TRUE(one.wait());
  ASSERT_TRUE(two.wait());
  DirectoryOptions options;
  options.copy = scratch_.path() / "copy";
  std::optional<Directory> directory = Directory::open(*client_, options).value();
  const auto saved = registry::copy_path(options.copy, test::test_namespace());
  ASSERT_TRUE(test::wait_until([&] { return std::filesystem::exists(saved); }));
  directory.reset();

  // The copy is older than what the store still has.
  ASSERT_TRUE(two.withdraw());
  const auto revision = client_->put("x", "1").value().revision;
  ASSERT_TRUE(test::connect_as_root(store_->endpoints()).compact(revision));
  directory = Directory::open(*client_, options).value();
  EXPECT_TRUE(directory->status().live);
  EXPECT_EQ(directory->view()->service(name_)->instances().size(), 1U);
  directory.reset();

  // A client that finds no store.
  const std::string nobody = "127.0.0.1:" + std::to_string(test::free_port());
  Client fresh = Client::connect(test::client_options({nobody})).value();
  directory = Directory::open(fresh, options).value();
  EXPECT_FALSE(directory->status().live);
  EXPECT_EQ(available(*directory), "a ");
  DirectoryOptions no_copy;
  no_copy.open_timeout = 300ms;
  EXPECT_FALSE(Directory::open(fresh, no_copy));
  directory.reset();
}

TEST_F(RegistryStoresTest, ReadersAndBalancersRunBesideChanges) {
  Registry registry = Registry::open(*client_).value();
  std::vector<Registration> web_servers;
  for (const char* id : {"a", "b", "c"}) {
    web_servers.push_back(registry.announce(instance(id)).value());
  }
  const Directory directory = Directory::open(*client_, {.publish_interval = 0ms}).value();
  ASSERT_TRUE(comes_to(directory, "a b c "));
  std::vector<std::jthread> threads;
  for (int i = 0; i < 2; ++i) {
    threads.emplace_back([&](const std::stop_token& stop) {
      DirectoryReader reader(directory);
      Balancer balancer({.policy = BalancePolicy::least_loaded});
      while (!stop.stop_requested()) {
        EXPECT_TRUE(balancer.pick(reader.view()->service(name_)));
      }
    });
  }
  for (int i = 0; i < 30; ++i) {
    Registration& one = web_servers[static_cast<std::size_t>(i) % 3];
    for (const InstanceStatus status : {InstanceStatus::draining, InstanceStatus::up}) {
      ASSERT_TRUE(one.set_status(status));
      ASSERT_TRUE(one.wait());
    }
  }
}

TEST_F(RegistryStoresTest, ALookupGivesTheViewOfADirectory) {
  const std::string prefix = "+svc/" + name_;
  ASSERT_TRUE(client_->put(prefix + "/a/instance", "address=a:80\nzone=x\n"));
  ASSERT_TRUE(client_->put(prefix + "/b/instance", "address=b:80\n"));
  ASSERT_TRUE(client_->put(prefix + "/broken/instance", "weight=many\n"));
  ASSERT_TRUE(client_->put(prefix + "2/c/instance", "address=c:80\n"));
  ASSERT_TRUE(Registry::decide(*client_, name_, "b", {.status = InstanceStatus::down}));

  const auto view = look_up_service(*client_, {.service = name_}).value();
  const auto followed = Directory::open(*client_, {.service = name_}).value().view();
  EXPECT_TRUE(changes(*followed, *view).empty());
  EXPECT_EQ(view->services().size(), 1U);
  EXPECT_EQ(view->service(name_)->instances().size(), 2U);
  EXPECT_EQ(view->service(name_)->available().size(), 1U);
  EXPECT_EQ(view->unreadable().size(), 1U);

  const auto in_zone = look_up_service(*client_, {.service = name_, .selector = {.zone = "x"}});
  EXPECT_EQ(in_zone.value()->service(name_)->instances().size(), 1U);
  EXPECT_TRUE(look_up_service(*client_, {}).value()->services().contains(name_ + "2"));
  EXPECT_TRUE(look_up_service(*client_, {.service = name_ + "3"}).value()->services().empty());
}

TEST_F(RegistryStoresTest, ALookupEndsWithoutAStore) {
  Client fresh =
      Client::connect({.endpoints = {"127.0.0.1:" + std::to_string(test::free_port())}}).value();
  const Errc late = look_up_service(fresh, {.service = name_, .timeout = 100ms}).error().code;
  EXPECT_TRUE(late == Errc::unavailable || late == Errc::timed_out) << name_of(late);
  std::stop_source stop;
  stop.request_stop();
  const LookupOptions patient{.service = name_, .timeout = std::chrono::milliseconds::max()};
  EXPECT_EQ(look_up_service(fresh, patient, stop.get_token()).error().code, Errc::cancelled);
  EXPECT_EQ(look_up_service(fresh, {.service = "a\nb"}).error().code, Errc::invalid_argument);
}

TEST_F(RegistryStoresTest, WrongInputIsRefusedByName) {
  Registry registry = Registry::open(*client_).value();
  EXPECT_EQ(registry.announce({.service = name_, .id = "a", .address = "x"}).error().code,
            Errc::invalid_argument);
  Registration one = registry.announce(instance("a")).value();
  EXPECT_EQ(one.set(instance("b")).error().code, Errc::invalid_argument);
  EXPECT_EQ(Directory::open(*client_, {.keep_percent = 100}).error().code, Errc::invalid_argument);
  EXPECT_EQ(Directory::open(*client_, {.copy = "/nowhere/copy"}).error().code, Errc::io);
  EXPECT_EQ(Registry::open(*client_, {.session = {.ttl = 0s}}).error().code,
            Errc::invalid_argument);
}

}  // namespace
}  // namespace conclave
