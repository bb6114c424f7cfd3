#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/clock.h"
#include "conclave/replica/answer.h"
#include "conclave/replica/writes/proposal.h"

namespace conclave::replica {

// Batches lease renewals into one log entry, and expiries into another. At most one entry of each
// kind is in flight, and renewal entries are at least 20 ms apart; the next batch forms meanwhile.
// So 100,000 leases cost a few dozen entries a second, while a lone renewal is proposed at once.
class LeaseKeeper {
 public:
  struct Renewal {
    RequestId id = 0;
    std::int64_t lease = 0;
    etcdserverpb::LeaseKeepAliveResponse* response = nullptr;
    Instant deadline{};
    std::uint64_t first_sequence = 0;  // of the first entry that carries it; 0: none yet
  };

  void add(const Renewal& renewal) { waiting_.push_back(renewal); }

  // Returns the entry for all waiting renewals, or nothing while one is under way or during the
  // pause.
  std::optional<LeaseRenew> begin_renewal(std::uint64_t sequence, Instant now) {
    const auto due = next_renewal();
    if (!due || *due > now) return std::nullopt;
    renewal_sequence_ = sequence;
    begun_ = now;
    pause_until_ = now + kRenewalPause;
    under_way_.swap(waiting_);
    LeaseRenew renew;
    renew.mutable_ids()->Reserve(static_cast<int>(under_way_.size()));
    for (Renewal& renewal : under_way_) {
      renew.add_ids(renewal.lease);
      if (renewal.first_sequence == 0) renewal.first_sequence = sequence;
    }
    return renew;
  }
  // The time at which the entry under way was begun, if there is one.
  std::optional<Instant> renewal_begun() const {
    return renewal_sequence_ == 0 ? std::nullopt : std::optional(begun_);
  }
  bool is_renewing(std::uint64_t sequence) const {
    return renewal_sequence_ != 0 && renewal_sequence_ == sequence;
  }
  // The time from which begin_renewal() will return an entry, as far as it is known.
  std::optional<Instant> next_renewal() const {
    if (renewal_sequence_ != 0 || waiting_.empty()) return std::nullopt;
    return pause_until_;
  }
  // Returns the unanswered renewals of an applied entry that begin_renewal() has made. They belong
  // to its last ids, in order. An entry that restart() took for lost counts too: on a slow disk,
  // every entry is.
  std::vector<Renewal> finish_renewal(std::uint64_t sequence) {
    if (sequence == renewal_sequence_) {
      renewal_sequence_ = 0;
      return std::exchange(under_way_, {});
    }
    std::vector<Renewal>& oldest = renewal_sequence_ != 0 ? under_way_ : waiting_;
    const auto later = std::ranges::find_if(oldest, [sequence](const Renewal& renewal) {
      return renewal.first_sequence == 0 || renewal.first_sequence > sequence;
    });
    std::vector<Renewal> renewed(oldest.begin(), later);
    oldest.erase(oldest.begin(), later);
    return renewed;
  }

  bool may_expire() const { return expiry_sequence_ == 0; }
  void begin_expiry(std::uint64_t sequence) { expiry_sequence_ = sequence; }
  void finish_expiry(std::uint64_t sequence) {
    if (sequence == expiry_sequence_) expiry_sequence_ = 0;
  }

  // The entries under way may be lost: their renewals go into the next one. Renewing twice does no
  // harm.
  void restart() {
    waiting_.insert(waiting_.begin(), under_way_.begin(), under_way_.end());
    under_way_.clear();
    renewal_sequence_ = 0;
    expiry_sequence_ = 0;
  }

  // Returns all callers. The entries under way may still be applied.
  std::vector<RequestId> take_all() {
    std::vector<RequestId> all;
    for (const Renewal& renewal : under_way_) all.push_back(renewal.id);
    for (const Renewal& renewal : waiting_) all.push_back(renewal.id);
    under_way_.clear();
    waiting_.clear();
    renewal_sequence_ = 0;
    expiry_sequence_ = 0;
    return all;
  }
  bool overdue(Instant now) const {
    return (!under_way_.empty() && under_way_.front().deadline <= now) ||
           (!waiting_.empty() && waiting_.front().deadline <= now);
  }
  std::size_t size() const { return waiting_.size() + under_way_.size(); }

 private:
  // Short compared with the smallest TTL, which is a second.
  static constexpr Duration kRenewalPause = std::chrono::milliseconds(20);

  std::vector<Renewal> waiting_;
  std::vector<Renewal> under_way_;
  std::uint64_t renewal_sequence_ = 0;  // 0: none under way
  std::uint64_t expiry_sequence_ = 0;
  Instant begun_{};
  Instant pause_until_{};
};

}  // namespace conclave::replica
