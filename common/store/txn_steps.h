#pragma once

#include <chrono>
#include <concepts>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include "conclave/base/lifetime.h"
#include "conclave/base/timeout.h"
#include "conclave/store/types.h"

namespace conclave {

struct CallOptions {
  // None: ClientOptions::request_timeout, or 5 s for a GuardedTxn. milliseconds::max(): no limit.
  std::optional<std::chrono::milliseconds> timeout{};
  std::stop_token stop{};
};

inline CallOptions options_with(Timeout timeout) {
  return {.timeout = std::chrono::ceil<std::chrono::milliseconds>(timeout.length())};
}

// The steps of a TxnBuilder or a GuardedTxn. when() adds a condition. The operations of then() run
// if all conditions hold, and those of otherwise() if not.
template <class Self>
class TxnSteps {
 public:
  Self& when(Compare compare) & CONCLAVE_LIFETIME_BOUND { return add(steps_.compares, compare); }
  Self& then(Op op) & CONCLAVE_LIFETIME_BOUND { return add(steps_.success, op); }
  Self& otherwise(Op op) & CONCLAVE_LIFETIME_BOUND { return add(steps_.failure, op); }
  Self& when(std::same_as<std::vector<Compare>> auto all) & CONCLAVE_LIFETIME_BOUND {
    for (Compare& compare : all) add(steps_.compares, compare);
    return static_cast<Self&>(*this);
  }
  // Overloads for a temporary, so that the compiler warns about a chain that lacks its commit().
  template <class Conditions = Compare>
      [[nodiscard]] Self&& when(Conditions conditions) && CONCLAVE_LIFETIME_BOUND {
    return std::move(when(std::move(conditions)));
  }
  [[nodiscard]] Self&& then(Op op) && CONCLAVE_LIFETIME_BOUND {
    return std::move(then(std::move(op)));
  }
  [[nodiscard]] Self&& otherwise(Op op) && CONCLAVE_LIFETIME_BOUND {
    return std::move(otherwise(std::move(op)));
  }

 private:
  friend Self;
  TxnSteps() = default;
  Self& add(auto& list, auto& step) {
    list.push_back(std::move(step));
    return static_cast<Self&>(*this);
  }

  Txn steps_;
};

}  // namespace conclave
