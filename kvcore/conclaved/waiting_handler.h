#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "conclave/front/request_handler.h"

namespace conclave::server {

// Handles client requests while a starting member waits for its peers and has no node yet, so that
// health probes get a response. It refuses every call with an error that makes clients try another
// member. After hand_over(), it forwards everything to the node. Thread-safe.
class WaitingHandler final : public front::RequestHandler {
 public:
  void set_reason(const std::string& reason);
  // `node` must live for as long as this handler is used.
  void hand_over(front::RequestHandler& node) { node_ = &node; }

  void submit(const api::AnyCall& call, Done done) override;
  void submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done) override;
  void snapshot(const api::Credentials* credentials,
                std::function<void(std::shared_ptr<front::SnapshotPieces>)> opened) override;
  void abandon(const google::protobuf::Message* response, std::function<void()> forgotten) override;
  void collect_metrics(std::function<void(std::string)> done) override;
  std::unique_ptr<front::WatchStream> open_watch(std::shared_ptr<front::WatchSink> sink) override;
  bool needs_credentials() const override;
  front::Login login() const override;
  bool has_leader() const override;
  bool is_cut_off() const override;
  bool is_learner() const override;
  std::string why_not_joined() const override;

 private:
  api::Outcome refusal_of(const api::AnyCall& call) const;

  std::atomic<front::RequestHandler*> node_{nullptr};
  mutable std::mutex mutex_;
  std::string reason_;
};

}  // namespace conclave::server
