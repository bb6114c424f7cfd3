#include "conclave/store/expected_refusal.h"

#include <utility>

namespace conclave {
namespace {

thread_local bool is_refusal_expected = false;

}  // namespace

void expect_refusal() {
  is_refusal_expected = true;
}

bool is_refusal_expected_by(const std::function<void()>& deliver) {
  // Save the flag: a callback may end another call, and so re-enter this function.
  const bool outer = std::exchange(is_refusal_expected, false);
  deliver();
  return std::exchange(is_refusal_expected, outer);
}

}  // namespace conclave
