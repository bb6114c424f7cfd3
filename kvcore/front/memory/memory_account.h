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
enum class Use {
  kept,      // streams, watchers and short requests: the client decides how many
  arriving,  // reserved for long requests that the client is still sending
  request,   // long requests that have arrived
  response,  // responses that the node is making
  unsent,    // responses that the client has not read
};

// Bytes by their use. Thread-safe.
class Tally {
 public:
  std::uint64_t of(Use use) const {
    return bytes_[static_cast<std::size_t>(use)].load(std::memory_order_relaxed);
  }
  std::uint64_t overdrawn() const { return overdrawn_.load(std::memory_order_relaxed); }
  std::uint64_t input() const { return of(Use::arriving) + of(Use::request); }
  // The next two leave out what is overdrawn.
  std::uint64_t output() const;
  std::uint64_t counted() const { return of(Use::kept) + input() + output(); }

 private:
  friend class Share;

  std::array<std::atomic<std::uint64_t>, 5> bytes_{};
  std::atomic<std::uint64_t> overdrawn_{0};
};

// Stands for a response that may have to overdraw the account.
struct Claim {
  // Counts up in the order in which responses first lack room; 0: it never has.
  mutable std::atomic<std::uint64_t> ticket{0};
};

// All memory that one front holds for its clients. Each connection has a Share of it.
//
// Long requests and responses each have a part of the account, and wait for room in it. A share has
// room while it holds less than half of what is free in that part. So one connection takes a third
// of it at most, and however many connections are greedy, something is left for the next one.
//
// A response may be larger than the whole account, as a list of all keys can be. So one response at
// a time may *overdraw* it: it goes on without room, and does not count. Whether a client reads
// shows only once its response is made. So after one that did not, the response that came last has
// the next turn: those that waited longer are likely to be the same client's.
//
// Thread-safe. Pure.
class MemoryAccount {
 public:
  explicit MemoryAccount(std::uint64_t bytes_max) : bytes_max_(bytes_max) {}

  std::uint64_t bytes_max() const { return bytes_max_; }
  const Tally& held() const { return held_; }
  bool is_exceeded() const { return held_.counted() > bytes_max_; }

  // Whether, since the last call, somebody had to wait for memory that other connections hold.
  bool take_demand() { return is_demanded_.exchange(false, std::memory_order_relaxed); }
  // Call it twice a second. `was_abused`: the connection that overdrew was just ended as slow.
  void choose_next_overdraft(bool was_abused) {
    const std::uint64_t last = last_waiting_.exchange(0);
    next_overdraft_ = was_abused ? last : 0;
  }

 private:
  friend class Share;

  std::uint64_t input_bytes_max() const;
  std::uint64_t output_bytes_max() const;

  const std::uint64_t bytes_max_;
  Tally held_;
  std::atomic<bool> is_demanded_{false};
  std::atomic<std::uint64_t> shares_{0};
  std::mutex overdraft_mutex_;  // for changes of overdrawer_ and the amounts
  std::atomic<const Claim*> overdrawer_{nullptr};
  std::atomic<std::uint64_t> tickets_{0};
  std::atomic<std::uint64_t> last_waiting_{0};    // the highest ticket that was refused lately
  std::atomic<std::uint64_t> next_overdraft_{0};  // lower tickets have to wait
};

// The part of the account that one connection holds. Thread-safe.
class Share {
 public:
  explicit Share(std::shared_ptr<MemoryAccount> account)
      : account_(std::move(account)), number_(++account_->shares_) {}

  const MemoryAccount& account() const { return *account_; }
  std::uint64_t number() const { return number_; }
  const Tally& held() const { return held_; }

  // Whether the connection keeps half of the account. What would add to that is refused.
  bool keeps_too_much() const { return held_.of(Use::kept) > account_->bytes_max_ / 2; }
  // Whether a long request may arrive.
  bool may_receive() const;
  // Whether this response may grow.
  bool may_grow(const Claim* response) const;

  // Call it when a response has grown to `bytes`. It overdraws the account if it must and may.
  void note_growth(const Claim* response, std::uint64_t bytes);
  // Call it when a response is complete: its overdraft ends if it fits into the account.
  void note_completion(const Claim* response);
  // Call it when bytes were sent: no more is overdrawn than is left.
  void note_sending();
  void end_overdraft(const Claim* response);

 private:
  friend class Charge;

  void add(Use use, std::uint64_t bytes);  // wraps around to subtract
  bool has_output_room() const;
  bool is_reading() const;
  bool overdraws(const Claim* response) const { return account_->overdrawer_.load() == response; }
  bool may_overdraw(const Claim& response) const;
  void set_overdrawn(std::uint64_t bytes);

  const std::shared_ptr<MemoryAccount> account_;
  const std::uint64_t number_;
  Tally held_;
};

// Bytes that count for a share while this object exists. The share must outlive it. Not
// thread-safe, but any thread may own it.
class Charge {
 public:
  Charge(Share& share, Use use) : share_(share), use_(use) {}
  ~Charge() { set(0); }
  Charge(const Charge&) = delete;
  Charge& operator=(const Charge&) = delete;

  std::uint64_t bytes() const { return bytes_; }
  void set(std::uint64_t bytes) {
    if (bytes != bytes_) share_.add(use_, bytes - bytes_);
    bytes_ = bytes;
  }
  void set(std::uint64_t bytes, Use use) {
    if (use != use_) set(0);
    use_ = use;
    set(bytes);
  }

 private:
  Share& share_;
  Use use_;
  std::uint64_t bytes_ = 0;
};

}  // namespace conclave::front
