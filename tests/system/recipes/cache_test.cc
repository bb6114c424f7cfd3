#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "conclave/cache/key_cache.h"
#include "conclave/client/client.h"

#include "tests/support/etcd_cluster.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

// Another client writes, as the former leader would, and the cache must show it at once.
TEST(Cache, ShowsEachAcknowledgedWriteAfterASync) {
  const std::string binary = test::etcd_binary(CONCLAVE_PEERS_DIR);
  if (binary.empty()) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
  const test::EtcdCluster cluster(binary, 3);
  Client reader = Client::connect({.endpoints = {cluster.endpoints().front()}}).value();
  Client writer = Client::connect({.endpoints = {cluster.endpoints().back()}}).value();
  ASSERT_TRUE(test::wait_until([&] { return writer.put("ready", "") && reader.get("ready"); }));
  const KeyCache cache = KeyCache::open(reader, {.key = "config/", .prefix = true}).value();
  for (int i = 0; i < 60; ++i) {
    const std::string key = "config/" + std::to_string(i % 5);
    const bool erases = i % 3 == 2;
    ASSERT_TRUE(erases ? writer.erase(key).has_value()
                       : writer.put(key, std::to_string(i)).has_value());
    if (i % 2 == 0) {
      ASSERT_TRUE(writer.put("other", ""));
    }
    const KeyView view = cache.sync({}, BootClock::now() + 60s).value();
    EXPECT_EQ(view.find(key) != nullptr ? view.find(key)->value : "none",
              erases ? "none" : std::to_string(i));
    ASSERT_TRUE(writer.put("other", ""));
    EXPECT_TRUE(cache.sync({}, BootClock::now() + 60s).value().changes_since(view).empty());
  }
  EXPECT_EQ(cache.status().reloads, 0U);
}

}  // namespace
}  // namespace conclave
