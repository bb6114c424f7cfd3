#include "tests/sim/cluster/clients/turn_call_client.h"

#include <utility>

#include "conclave/replica/locks/turn_requests.h"

namespace conclave::sim {

using namespace std::chrono_literals;

namespace {

constexpr char kQueue[] = "called";
constexpr char kQueueBegin[] = "called/";
constexpr char kQueueEnd[] = "called0";
constexpr Duration kCallPatience = 3s;

}  // namespace

void TurnCallClient::start() {
  cluster_.world().after(cluster_.world().between(0ms, 1s), [this] { act(); });
}

void TurnCallClient::act() {
  if (stopped_) return;
  calls_with_lease_ = 0;
  lease_ = 700'000 + number_ * 10'000 + ++leases_;
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(lease_);
  request.set_ttl(2 + static_cast<std::int64_t>(cluster_.world().random().below(4)));
  network_.call<etcdserverpb::LeaseGrantRequest, etcdserverpb::LeaseGrantResponse>(
      cluster_.any_node(), std::move(request), kCallPatience, [this](const auto& reply) {
        if (reply.ok) {
          lock();
        } else {
          start();
        }
      });
}

void TurnCallClient::lock() {
  const std::uint64_t attempt = ++attempt_;
  ++calls_with_lease_;
  World& world = cluster_.world();
  SimNode& node = cluster_.any_node();
  std::function<void()> give_up = [] {};
  is_waiting_ = node.state() != SimNode::State::stopped;
  looks_at_head_ = 0;
  if (is_waiting_) {
    v3lockpb::LockRequest request;
    request.set_name(kQueue);
    request.set_lease(lease_);
    give_up = node.call<v3lockpb::LockRequest, v3lockpb::LockResponse>(
        std::move(request),
        [this, attempt, &node, installed = node.installed_index()](
            std::optional<api::Refusal> refusal, const v3lockpb::LockResponse& response) {
          // After a repeated call or a snapshot the member may not know whose key it is.
          if (refusal == api::Refusal::no_leader && node.drains() && attempt == attempt_ &&
              calls_with_lease_ == 1 && installed == node.installed_index()) {
            check_key_goes(node, node.lives(), replica::contender_key(kQueue, lease_));
          }
          take(attempt, refusal, response);
        });
  }
  world.after(world.between(20ms, 2s), [this, attempt, give_up] {
    if (attempt != attempt_) return;
    is_waiting_ = false;
    const bool repeats = cluster_.world().chance(1, 2);
    // The member may notice the broken connection only after the retry has reached another member.
    cluster_.world().after(cluster_.world().between(0ms, 200ms), give_up);
    if (repeats && !stopped_) return lock();
    ++attempt_;
    start();
  });
}

void TurnCallClient::take(std::uint64_t attempt, std::optional<api::Refusal> refusal,
                          const v3lockpb::LockResponse& response) {
  if (!refusal) check_turn(response);
  if (attempt != attempt_) return;
  ++attempt_;
  is_waiting_ = false;
  // Checks only the first call with a lease. Retries share one key, and an abandoned call that ends
  // late may delete it.
  if (refusal == api::Refusal::turn_lost && calls_with_lease_ == 1 &&
      cluster_.ledger().witness().lessor().exists(lease_)) {
    cluster_.trace().violation("lease ", lease_, " lives, and its place in the queue was lost");
  }
  if (refusal) return start();
  ++turn_count_;
  cluster_.world().after(cluster_.world().between(0ms, 300ms),
                         [this, key = response.key()] { unlock(key); });
}

std::string TurnCallClient::head_at(std::int64_t revision) const {
  const mvccpb::KeyValue* head = nullptr;
  for (const mvccpb::KeyValue* kv : cluster_.ledger().range(kQueueBegin, kQueueEnd, revision)) {
    if (head == nullptr || kv->create_revision() < head->create_revision()) head = kv;
  }
  return head != nullptr ? head->key() : "nobody";
}

void TurnCallClient::check_turn(const v3lockpb::LockResponse& response) const {
  const std::int64_t revision = response.header().revision();
  const std::string head = head_at(revision);
  if (head == response.key()) return;
  cluster_.trace().violation(response.key(), " got the lock at revision ", revision,
                             ", when the head was ", head);
}

void TurnCallClient::check_key_goes(const SimNode& node, std::uint64_t life,
                                    const std::string& key) {
  if (node.lives() == life) {
    return cluster_.world().after(10ms,
                                  [this, &node, life, key] { check_key_goes(node, life, key); });
  }
  const Ledger& ledger = cluster_.ledger();
  if (node.drained_quickly(life) && !ledger.range(key, key + '\0', ledger.revision()).empty()) {
    cluster_.trace().violation(key, " was sent away by node ", node.id(), ", and is still queued");
  }
}

void TurnCallClient::heal() {
  // Leaders may still change, and calls that were lost wait until they are given up.
  cluster_.world().after(5s, [this] { check_wait(); });
}

void TurnCallClient::check_wait() {
  if (stopped_) return;
  const std::string own = replica::contender_key(kQueue, lease_);
  const bool is_first = is_waiting_ && head_at(cluster_.ledger().revision()) == own;
  looks_at_head_ = is_first ? looks_at_head_ + 1 : 0;
  if (looks_at_head_ > 10) {
    cluster_.trace().violation(own, " is at the head of the queue, and is not told");
  }
  cluster_.world().after(100ms, [this] { check_wait(); });
}

void TurnCallClient::unlock(const std::string& key) {
  v3lockpb::UnlockRequest request;
  request.set_key(key);
  network_.call<v3lockpb::UnlockRequest, v3lockpb::UnlockResponse>(
      cluster_.any_node(), std::move(request), kCallPatience, [this](const auto&) { start(); });
}

}  // namespace conclave::sim
