#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/base/result.h"
#include "conclave/registry/registration_core.h"
#include "conclave/session/session_core.h"
#include "conclave/store/lasting_refusal.h"

namespace conclave::registry {

// Keeps a session, opens a new one when it is lost, and tells its registrations the new lease. No
// call blocks.
//
// Threads: the executor's tasks. Lifetime: shared; the Store must outlive it.
class RegistryCore final : public std::enable_shared_from_this<RegistryCore>,
                           public session::SessionMember {
 public:
  using Done = std::function<void(Result<void>)>;

  // `seed` must never be the same for two registries.
  RegistryCore(Store& store, session::SessionConfig config, OtherForms forms, std::uint64_t seed);

  Store& store() const { return store_; }
  const session::SessionConfig& config() const { return config_; }
  LeaseId lease() const { return lease_; }  // 0: none

  void start();
  void announce(const std::shared_ptr<RegistrationCore>& registration);
  std::vector<std::shared_ptr<RegistrationCore>> registrations() const;
  std::shared_ptr<RegistrationCore> make_registration(Instance instance, std::uint64_t nonce) const;
  // Withdraws all instances, and then closes. Calls `done` at `deadline` at the latest.
  void withdraw_and_close(Instant deadline, Done done);
  // From any thread: a task that calls withdraw_and_close() is about to be posted. Returns false if
  // one was posted before.
  bool announce_close() { return !is_close_announced_.exchange(true); }
  // Revokes the lease, which deletes all its keys.
  void close(Done done);
  // Stops without a word to the store. The instances stay until the lease expires.
  void abandon();
  void on_session_lost(const Error& reason) override;
  void list_keys(session::KeySet& keys) const override;

 private:
  Executor& executor() const { return store_.executor(); }
  void open_session();
  void on_opened(const Result<void>& opened);
  void tell(LeaseId lease, const std::optional<Error>& problem = {});
  // Runs the task after a random delay of up to `within`.
  void run_within(Duration within, void (RegistryCore::*task)());
  void tell_present_lease();

  std::shared_ptr<void> memory_;  // of store_, in case the Registry outlives its Client
  Store& store_;
  session::SessionConfig config_;
  OtherForms forms_;
  Random random_;
  LastingRefusal refusal_;
  std::shared_ptr<session::SessionCore> session_;  // also set while the session is opening
  bool had_session_ = false;
  LeaseId lease_ = 0;       // the lease last passed to the registrations
  LeaseId keys_lease_ = 0;  // the last such lease other than 0
  bool closed_ = false;
  std::atomic<bool> is_close_announced_ = false;
  std::uint64_t announced_ = 0;
  std::map<std::string, std::int64_t> sizes_;  // the number of registrations, by service
  std::map<std::uint64_t, std::shared_ptr<RegistrationCore>> registrations_;  // by announced_
};

}  // namespace conclave::registry
