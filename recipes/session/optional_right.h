#pragma once

namespace conclave::session {

// Marks this thread's calls through store_calls.h as optional while this object exists. If such a
// call lacks a permission, it still fails, but the client emits no ClientEvent::Kind::refused.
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
