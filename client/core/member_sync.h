#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/backoff.h"
#include "conclave/client/core/caller.h"
#include "conclave/client/core/dialer.h"
#include "conclave/client/core/endpoints.h"
#include "conclave/store/timer.h"

namespace conclave::client {

// Asks the cluster for its members at an interval, and gives their addresses to the Endpoints. A
// moment after each round, it briefly connects to the learned endpoints that are unproven. If the
// client is at a learned endpoint, it also tries the given ones, and returns to one that works.
//
// Threads: the executor's tasks.
class MemberSync {
 public:
  // A command that ends sooner, and has no lease, never fetches the member list.
  static constexpr Duration kFirstDelay = std::chrono::milliseconds(100);
  // The delay before connecting to learned endpoints, so that short commands never do.
  static constexpr Duration kVisitDelay = std::chrono::seconds(1);
  // After this many failed refreshes, which take longer than an election, ask another member.
  static constexpr int kFailuresUntilMove = 6;
  static constexpr Duration kTimeout = std::chrono::seconds(5);

  struct Options {
    Duration interval{};
    bool has_tls_files = false;  // so an endpoint without a scheme uses TLS
  };

  // Calls `changed` after the learned endpoints or the current endpoint have changed.
  MemberSync(Executor& executor, Endpoints& endpoints, Dialer& dialer, Caller& caller,
             Options options, std::function<void()> changed);
  ~MemberSync();

  MemberSync(const MemberSync&) = delete;
  MemberSync& operator=(const MemberSync&) = delete;

  // Fetches the first member list now, because a new lease needs other members to fail over to.
  void note_grant();

 private:
  void begin_in(Duration pause);
  void begin();
  void ask();
  void list_members(Endpoints::Index endpoint, Channel::UnaryDone done);
  void answered(Endpoints::Index endpoint, const CallStatus& status, std::string_view bytes);
  void visit();
  void try_return(Endpoints::Index given);

  Executor* executor_;
  Endpoints* endpoints_;
  Dialer* dialer_;
  Caller* caller_;
  Options options_;
  std::function<void()> changed_;
  Backoff retry_pauses_;
  int failures_ = 0;  // in a row
  bool is_asking_ = false;
  bool is_visit_due_ = false;
  bool has_response_ = false;  // a list, or a refusal to give one
  Timer timer_;
  Timer visit_timer_;  // begins the visits, or ends them
  std::vector<std::unique_ptr<Channel>> visits_;
  Dialer::WaiterId connecting_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
