#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <utility>

#include "conclave/client/core/endpoints.h"
#include "conclave/store/executor.h"

namespace conclave::client {

// A channel to an address from the cluster's member list. Another cluster may answer there, now or
// later. So the channel checks the cluster id on each new connection, without sending a token, and
// counts as connected only if the id is the client's. It opens nothing before the first connect().
//
// Calls and streams must wait for the Dialer. Lifetime: `endpoints` must outlive it.
class LearnedChannel final : public Channel {
 public:
  LearnedChannel(Executor& executor, Endpoints& endpoints, std::string address)
      : executor_(&executor), endpoints_(&endpoints), address_(std::move(address)) {}

  bool connected() const override {
    return cluster_id_ != 0 && cluster_id_ == endpoints_->cluster_id() && inner_->connected();
  }
  void connect(ConnectDone done) override;
  void abandon_connection() override;
  void close_connection() override;
  bool lacks_batches() const override { return inner_ && inner_->lacks_batches(); }
  void unary(std::string_view method, std::string request, std::string_view auth_token,
             Instant deadline, UnaryDone done) override {
    inner_->unary(method, std::move(request), auth_token, deadline, std::move(done));
  }
  std::unique_ptr<Stream> open(std::string_view method, std::string_view auth_token,
                               StreamSink sink) override {
    return inner_->open(method, auth_token, std::move(sink));
  }

 private:
  void ask_for_cluster(ConnectDone done);

  Executor* executor_;
  Endpoints* endpoints_;
  std::string address_;
  std::unique_ptr<Channel> inner_;                // null before the first connect()
  std::list<std::unique_ptr<Stream>> questions_;  // attempts to connect may overlap
  std::uint64_t cluster_id_ = 0;                  // behind the present connection; 0: not known
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
