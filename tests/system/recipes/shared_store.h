#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/embedded/server.h"

#include "tests/support/etcd_cluster.h"
#include "tests/support/process.h"
#include "tests/support/test_namespace.h"

namespace conclave::test {

// The store that all tests of a program share. The environment chooses it: as etcd_cluster.h says,
// or a server inside this process if CONCLAVE_TEST_SERVER is "embedded".
class SharedStore {
 public:
  // nullptr: there is no server to run.
  static std::unique_ptr<SharedStore> start(const std::string& peers_dir) {
    const std::string binary = etcd_binary(peers_dir);
    if (binary.empty()) return nullptr;
    return std::unique_ptr<SharedStore>(new SharedStore(binary));
  }

  const std::vector<std::string>& endpoints() const { return endpoints_; }
  Client connect() const { return Client::connect(client_options(endpoints_)).value(); }

 private:
  explicit SharedStore(const std::string& binary) {
    if (binary == "embedded") {
      embedded_.emplace(EmbeddedServer::start({.data_dir = directory_.path() / "data"}).value());
      endpoints_ = embedded_->endpoints();
    } else {
      cluster_ = std::make_unique<EtcdCluster>(binary, cluster_size());
      endpoints_ = cluster_->endpoints();
    }
    prepare_test_namespace(endpoints_);
    Client client = connect();
    CONCLAVE_CHECK(wait_until([&] { return client.get("ready").has_value(); }),
                   "the store does not answer\n" + (cluster_ ? cluster_->log(0) : ""));
  }

  TempDir directory_;
  std::optional<EmbeddedServer> embedded_;
  std::unique_ptr<EtcdCluster> cluster_;
  std::vector<std::string> endpoints_;
};

}  // namespace conclave::test
