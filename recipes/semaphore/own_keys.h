#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "conclave/semaphore/permit_requests.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::semaphore {

// Tracks which of a contender's keys may exist in the store, and asks the session to remove them.
// A write that got no response may still create its key later, which would block other contenders.
class OwnKeys {
 public:
  OwnKeys(const PermitConfig& config, const PermitRequests& requests,
          std::vector<session::ClaimAction>& actions)
      : config_(config), requests_(requests), actions_(actions) {}

  void note_queued() { queued_ = true; }
  void note_admitted(std::int64_t revision);
  void note_error(Request::Kind request, const Error& error);
  void note_response(Request::Kind request, const Result<TxnResult>& response);

  bool is_queued() const { return queued_; }
  bool is_own_holder(const KeyValue& kv) const { return kv.create_revision == holder_revision_; }
  bool has_unanswered_write() const { return !unanswered_.empty(); }
  bool has_unanswered_entry() const { return unanswered_.contains(Request::Kind::entry); }
  bool may_appear_at_gate() const { return unanswered_.contains(Request::Kind::gate); }

  void remove_all();
  void remove_holder(RunEnd run_end);
  void remove_from_queues();

 private:
  bool may_be_admitted_from_queue() const;
  bool may_be_admitted_after_late_entry() const;
  void remove_late_reservation();

  const PermitConfig& config_;
  const PermitRequests& requests_;
  std::vector<session::ClaimAction>& actions_;
  bool queued_ = false;
  std::int64_t holder_revision_ = 0;  // the create revision of the holder's key, or 0 if unknown
  std::set<Request::Kind> unanswered_{};
  bool may_arrive_late_ = false;  // a request in `unanswered_` may still be in flight
};

}  // namespace conclave::semaphore
