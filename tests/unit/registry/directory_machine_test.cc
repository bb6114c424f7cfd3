#include "conclave/registry/following/directory_machine.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::registry {
namespace {

using namespace std::chrono_literals;

constexpr Instant kStart{1h};

std::vector<KeyValue> web_keys(int count) {
  std::vector<KeyValue> kvs;
  kvs.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) {
    const std::string id = "h" + std::to_string(i);
    kvs.push_back({.key = instance_key("web", id), .value = "address=" + id + ":80"});
  }
  return kvs;
}

DirectoryConfig defaults() {
  return {.publish_interval = 10ms, .keep = {.percent = 50, .min = 3, .keep_for = 60s}};
}

// Answers all reads of the machine with `kvs`, and returns its last view.
std::shared_ptr<const DirectoryView> serve(DirectoryMachine& machine, Instant now,
                                           std::uint64_t cluster_id,
                                           const std::vector<KeyValue>& kvs) {
  std::shared_ptr<const DirectoryView> view;
  for (auto actions = machine.take_actions(); !actions.empty(); actions = machine.take_actions()) {
    for (const DirectoryMachine::Action& action : actions) {
      if (const auto* published = std::get_if<Published>(&action)) view = published->view;
      const auto* send = std::get_if<machine::SendGet>(&action);
      if (send == nullptr) continue;
      machine.on_cluster(now, cluster_id);
      machine.on_get(now, send->request,
                     GetResult{.revision = 900, .kvs = kvs, .count = std::ssize(kvs)});
    }
  }
  return view;
}

TEST(DirectoryMachine, KeepsCachedInstancesIfAFaultMayHaveEmptiedTheStore) {
  struct Case {
    const char* what;
    bool is_recent;
    std::uint64_t cluster_id;
    Duration answers_after;
    std::size_t shown;
  };
  for (const Case& each :
       {Case{"they have left meanwhile", true, 1, 0s, 0}, Case{"another cluster", true, 2, 0s, 2},
        Case{"a copy of long ago", false, 2, 0s, 0},
        Case{"it was served through an outage", false, 2, 10min, 2}}) {
    DirectoryMachine machine(defaults(),
                             DirectoryCopy{.cluster_id = 1, .revision = 50, .kvs = web_keys(2)},
                             each.is_recent);
    machine.start(kStart);
    const auto view = serve(machine, kStart + each.answers_after, each.cluster_id, {});
    ASSERT_TRUE(machine.live()) << each.what;
    EXPECT_EQ(view->service("web")->available().size(), each.shown) << each.what;
  }
}

TEST(DirectoryMachine, AGatewayDropsAMissingInstanceIfAnotherServiceHasItsAddress) {
  DirectoryConfig config = defaults();
  config.service = "web";
  config.is_for_gateway = true;
  DirectoryMachine machine(config);
  machine.start(kStart);
  serve(machine, kStart, 1, web_keys(3));
  machine.on_cluster(kStart + 1s, 2);
  EXPECT_EQ(serve(machine, kStart + 1s, 2, {})->service("web")->available().size(), 3U);
  const KeyValue admin{
      .key = instance_key("admin", "x"), .value = "address=h1:80", .mod_revision = 901};
  TxnResult answer;
  answer.revision = 901;
  answer.results.emplace_back(GetResult{.kvs = {admin}});
  machine.on_txn(kStart + 1500ms, 0, answer);
  const auto web = serve(machine, kStart + 1500ms, 2, {})->service("web");
  EXPECT_EQ(web->available().size(), 2U);
  EXPECT_EQ(web->find("h1"), nullptr);
}

TEST(DirectoryMachine, AGatewayChecksForReusedAddressesBeforeRestoringMissingInstances) {
  DirectoryConfig config = defaults();
  config.service = "web";
  config.is_for_gateway = true;
  config.keep.min = 1;
  DirectoryMachine machine(config);
  machine.start(kStart);
  serve(machine, kStart, 1, web_keys(4));
  const auto vanishes = [&machine](Instant now, const std::string& id, std::int64_t revision) {
    const Event erased{.type = Event::Type::erase,
                       .kv = {.key = instance_key("web", id), .mod_revision = revision},
                       .prev_kv = std::nullopt};
    machine.on_watch(now, {.revision = revision, .events = {erased}});
    return serve(machine, now, 1, {});
  };
  EXPECT_EQ(vanishes(kStart + 100ms, "h1", 901)->service("web")->find("h1"), nullptr);
  EXPECT_EQ(vanishes(kStart + 200ms, "h2", 903), nullptr) << "half are missing now";
  const KeyValue admin{
      .key = instance_key("admin", "x"), .value = "address=h1:80", .mod_revision = 902};
  TxnResult answer;
  answer.revision = 903;
  answer.results.emplace_back(GetResult{.kvs = {admin}});
  machine.on_txn(kStart + 300ms, 0, answer);
  const auto view = serve(machine, kStart + 300ms, 1, {});
  ASSERT_NE(view, nullptr);
  EXPECT_EQ(view->service("web")->find("h1"), nullptr);
  EXPECT_NE(view->service("web")->find("h2"), nullptr);
}

TEST(DirectoryMachine, ALargeRangeIsCountedLessOften) {
  DirectoryMachine machine(defaults());
  machine.start(kStart);
  const std::vector<KeyValue> keys = web_keys(20'000);
  serve(machine, kStart, 1, keys);
  std::string counted;
  for (int i = 0; i < 5; ++i) {
    const Instant now = machine.timer();
    machine.on_timer(now);
    const auto probe = std::get<machine::SendGet>(machine.take_actions().at(0));
    const bool counts = !probe.get.range_end.empty();
    counted += counts ? "x" : "-";
    machine.on_get(now, probe.request,
                   GetResult{.revision = 900, .kvs = {}, .count = counts ? 20'000 : 0});
    for (const DirectoryMachine::Action& action : machine.take_actions()) {
      const auto& sample = std::get<machine::SendGet>(action);
      std::vector<KeyValue> kvs = keys;
      std::erase_if(kvs, [&](const KeyValue& kv) {
        return kv.key < sample.get.key || kv.key >= sample.get.range_end;
      });
      EXPECT_LT(kvs.size(), 200U);
      machine.on_get(now, sample.request, GetResult{900, kvs, false, std::ssize(kvs)});
    }
    EXPECT_EQ(machine.heard_at(), now);
  }
  EXPECT_EQ(counted, "x-x-x");
}

}  // namespace
}  // namespace conclave::registry
