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

// What memory is held for.
enum class MemoryKind {
  retained,  // streams, watchers and short requests: the client decides how many
  arriving,  // reserved for long requests that the client is still sending
  request,   // long requests that have arrived
  response,  // responses that the node is making
  unsent,    // responses that the client has not read
};

// Bytes by their kind. Thread-safe.
class MemoryUsage {
 public:
  std::uint64_t of(MemoryKind kind) const {
    return bytes_[static_cast<std::size_t>(kind)].load(std::memory_order_relaxed);
  }
  std::uint64_t overcommitted() const { return overcommitted_.load(std::memory_order_relaxed); }
  std::uint64_t input() const { return of(MemoryKind::arriving) + of(MemoryKind::request); }
  // The next two leave out what is overcommitted.
  std::uint64_t output() const;
  std::uint64_t counted() const { return of(MemoryKind::retained) + input() + output(); }

 private:
  friend class BudgetShare;

  std::array<std::atomic<std::uint64_t>, 5> bytes_{};
  std::atomic<std::uint64_t> overcommitted_{0};
};

// Stands for a response that may have to overcommit the budget.
struct OvercommitRequest {
  // Counts up in the order in which responses first lack room; 0: it never has.
  mutable std::atomic<std::uint64_t> ticket{0};
};

// All memory that one front holds for its clients. Each connection has a BudgetShare of it.
//
// Long requests and responses each have a part of the budget, and wait for room in it. A share has
// room while it holds less than half of what is free in that part. So one connection takes a third
// of it at most, and however many connections are greedy, something is left for the next one.
//
// A response may be larger than the whole budget, as a list of all keys can be. So one response at
// a time may *overcommit* it: it goes on without room, and does not count. Whether a client reads
// shows only once its response is made. So after one that did not, the response that came last has
// the next turn: those that waited longer are likely to be the same client's.
//
// Thread-safe. Pure.
class MemoryBudget {
 public:
  explicit MemoryBudget(std::uint64_t bytes_max) : bytes_max_(bytes_max) {}

  std::uint64_t bytes_max() const { return bytes_max_; }
  const MemoryUsage& held() const { return held_; }
  bool is_exceeded() const { return held_.counted() > bytes_max_; }

  // Whether, since the last call, somebody had to wait for memory that other connections hold.
  bool take_pressure() { return is_under_pressure_.exchange(false, std::memory_order_relaxed); }
  // Call it twice a second. `was_evicted`: the connection that overcommitted was just evicted as
  // slow.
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
  std::mutex overcommit_mutex_;  // for changes of overcommitter_ and the amounts
  std::atomic<const OvercommitRequest*> overcommitter_{nullptr};
  std::atomic<std::uint64_t> tickets_{0};
  std::atomic<std::uint64_t> last_waiting_{0};     // the highest ticket that was refused lately
  std::atomic<std::uint64_t> next_overcommit_{0};  // lower tickets have to wait
};

// The part of the budget that one connection holds. Thread-safe.
class BudgetShare {
 public:
  explicit BudgetShare(std::shared_ptr<MemoryBudget> budget)
      : budget_(std::move(budget)), number_(++budget_->shares_) {}

  const MemoryBudget& budget() const { return *budget_; }
  std::uint64_t number() const { return number_; }
  const MemoryUsage& held() const { return held_; }

  // Whether the connection retains half of the budget. What would add to that is refused.
  bool retains_too_much() const { return held_.of(MemoryKind::retained) > budget_->bytes_max_ / 2; }
  // Whether a long request may arrive.
  bool may_receive() const;
  // Whether this response may grow.
  bool may_grow(const OvercommitRequest* response) const;

  // Call it when a response has grown to `bytes`. It overcommits the budget if it must and may.
  void note_growth(const OvercommitRequest* response, std::uint64_t bytes);
  // Call it when a response is complete: its overcommit ends if it fits into the budget.
  void note_completion(const OvercommitRequest* response);
  // Call it when bytes were sent: no more is overcommitted than is left.
  void note_sending();
  void end_overcommit(const OvercommitRequest* response);

 private:
  friend class Charge;

  void add(MemoryKind kind, std::uint64_t bytes);  // wraps around to subtract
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

// Bytes that count for a share while this object exists. The share must outlive it. Not
// thread-safe, but any thread may own it.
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
