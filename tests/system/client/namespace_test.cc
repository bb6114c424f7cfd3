#include <string>
#include <thread>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/client/raw.h"

#include "tests/support/test_namespace.h"
#include "tests/system/client/etcd_fixture.h"

namespace conclave {
namespace {

// client() is root and has no namespace. `team_` has no right outside its namespace.
class Namespace : public EtcdFixture {
 protected:
  using Keys = std::vector<std::string>;

  void SetUp() override {
    start(1);
    if (IsSkipped()) return;
    for (const char* key : {"a", "team", "team/", "team0", "z"}) unwrap(client().put(key, "v"));
    test::confine_team(cluster_->endpoints(), "team/");
    connect({.user = "team", .password = test::kTestPassword, .key_namespace = "team/"});
    team_ = std::move(client_);
    connect({.user = "root", .password = test::kTestPassword});
  }
  Keys all_keys(Client& of) const {
    Keys keys;
    for (const KeyValue& kv : unwrap(of.get({.key = zero_, .range_end = zero_})).kvs) {
      keys.push_back(kv.key);
    }
    return keys;
  }

  const std::string zero_{'\0'};
  std::unique_ptr<Client> team_;
};

TEST_F(Namespace, AllKeysAreThoseInside) {
  Watcher watcher = team_->watch({.range_end = zero_});
  unwrap(watcher.next({}, std::chrono::seconds(30)));
  unwrap(client().put("z", "w"));
  unwrap(team_->put("a", "v"));
  EXPECT_EQ(unwrap(watcher.next({}, std::chrono::seconds(30))).events.at(0).kv.key, "a");
  EXPECT_EQ(unwrap(team_->put({.key = "a", .prev_kv = true})).prev_kv.value().key, "a");
  EXPECT_EQ(all_keys(*team_), Keys{"a"});
  EXPECT_EQ(all_keys(client()), (Keys{"a", "team", "team/", "team/a", "team0", "z"}));

  etcdserverpb::DeleteRangeRequest everything;
  everything.set_key(zero_);
  everything.set_range_end(zero_);
  unwrap(RawClient(*team_).call("/etcdserverpb.KV/DeleteRange", everything.SerializeAsString(),
                                CallKind::write));
  EXPECT_EQ(all_keys(client()), (Keys{"a", "team", "team/", "team0", "z"}));
}

TEST_F(Namespace, TheEmptyKeyIsRefusedAsWithoutOne) {
  EXPECT_EQ(team_->put("", "v").error(), client().put("", "v").error());
  EXPECT_EQ(team_->erase({.range_end = zero_}).error(), client().erase("").error());
  EXPECT_EQ(team_->txn({.compares = {absent("")}}).error(), client().get("").error());
}

// So many transactions at once share streams and batches on conclaved.
TEST_F(Namespace, ABusyClientStaysInside) {
  std::vector<std::jthread> threads;
  threads.reserve(16);
  for (int i = 0; i < 16; ++i) {
    threads.emplace_back([this, key = "k" + std::to_string(i)] {
      for (int turn = 0; turn < 50; ++turn) {
        const TxnResult done = unwrap(team_->txn({.success = {Put{.key = key}, Get{.key = key}}}));
        EXPECT_EQ(std::get<GetResult>(done.results.at(1)).kvs.at(0).key, key);
      }
    });
  }
  threads.clear();
  EXPECT_EQ(all_keys(*team_).size(), 16U);
}

}  // namespace
}  // namespace conclave
