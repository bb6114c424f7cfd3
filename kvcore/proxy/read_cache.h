#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/calls.h"
#include "conclave/api/outcome.h"
#include "conclave/base/clock.h"

namespace conclave::proxy {

// Caches answers to serializable reads, for clients that send the same request under the same
// token.
//
// Staleness: the store served a cached response at most `age_max` before the client's request, and
// the header carries the revision of that read. A lagging member adds its own lag. Once the proxy
// has shown any client a newer state of the keys (through a write, an event or a linearizable
// read), the cache no longer returns the older response.
//
// Caveat: a user who loses the right to read something may still get answers for `age_max`.
//
// Threads: the executor's tasks.
class ReadCache {
 public:
  // Called with the outcome of a read, and its encoded response.
  using Waiter = std::function<void(const api::Outcome& outcome, const std::string& response)>;
  using Body = std::shared_ptr<const std::string>;
  using ReadId = std::uint64_t;

  explicit ReadCache(Duration age_max) : age_max_(age_max) {}

  bool is_used() const { return age_max_ > Duration::zero(); }

  // Looks up a cached response. On a miss, the waiter joins a matching read in flight, and end()
  // calls it later. If there is no such read, the caller must send one and pass its outcome to
  // end().
  struct Found {
    Body response{};     // the answer; null if there is none
    bool waits = false;  // the waiter will be called
    ReadId read = 0;     // for end(), if the caller has to read
  };
  Found find(const std::string& token, const etcdserverpb::RangeRequest& request, Instant now,
             Waiter waiter);
  void end(ReadId read, const api::Outcome& outcome, const std::string& response,
           std::int64_t revision);

  // Evicts responses that cover these keys and are older than this revision. Call it whenever a
  // client learns the state of the keys at this revision.
  void note(std::string_view key, std::string_view range_end, std::int64_t revision);
  void note(const api::AnyCall& call, std::int64_t revision);  // for all keys that it concerns
  void clear() { entries_.clear(); }

  std::uint64_t hits() const { return hits_; }

 private:
  struct Entry {
    std::string key;
    std::string range_end;
    Instant begun;
    ReadId read = 0;
    std::int64_t revision = 0;
    Body response{};  // null until the read has ended
  };

  void note(const etcdserverpb::RequestOp& operation, std::int64_t revision);
  void note(const etcdserverpb::TxnRequest& request, std::int64_t revision);
  void make_room(Instant now);

  const Duration age_max_;
  std::map<std::string, Entry> entries_;  // by token and request
  std::map<ReadId, std::vector<Waiter>> waiters_;
  ReadId last_read_ = 0;
  std::uint64_t hits_ = 0;
};

}  // namespace conclave::proxy
