#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/system/api/fuzz/steps.h"
#include "tests/system/api/peer.h"

namespace conclave::test {

struct Difference {
  std::size_t step = 0;
  std::string asked;      // the step, or "in the end"
  std::string conclaved;  // the answer of each server
  std::string etcd;
};

// conclaved and etcd side by side, and what their watch streams have received.
class ServerPair {
 public:
  explicit ServerPair(ServerKind etcd);

  // Runs the steps 0 to `count` - 1 that `chosen` names (all if it is empty) on an emptied store,
  // each on both servers. Compares the answers and, after each step, the watch events. A step
  // depends only on the seed, its number and the current revision. With `trace`, every step is
  // printed. After a difference the pair cannot be used again.
  std::optional<Difference> run(std::uint64_t seed, std::size_t count,
                                const std::vector<std::size_t>& chosen, bool trace);

  // How many requests each server has been sent, including those of watches.
  std::uint64_t calls() const { return calls_; }

 private:
  // One watch stream of one server, with the events of each watch since the last comparison.
  struct Stream {
    std::unique_ptr<WatchCall> call;
    std::map<std::int64_t, std::vector<std::string>> said;
    std::size_t responses = 0;
    std::set<std::int64_t> watches;    // watches that go on
    std::set<std::int64_t> compacted;  // watches that ended by compaction and that the client has
                                       // not cancelled

    void take(const etcdserverpb::WatchResponse& response);
    std::string text() const;
  };
  struct StreamPair {
    Stream conclaved;
    Stream etcd;
    bool in_use = false;
    std::int64_t future_start = 0;  // the latest start revision that a watch of the stream waits
                                    // for
  };
  struct Answers {
    std::string conclaved;
    std::string etcd;
  };

  Answers carry_out(const Step& step);
  template <class Request, class Response>
  Answers carry_out_call(const Request& request);
  void ask(StreamPair& stream, const etcdserverpb::WatchRequest& request);
  void reopen(StreamPair& stream);
  // Empty if they agree.
  std::optional<Answers> compare_streams();
  void settle(StreamPair& stream) const;
  // Compares, after the last step, late watch events and the hashes of the two stores.
  std::optional<Difference> compare_ends(std::size_t step);

  ServerProcess conclaved_{ServerKind::conclaved};
  ServerProcess etcd_;
  Calls conclaved_calls_{conclaved_.channel()};
  Calls etcd_calls_{etcd_.channel()};
  std::array<StreamPair, kStreams> streams_;
  StoreState state_;
  std::uint64_t calls_ = 0;
  std::chrono::steady_clock::time_point last_old_watch_{};
  std::chrono::steady_clock::time_point last_compaction_{};
};

}  // namespace conclave::test
