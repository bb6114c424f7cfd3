#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "conclave/base/text/url.h"

namespace conclave::transport {

// The addresses at which a peer may listen, and the one that is tried next.
//
// To move a member, the operator tells the cluster the new address first, and then restarts the
// member there. So the address where it was last reached stays in the list, after the new ones,
// until one of them answers.
class DialList {
 public:
  using Milliseconds = std::chrono::milliseconds;

  // Sets the advertised URLs, at least one. They are tried from the first on, unless the peer was
  // last reached at one of them: then that one comes first.
  void advertise(std::vector<Url> urls) {
    urls_ = std::move(urls);
    advertised_ = urls_.size();
    tries_ = 0;
    next_ = 0;
    if (!reached_) return;
    const auto known = std::ranges::find(urls_, *reached_);
    if (known == urls_.end()) {
      urls_.push_back(*reached_);
    } else {
      next_ = static_cast<std::size_t>(known - urls_.begin());
    }
  }

  const Url& next() const { return urls_[next_]; }
  bool is_former() const { return next_ >= advertised_; }  // next() is no longer advertised
  std::size_t size() const { return urls_.size(); }
  // The timeout of the next try. It begins short, so that a dead address does not hold up the
  // others, and doubles with each round, so that a distant one is reached in the end.
  Milliseconds timeout(Milliseconds longest) const {
    if (urls_.size() == 1) return longest;
    const std::size_t doublings = std::min(tries_ / urls_.size(), kDoublingsMax);
    return std::min(longest, kFirstTimeout * (1 << doublings));
  }

  // The peer accepted a link at next().
  void reached() {
    reached_ = urls_[next_];
    tries_ = 0;
    if (is_former()) {
      next_ = 0;
    } else {
      urls_.resize(advertised_);
    }
  }
  void failed() {
    ++tries_;
    next_ = (next_ + 1) % urls_.size();
  }
  // Another member listens at next(). If that was the peer's former address, forgets it and returns
  // true.
  bool taken_by_another() {
    if (!is_former()) return false;
    urls_.resize(advertised_);
    reached_.reset();
    next_ = 0;
    return true;
  }

 private:
  static constexpr Milliseconds kFirstTimeout{250};
  static constexpr std::size_t kDoublingsMax = 8;

  std::vector<Url> urls_;       // the advertised ones, then the former one
  std::size_t advertised_ = 0;  // how many of urls_ are advertised
  std::size_t next_ = 0;
  std::size_t tries_ = 0;  // failed tries since the peer was last reached
  std::optional<Url> reached_;
};

}  // namespace conclave::transport
