#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

namespace conclave::front {

inline constexpr std::uint64_t kDefaultClientMemoryBytes = 384 << 20;

enum class MemoryKind {
  retained,  // streams, watchers and short requests, which a client can keep open
  arriving,  // reserved for long requests that the client is still sending
  request,   // long requests that have arrived
  response,  // responses that the node is building
  unsent,    // responses that the client has not read
};

// Counts the bytes in use for each MemoryKind. Thread-safe.
class MemoryUsage {
 public:
  std::uint64_t of(MemoryKind kind) const {
    return bytes_[static_cast<std::size_t>(kind)].load(std::memory_order_relaxed);
  }
  std::uint64_t overcommitted() const { return overcommitted_.load(std::memory_order_relaxed); }
  std::uint64_t input() const { return of(MemoryKind::arriving) + of(MemoryKind::request); }
  // output() and counted() exclude overcommitted bytes; see MemoryBudget.
  std::uint64_t output() const;
  std::uint64_t counted() const { return of(MemoryKind::retained) + input() + output(); }

 private:
  friend class BudgetShare;

  std::array<std::atomic<std::uint64_t>, 5> bytes_{};
  std::atomic<std::uint64_t> overcommitted_{0};
};

// Identifies a response that may need to overcommit the budget; see MemoryBudget.
struct OvercommitRequest {
  // The response's place in the queue for overcommitting. It is 0 until the response first lacks
  // memory.
  mutable std::atomic<std::uint64_t> ticket{0};
};

// Limits the memory that a front holds for all its clients. Each connection has a BudgetShare.
//
// Long requests and responses each have their own part of the budget, and wait while it is full. A
// connection may take more only while it holds less than half of the part's free memory. So one
// connection gets at most a third of a part, and some memory always remains for a new connection.
//
// A response, such as a list of all keys, may be larger than the whole budget. So one response at a
// time may *overcommit*: it grows without waiting, and is not counted. If its client does not read
// and is evicted, the newest waiting response overcommits next. Older waiting responses are passed
// over, because they probably belong to the same client.
//
// This class is thread-safe.
class MemoryBudget {
 public:
  explicit MemoryBudget(std::uint64_t bytes_max) : bytes_max_(bytes_max) {}

  std::uint64_t bytes_max() const { return bytes_max_; }
  const MemoryUsage& held() const { return held_; }
  bool is_exceeded() const { return held_.counted() > bytes_max_; }

  // Returns true if, since the last call, a connection had to wait for memory that others hold.
  bool take_pressure() { return is_under_pressure_.exchange(false, std::memory_order_relaxed); }
  // Call this twice a second. Set `was_evicted` if the overcommitting connection has just been
  // closed for being slow.
  void choose_next_overcommit(bool was_evicted) {
    const std::uint64_t last = last_waiting_.exchange(0);
    next_overcommit_ = was_evicted ? last : 0;
  }

 private:
  friend class BudgetShare;

  std::uint64_t input_bytes_max() const;
  std::uint64_t output_bytes_max() const;

  const std::uint64_t bytes_max_;
  MemoryUsage held_;
  std::atomic<bool> is_under_pressure_{false};
  std::atomic<std::uint64_t> shares_{0};
  std::mutex overcommit_mutex_;  // guards changes to overcommitter_ and to the overcommitted bytes
  std::atomic<const OvercommitRequest*> overcommitter_{nullptr};
  std::atomic<std::uint64_t> tickets_{0};
  std::atomic<std::uint64_t> last_waiting_{0};     // the highest ticket that recently had to wait
  std::atomic<std::uint64_t> next_overcommit_{0};  // lower tickets may not overcommit
};

// The part of the budget that one connection holds. Thread-safe.
class BudgetShare {
 public:
  explicit BudgetShare(std::shared_ptr<MemoryBudget> budget)
      : budget_(std::move(budget)), number_(++budget_->shares_) {}

  const MemoryBudget& budget() const { return *budget_; }
  std::uint64_t number() const { return number_; }
  const MemoryUsage& held() const { return held_; }

  // Returns true if the connection's MemoryKind::retained bytes exceed half of the budget. Requests
  // that would add to them are then refused.
  bool retains_too_much() const { return held_.of(MemoryKind::retained) > budget_->bytes_max_ / 2; }
  // Returns true if there is enough memory to start receiving a long request.
  bool may_receive() const;
  // Returns true if there is memory for the response to grow, or if the response may overcommit.
  bool may_grow(const OvercommitRequest* response) const;

  // Call this when a response has grown to `bytes`. Starts an overcommit if needed and allowed.
  void note_growth(const OvercommitRequest* response, std::uint64_t bytes);
  // Call this when a response is complete. Ends its overcommit if it fits into the budget.
  void note_completion(const OvercommitRequest* response);
  // Call this after sending bytes. Lowers the overcommitted amount to the bytes that remain.
  void note_sending();
  void end_overcommit(const OvercommitRequest* response);

 private:
  friend class Charge;

  void add(MemoryKind kind, std::uint64_t bytes);  // to subtract, pass a negated `bytes`
  bool has_output_room() const;
  bool is_reading() const;
  bool overcommits(const OvercommitRequest* response) const {
    return budget_->overcommitter_.load() == response;
  }
  bool may_overcommit(const OvercommitRequest& response) const;
  void set_overcommitted(std::uint64_t bytes);

  const std::shared_ptr<MemoryBudget> budget_;
  const std::uint64_t number_;
  MemoryUsage held_;
};

// Charges bytes to a BudgetShare until this object is destroyed. The share must outlive it. Any
// thread may use a Charge, but only one thread at a time.
class Charge {
 public:
  Charge(BudgetShare& share, MemoryKind kind) : share_(share), kind_(kind) {}
  ~Charge() { set(0); }
  Charge(const Charge&) = delete;
  Charge& operator=(const Charge&) = delete;

  std::uint64_t bytes() const { return bytes_; }
  void set(std::uint64_t bytes) {
    if (bytes != bytes_) share_.add(kind_, bytes - bytes_);
    bytes_ = bytes;
  }
  void set(std::uint64_t bytes, MemoryKind kind) {
    if (kind != kind_) set(0);
    kind_ = kind;
    set(bytes);
  }

 private:
  BudgetShare& share_;
  MemoryKind kind_;
  std::uint64_t bytes_ = 0;
};

}  // namespace conclave::front
