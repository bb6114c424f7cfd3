#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "tests/sim/cluster/cluster.h"

namespace conclave::sim {

// Takes locks through the lock service, as stock clients do. It waits for a while, and then gives
// up or calls another member with the same lease.
//
// Checked:
// - Whoever is told that it has the lock is at the head of the queue at the revision of the answer.
// - Who calls once does not lose its place while its lease lives.
// - A member that is told to stop removes the keys of the calls that it sends away.
// - Once all faults are healed, whoever waits at the head of the queue soon gets the lock.
class TurnCallClient {
 public:
  TurnCallClient(Cluster& cluster, ClientNetwork& network, int number)
      : cluster_(cluster), network_(network), number_(number) {}

  void start();
  void heal();
  void stop() { stopped_ = true; }
  std::uint64_t turn_count() const { return turn_count_; }

 private:
  void act();
  void lock();
  void take(std::uint64_t attempt, std::optional<api::Refusal> refusal,
            const v3lockpb::LockResponse& response);
  std::string head_at(std::int64_t revision) const;
  void check_turn(const v3lockpb::LockResponse& response) const;
  void check_key_goes(const SimNode& node, std::uint64_t life, const std::string& key);
  void check_wait();
  void unlock(const std::string& key);

  Cluster& cluster_;
  ClientNetwork& network_;
  const int number_;
  bool stopped_ = false;
  int leases_ = 0;
  std::int64_t lease_ = 0;
  int calls_with_lease_ = 0;
  std::uint64_t attempt_ = 0;  // the call that the client waits for; others are over
  bool is_waiting_ = false;
  int looks_at_head_ = 0;  // consecutive checks that found it waiting at the queue's head
  std::uint64_t turn_count_ = 0;
};

}  // namespace conclave::sim
