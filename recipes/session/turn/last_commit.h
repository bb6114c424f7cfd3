#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/store/store.h"

namespace conclave::session {

// The state of a claim's last commit: the user's transaction that also ends the hold.
class LastCommit {
 public:
  // A commit that is in flight. It ends when both the release and the transaction have finished.
  // The release may time out or lose its session first, but only the transaction's answer says
  // whether the write was applied.
  struct Pending {
    void finish_part() {
      if (--open_parts == 0) done(std::move(answer));
    }

    Store::Done<TxnResult> done;
    std::vector<RemoveKey> keys{};
    Result<TxnResult> answer = TxnResult();
    int open_parts = 2;
  };

  // If `resign` is set, the transaction deletes no keys, and `resign` must end the hold afterwards.
  void allow(std::function<void()> resign) {
    is_allowed_ = true;
    resign_ = std::move(resign);
  }
  bool is_allowed() const { return is_allowed_; }
  bool needs_resignation() const { return resign_ != nullptr; }
  void resign() const { resign_(); }

  // Returns false if the claim has had its last commit already.
  bool begin() { return !std::exchange(has_begun_, true); }
  bool has_begun() const { return has_begun_; }

  // While `pending` is not null, withhold() adds each removal to its keys and returns true.
  void collect_removals_in(Pending* pending) { collecting_ = pending; }
  bool withhold(const RemoveKey& removal) {
    if (collecting_ != nullptr) collecting_->keys.push_back(removal);
    return collecting_ != nullptr;
  }

 private:
  bool is_allowed_ = false;
  bool has_begun_ = false;
  std::function<void()> resign_;
  Pending* collecting_ = nullptr;
};

}  // namespace conclave::session
