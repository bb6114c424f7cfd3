#pragma once

namespace conclave::session {

// While this object exists, the client does not report a missing permission as a fault when this
// thread calls a function of store_calls.h. See store/expected_refusal.h.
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
