#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/client/client.h"
#include "conclave/client/txn.h"

#include "tests/support/etcd_cluster.h"

namespace conclave {

// A separate cluster and client for each test. Skips the test if there is no etcd.
class EtcdFixture : public ::testing::Test {
 protected:
  void start(int members, ClientOptions options = {}, std::vector<std::string> flags = {}) {
    if (binary_.empty()) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
    cluster_ = std::make_unique<test::EtcdCluster>(binary_, members, std::move(flags));
    connect(std::move(options));
    ASSERT_TRUE(test::wait_until([this] { return client_->get("ready").has_value(); }))
        << cluster_->log(0);
  }

  void connect(ClientOptions options = {}) {
    options.endpoints = cluster_->endpoints();
    auto connected = Client::connect(std::move(options));
    ASSERT_TRUE(connected) << connected.error().message;
    client_ = std::make_unique<Client>(*std::move(connected));
  }

  Client& client() { return *client_; }

  std::string binary_ = test::etcd_binary(CONCLAVE_PEERS_DIR);
  std::unique_ptr<test::EtcdCluster> cluster_;
  std::unique_ptr<Client> client_;
};

// Returns the value; an error fails the test with its text.
template <class T>
T unwrap(Result<T> result) {
  if (!result) ADD_FAILURE() << name_of(result.error().code) << ": " << result.error().message;
  return std::move(result).value();
}

}  // namespace conclave
