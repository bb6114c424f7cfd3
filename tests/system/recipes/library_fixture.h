#pragma once

#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "tests/support/test_namespace.h"
#include "tests/system/recipes/handles.h"

namespace conclave::test {

// Keeps a client's loop thread in a task, as a callback does that waits for the program's mutex.
class BlockedLoop {
 public:
  explicit BlockedLoop(Client& client) {
    const auto entered = std::make_shared<std::promise<void>>();
    client.store().executor().post([entered, end = end_.get_future().share()] {
      entered->set_value();
      end.wait();
    });
    entered->get_future().wait();
  }
  ~BlockedLoop() { end_.set_value(); }
  BlockedLoop(const BlockedLoop&) = delete;
  BlockedLoop& operator=(const BlockedLoop&) = delete;

 private:
  std::promise<void> end_;
};

// A store of its own for each test, with the client under test and another one that looks on.
class LibraryFixture : public ::testing::Test {
 protected:
  void SetUp() override {
    const std::string binary = etcd_binary(CONCLAVE_PEERS_DIR);
    if (binary.empty()) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
    cluster_ = std::make_unique<EtcdCluster>(binary, 1);
    prepare_test_namespace(cluster_->endpoints());
    client_ = connect();
    other_ = connect();
    ASSERT_TRUE(wait_until([&] { return client_->get("ready").has_value(); }));
  }

  std::unique_ptr<Client> connect() const {
    return std::make_unique<Client>(Client::connect(client_options(cluster_->endpoints())).value());
  }
  std::unique_ptr<Handles> handles(const std::string& name) const {
    return std::make_unique<Handles>(*client_, name, directory_.path() / name);
  }
  std::size_t contenders(const std::string& name) const {
    return Mutex::list(*other_, name).value().contenders.size();
  }

  TempDir directory_;
  std::unique_ptr<EtcdCluster> cluster_;
  std::unique_ptr<Client> client_;
  std::unique_ptr<Client> other_;
};

}  // namespace conclave::test
