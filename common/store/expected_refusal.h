#pragma once

#include <functional>

// A recipe may try a request that it can do without, such as one that needs an optional permission.
// A refusal is then no fault, and must not become a ClientEvent::Kind::refused.
namespace conclave {

// Call it while you handle such a refusal, within the Store's callback. Elsewhere it has no effect.
void expect_refusal();

// For a Store: runs `deliver`, and returns whether that has called expect_refusal().
bool is_refusal_expected_by(const std::function<void()>& deliver);

}  // namespace conclave
