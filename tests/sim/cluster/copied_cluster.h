#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/cluster/ledger.h"
#include "tests/sim/cluster/network.h"
#include "tests/support/call_of.h"

// The Ledger and the clients of the other simulations presume one history, so these members are
// plainer: real replicas on the simulated network, with disks that write at once and can be copied.
namespace conclave::sim {

struct DiskImage {
  std::shared_ptr<test::MemoryStorage> store = std::make_shared<test::MemoryStorage>();
  replica::Replica::Recovered log{.hard_state = {}, .previous = {1, 1}, .entries = {}};
  bool repairs = false;
  bool is_halted = false;

  DiskImage copy() const {
    DiskImage image{.log = log, .repairs = repairs, .is_halted = is_halted};
    mvcc::Batch batch;
    for (const auto table : {mvcc::Table::records, mvcc::Table::leases, mvcc::Table::meta}) {
      EXPECT_TRUE(store->scan(table, "", "", [&](std::string_view key, std::string_view value) {
        batch.writes.push_back({table, std::string(key), std::string(value)});
        return true;
      }));
    }
    EXPECT_TRUE(image.store->commit(batch));
    return image;
  }
};

std::set<std::string> keys_in(const replica::StateMachine& state);

// In the environment, CONCLAVE_SEED=n gives only that seed, and CONCLAVE_SEEDS=n gives n seeds.
std::vector<std::uint64_t> seeds_to_play();

// Machines are numbered from 1, and machine N has the peer URL url_of(N). A founder's id is the
// number of its machine. No client deletes a key.
class CopiedCluster {
 public:
  struct Machine {
    DiskImage disk;
    raft::NodeId member = 0;
    std::uint64_t data_incarnation = 0;
    std::uint64_t lineage = 0;
    bool states_lineage = true;  // release 0.8 does not
    bool has_joined = false;
    std::string exit_reason;                       // if it was dismissed
    std::map<raft::NodeId, raft::NodeId> callers;  // the machine from which each member last called
    std::shared_ptr<test::MemoryStorage> arrived;
    std::unique_ptr<replica::Replica> replica;
  };

  CopiedCluster(std::uint64_t seed, raft::NodeId voters, raft::NodeId learners = 0,
                std::uint64_t kept_log_entries = 20000)
      : world(seed), kept_log_entries_(kept_log_entries) {
    for (raft::NodeId id = 1; id <= voters + learners; ++id) {
      const std::string name = "n" + std::to_string(id);
      founders_.push_back({id, name, {url_of(id)}, {}, id > voters});
    }
    network.report_loss = [](raft::NodeId, raft::NodeId) {};
    network.deliver = [this](raft::NodeId from, raft::NodeId to, std::uint64_t data_incarnation,
                             const std::string& bytes) {
      if (!admits(from, to)) return;
      at(to).receive(machines.at(from).member, data_incarnation,
                     *replica::decode_peer_content(bytes), world.now());
      step(to);
    };
    for (const replica::Member& founder : founders_) add_machine(founder.id, founder.id);
    for (const replica::Member& founder : founders_) start(founder.id);
    run_for(std::chrono::seconds(8));
  }

  static std::string url_of(raft::NodeId machine) {
    return "http://n" + std::to_string(machine) + ":2380";
  }
  // It has an empty disk, and is not started.
  Machine& add_machine(raft::NodeId id, raft::NodeId member);

  void run_for(Duration length) {
    const Instant end = world.now() + length;
    while (world.step(end)) {
    }
  }
  bool runs(raft::NodeId id) const { return machines.at(id).replica != nullptr; }
  replica::Replica& at(raft::NodeId id) { return *machines.at(id).replica; }
  void stop(raft::NodeId id) { machines.at(id).replica.reset(); }
  void start(raft::NodeId id);
  void reset_disk(raft::NodeId id, const DiskImage& image) {
    stop(id);
    machines.at(id).disk = image.copy();
    start(id);
  }
  // Only members on the same side reach each other.
  void divide(const std::set<raft::NodeId>& side) {
    network.join_all();
    for (const auto& [from, sender] : machines) {
      for (const auto& [to, receiver] : machines) {
        if (side.contains(from) != side.contains(to)) network.cut(from, to);
      }
    }
  }
  raft::NodeId leader() {
    for (const auto& [id, machine] : machines) {
      if (runs(id) && at(id).raft().role() == raft::Role::leader) return id;
    }
    return 0;
  }
  std::size_t halted_count() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        machines, [](const auto& each) { return each.second.disk.is_halted; }));
  }

  template <class Response>
  struct Outcome {
    bool is_served = false;
    Response response;
  };
  // The result is filled in when the member answers.
  template <class Response, class Request>
  const Outcome<Response>& call(raft::NodeId id, const Request& request) {
    const auto held = std::make_shared<std::pair<Request, Outcome<Response>>>();
    held->first = request;
    calls_.emplace_back(held, &held->second.is_served);
    if (runs(id)) {
      at(id).submit(calls_.size(), test::call_of(held->first, held->second.response), world.now());
      step(id);
    }
    return held->second;
  }
  void put(raft::NodeId id, const std::string& key) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(std::to_string(calls_.size()));
    call<etcdserverpb::PutResponse>(id, request);
  }
  void put_new_keys(raft::NodeId id, std::uint64_t count) {
    for (; count > 0; --count) {
      put(id, "key " + std::to_string(calls_.size()));
      run_for(world.between(std::chrono::milliseconds(1), std::chrono::milliseconds(60)));
    }
  }
  bool serves_reads(raft::NodeId id, bool serializable) {
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    request.set_serializable(serializable);
    const auto& result = call<etcdserverpb::RangeResponse>(id, request);
    run_for(std::chrono::milliseconds(200));
    return result.is_served;
  }

  World world;
  SimNetwork network{world};

 private:
  std::set<raft::NodeId> machines_of(raft::NodeId member, raft::NodeId from);
  bool admits(raft::NodeId from, raft::NodeId to);
  void tick(raft::NodeId id);
  void step(raft::NodeId id);
  void write_log(raft::NodeId id, const replica::Output::LogWrite& write);
  void send_snapshot(raft::NodeId from, replica::Output::Snapshot snapshot);

  const std::uint64_t kept_log_entries_;
  std::vector<replica::Member> founders_;
  std::deque<std::shared_ptr<bool>> calls_;  // Outcome::is_served, by the request's id

 public:
  std::map<raft::NodeId, Machine> machines;  // last, because replicas point into calls_
};

}  // namespace conclave::sim
