#pragma once

#include <functional>

// A recipe may try a request that it can do without, such as one that needs an optional permission.
// A refusal is then no fault, and must not become a ClientEvent::Kind::refused.
namespace conclave {

// Call this in the Store's callback that gets an expected refusal. Elsewhere it has no effect.
void expect_refusal();

// A Store calls this to run `deliver`. Returns whether `deliver` has called expect_refusal().
bool is_refusal_expected_by(const std::function<void()>& deliver);

}  // namespace conclave
