#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "tests/sim/cluster/cluster.h"

namespace conclave::sim {

// A user whose right to some keys comes and goes, while everybody else works as root.
//
// Checked:
// - Each of his calls was allowed, or refused, as his rights were at some moment between the call
//   and its answer.
// - A write that was refused is never carried out.
class GuestClient {
 public:
  GuestClient(Cluster& cluster, ClientNetwork& network);

  // Creates the users, enables authentication, and then starts the guest's requests. Other clients
  // must wait for is_ready(), or the cluster would refuse their requests.
  void start();
  bool is_ready() const { return is_ready_; }
  void stop() { stopped_ = true; }
  void check_progress(Instant healed) const;
  void check_end() const;
  std::uint64_t allowed_count() const { return allowed_count_; }
  std::uint64_t refused_count() const { return refused_count_; }

 private:
  void set_up(int step);
  void change_something();
  // Sends the request as root, and retries until it has taken effect.
  template <class Request, class Response>
  void ask(Request request, std::function<void()> next);
  void act();
  void log_in();
  void put();
  void get();
  template <class Request, class Response>
  void call(Request request, std::string value);
  void judge(std::optional<api::Refusal> refusal, raft::Index first, const std::string& value);
  bool had_right(bool right, raft::Index first, raft::Index last) const;

  Cluster& cluster_;
  ClientNetwork& network_;
  std::map<raft::Index, bool> rights_{{0, false}};  // by the entry that changed them
  std::string token_;                               // empty: the guest uses a certificate
  std::set<std::string> refused_;                   // values
  Instant last_answer_{};
  int count_ = 0;
  std::uint64_t allowed_count_ = 0;
  std::uint64_t refused_count_ = 0;
  bool is_ready_ = false;
  bool stopped_ = false;
};

}  // namespace conclave::sim
