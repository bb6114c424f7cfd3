#pragma once

namespace conclave::session {

// Use this around read() or commit() if you expect that the user may lack a permission. A denied
// call on this thread still fails, but the client does not emit ClientEvent::Kind::refused.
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
