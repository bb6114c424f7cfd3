#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/prefix_follower.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/instance.h"
#include "conclave/registry/other_forms.h"
#include "conclave/registry/registration.h"
#include "conclave/store/lasting_refusal.h"
#include "conclave/store/store.h"

namespace conclave::registry {

// A registration's status, which the machine reports whenever it changes.
struct RegistrationStatus {
  RegistrationState state = RegistrationState::pending;
  // The number of the last set() that the store has, or that `state` is about.
  std::uint64_t change = 0;
  std::optional<InstanceOverride> decided{};
  std::optional<Error> problem{};  // why the store does not have it yet
  Incarnation incarnation{};       // none unless the key is this process's, on its present lease

  friend bool operator==(const RegistrationStatus&, const RegistrationStatus&) = default;
};

// Keeps one instance registered. The machine follows the instance's two keys, and sends one
// transaction at a time until the stored state matches the desired one. This one loop handles a new
// lease, a lost response and a deleted key alike.
//
// Each write compares the key's mod revision, so a delayed write succeeds only if the key is
// unchanged or absent again. It could therefore recreate a withdrawn instance. So if a write got no
// response, the machine watches the key after the withdrawal until the lease ends. A delayed write
// could also replace a value that is wanted again, so the machine then writes that value anew.
class RegistrationMachine final
    : public machine::FollowingMachine<machine::SendTxn, RegistrationStatus> {
 public:
  // `nonce` is never the same for two machines.
  RegistrationMachine(Instance instance, std::uint64_t nonce, OtherForms forms, Origin origin = {});

  // Sets the lease of the current session. 0 means no session, and `problem` may say why.
  void on_lease(Instant now, LeaseId lease, std::optional<Error> problem = {});
  // `instance` has the same service and id as before. `change` grows with each call, from 1.
  void set(Instant now, Instance instance, std::uint64_t change, Origin origin = {});
  // From now on it counts as older than every other process that announces the id.
  void step_aside(Instant now);
  void withdraw(Instant now);

  // To be called before each answer and notice; see machine/prefix_follower.h.
  void on_cluster(Instant now, std::uint64_t cluster_id);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  void on_timer(Instant now) override;

  Instant timer() const { return std::min(follower_.timer(), retry_at_); }

  const Announcer& announcer() const { return me_; }
  const Instance& wanted() const { return wanted_; }
  const Origin& origin() const { return origin_; }
  // Whether the instance leaves or drains, and its key is not another process's.
  bool is_retiring() const {
    return (leaving_ || wanted_.status == InstanceStatus::draining) && !is_replaced();
  }
  // Withdrawn for good: the key is gone, and nothing can bring it back.
  bool done() const { return done_; }

 private:
  void take_updates(Instant now) override;
  void take(Instant now, const machine::Loaded& loaded) override;
  void take(Instant now, const machine::Advanced& advanced) override;
  void take(Instant now, const machine::FollowFailed& failed) override;
  void learn_override(const KeyValue* kv);
  void learn_own(const KeyValue* kv, std::int64_t revision);

  void act(Instant now);
  // Whether the next transaction is the first attempt to stop the requests.
  bool is_urgent() const;
  std::optional<Txn> announcement();
  std::optional<Txn> withdrawal();
  Txn write(const Instance& instance, LeaseId lease, std::vector<OtherForm> forms);
  Txn erase();
  void compare_own(Txn& txn);
  Txn look();
  Txn remove_other_forms();
  void erase_other_forms(Txn& txn);
  void learn_answer(Instant now, const TxnResult& answer);
  std::optional<Instance> stored_instance() const;  // nullopt unless this process has written it
  std::vector<OtherForm> forms_to_show() const;
  void report();
  RegistrationState state() const;
  Incarnation incarnation() const;
  bool is_ours() const;
  bool is_replaced() const;
  bool is_registered() const;

  std::string key_;
  Instance wanted_;
  std::uint64_t change_ = 0;
  OtherForms forms_;
  Origin origin_;
  Announcer me_;
  LeaseId lease_ = 0;
  bool is_full_ = false;  // the store has refused the last write or lease for lack of space
  bool stepped_aside_ = false;
  bool leaving_ = false;
  bool gone_ = false;  // the store has carried the withdrawal out
  bool done_ = false;

  bool loaded_ = false;
  std::optional<KeyValue> own_;  // the instance's key, as of own_revision_
  std::int64_t own_revision_ = 0;
  bool own_in_doubt_ = false;  // own_ may be wrong, so reread the key
  std::optional<InstanceOverride> decided_;

  // The next step in taking over a rollout's drain from another port. It precedes all others.
  std::optional<Txn> inheritance_;

  // The transaction under way.
  bool asking_ = false;
  std::uint64_t request_ = 0;
  std::int64_t asked_at_ = 0;             // own_revision_ when it was sent
  std::optional<std::int64_t> compared_;  // the key's mod revision that it requires
  bool writes_key_ = false;
  std::optional<KeyValue> next_own_;  // the new own_ if the transaction succeeds
  std::vector<OtherForm> next_forms_;

  // The other forms that the store has.
  std::vector<OtherForm> shown_forms_;
  bool forms_in_doubt_ = false;  // some write of them was never answered
  // A transaction that writes the key was never answered.
  bool may_come_back_ = false;
  // `compared_` of the last write without an answer, which applies while the key has that revision.
  std::optional<std::int64_t> unanswered_over_;

  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
  LastingRefusal refusal_;
  std::optional<Error> problem_;
  RegistrationStatus reported_;
};

}  // namespace conclave::registry
