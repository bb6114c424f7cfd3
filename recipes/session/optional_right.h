#pragma once

namespace conclave::session {

// While it exists, this thread's calls of store_calls.h can do without the rights that they need.
// So the client does not report it as a fault if one is missing; see store/expected_refusal.h.
class ScopedOptionalRight {
 public:
  explicit ScopedOptionalRight(bool is_optional = true);
  ~ScopedOptionalRight();
  ScopedOptionalRight(const ScopedOptionalRight&) = delete;
  ScopedOptionalRight& operator=(const ScopedOptionalRight&) = delete;

 private:
  bool outer_;
};

}  // namespace conclave::session
