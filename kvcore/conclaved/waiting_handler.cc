#include "conclave/conclaved/waiting_handler.h"

#include <utility>
#include <variant>

#include "conclave/base/metrics.h"

namespace conclave::server {
namespace {

// A watch stream that was refused on opening. It ignores all requests.
class RefusedWatch final : public front::WatchStream {
 public:
  void create(etcdserverpb::WatchCreateRequest) override {}
  void cancel(std::int64_t) override {}
  void request_progress() override {}
  void acknowledge() override {}
};

}  // namespace

void WaitingHandler::set_reason(const std::string& reason) {
  const std::lock_guard lock(mutex_);
  reason_ = reason;
}

std::string WaitingHandler::why_not_joined() const {
  if (const front::RequestHandler* node = node_) return node->why_not_joined();
  const std::lock_guard lock(mutex_);
  return reason_;
}

// Clients recognize `no_leader` by its exact text, so only Status, for operators, adds the reason.
api::Outcome WaitingHandler::refusal_of(const api::AnyCall& call) const {
  if (!std::holds_alternative<api::StatusCall>(call)) return api::Refusal::no_leader;
  const std::lock_guard lock(mutex_);
  return {api::StatusCode::unavailable, "waiting to start: " + reason_};
}

void WaitingHandler::submit(const api::AnyCall& call, Done done) {
  if (front::RequestHandler* node = node_) return node->submit(call, std::move(done));
  done(refusal_of(call));
}

void WaitingHandler::submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done) {
  if (front::RequestHandler* node = node_) return node->submit_in(room, call, std::move(done));
  done(refusal_of(call));
}

void WaitingHandler::snapshot(const api::Credentials* credentials,
                              std::function<void(std::shared_ptr<front::SnapshotPieces>)> opened) {
  if (front::RequestHandler* node = node_) return node->snapshot(credentials, std::move(opened));
  opened(nullptr);
}

void WaitingHandler::abandon(const google::protobuf::Message* response,
                             std::function<void()> forgotten) {
  if (front::RequestHandler* node = node_) return node->abandon(response, std::move(forgotten));
  forgotten();
}

void WaitingHandler::collect_metrics(std::function<void(std::string)> done) {
  if (front::RequestHandler* node = node_) return node->collect_metrics(std::move(done));
  MetricsText text;
  text.gauge("etcd_server_has_leader", "Whether this member knows a leader.", 0);
  done(text.take());
}

std::unique_ptr<front::WatchStream> WaitingHandler::open_watch(
    std::shared_ptr<front::WatchSink> sink) {
  if (front::RequestHandler* node = node_) return node->open_watch(std::move(sink));
  sink->close(api::Refusal::no_leader);
  return std::make_unique<RefusedWatch>();
}

// A call that begins before hand_over() may still reach the node. So the front must keep the call's
// credentials, and must check the permission for a snapshot.
bool WaitingHandler::needs_credentials() const {
  const front::RequestHandler* node = node_;
  return node == nullptr || node->needs_credentials();
}

front::Login WaitingHandler::login() const {
  const front::RequestHandler* node = node_;
  return node == nullptr ? front::Login::unknown : node->login();
}

bool WaitingHandler::has_leader() const {
  const front::RequestHandler* node = node_;
  return node != nullptr && node->has_leader();
}

bool WaitingHandler::is_cut_off() const {
  const front::RequestHandler* node = node_;
  return node == nullptr || node->is_cut_off();
}

bool WaitingHandler::is_learner() const {
  const front::RequestHandler* node = node_;
  return node != nullptr && node->is_learner();
}

}  // namespace conclave::server
