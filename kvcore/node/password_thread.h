#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "conclave/auth/signed_tokens.h"
#include "conclave/replica/output.h"

namespace conclave::server {

// Hashes and checks passwords for the replica, so that other requests need not wait for that.
//
// bcrypt cannot be interrupted, and each step of its cost doubles its time. So each cost that
// occurs has a thread of its own, on which users take turns, and passwords that have matched before
// have another. A login waits only for one hash of each other user with the same cost.
//
// Threads: one at a time.
class PasswordThread {
 public:
  using Job = replica::Output::PasswordJob;
  struct Options {
    int bcrypt_cost = 10;
    std::shared_ptr<const auth::SignedTokens> signed_tokens{};  // may be null
  };
  // Called on one of the threads with the arguments of Replica::password_done(). Not called for
  // jobs whose deadline has passed, nor after the destructor has returned.
  using Done = std::function<void(std::uint64_t number, std::optional<std::string> text)>;

  // A hash of this cost takes about a minute. No password fits a costlier one, unless the member
  // makes such hashes itself: one login, by anybody, would keep a processor busy for up to days.
  static constexpr int kCostMax = 20;

  PasswordThread(Options options, Done done);
  // Drops the jobs that have not begun. Waits for the others for half a second at most; a thread
  // that takes longer ends by itself.
  ~PasswordThread();
  PasswordThread(const PasswordThread&) = delete;
  PasswordThread& operator=(const PasswordThread&) = delete;

  void run_soon(Job job);

 private:
  struct Shared;
  class Worker;

  const std::shared_ptr<Shared> shared_;
  std::map<int, std::shared_ptr<Worker>> workers_;  // by cost
};

}  // namespace conclave::server
