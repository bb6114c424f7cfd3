#pragma once

#include <optional>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>  // programs may rely on getting it from here

#include "conclave/base/check.h"
#include "conclave/base/error.h"
#include "conclave/base/lifetime.h"

namespace conclave {

// Thrown by Result::value() and by the calls whose interface the standard fixes (Mutex::lock()).
class Failure : public std::runtime_error {
 public:
  explicit Failure(Error error)
      : std::runtime_error(std::string(name_of(error.code)) + ": " + error.message),
        error_(std::move(error)) {}
  const Error& error() const noexcept CONCLAVE_LIFETIME_BOUND { return error_; }

 private:
  Error error_;
};

// Either a value or an error; a small std::expected.
//
// Caveat: operator* without a value and error() without an error end the process, also in release
// builds; value() throws instead. Test first:
//
//   Result<Lock> lock = mutex.acquire();
//   if (!lock) return lock.error();
//   use(lock->fence());
//
// Not thread-safe.
template <class T, class E = Error>
class [[nodiscard]] Result {
 public:
  using value_type = T;
  using error_type = E;

  Result(T value) : value_(std::in_place, std::move(value)) {}  // NOLINT: implicit on purpose
  Result(E error) : error_(std::in_place, std::move(error)) {}  // NOLINT: implicit on purpose

  bool has_value() const noexcept { return !error_.has_value(); }
  explicit operator bool() const noexcept { return has_value(); }

  T& operator*() & CONCLAVE_LIFETIME_BOUND { return checked(); }
  const T& operator*() const& CONCLAVE_LIFETIME_BOUND { return checked(); }
  T&& operator*() && CONCLAVE_LIFETIME_BOUND { return std::move(checked()); }
  T* operator->() CONCLAVE_LIFETIME_BOUND { return &checked(); }
  const T* operator->() const CONCLAVE_LIFETIME_BOUND { return &checked(); }

  // Returns the value, or throws a Failure with the error.
  T& value() & CONCLAVE_LIFETIME_BOUND { return throw_if_error(), checked(); }
  const T& value() const& CONCLAVE_LIFETIME_BOUND { return throw_if_error(), checked(); }
  T&& value() && CONCLAVE_LIFETIME_BOUND { return throw_if_error(), std::move(checked()); }

  // Returns the value, or `fallback` whatever the error is.
  template <class U = T>
  T value_or(U&& fallback) const& {
    return value_.value_or(std::forward<U>(fallback));
  }
  template <class U = T>
  T value_or(U&& fallback) && {
    return std::move(value_).value_or(std::forward<U>(fallback));
  }

  const E& error() const& CONCLAVE_LIFETIME_BOUND {
    CONCLAVE_CHECK(!has_value(), "error() of a Result that holds a value");
    return *error_;
  }
  E&& error() && CONCLAVE_LIFETIME_BOUND {
    CONCLAVE_CHECK(!has_value(), "error() of a Result that holds a value");
    return *std::move(error_);
  }

 private:
  T& checked() {
    CONCLAVE_CHECK(value_.has_value(), "value of a Result that holds an error");
    return *value_;
  }
  const T& checked() const {
    CONCLAVE_CHECK(value_.has_value(), "value of a Result that holds an error");
    return *value_;
  }
  void throw_if_error() const {
    if constexpr (std::is_same_v<E, Error>) {
      if (!has_value()) throw Failure(*error_);
    }
  }

  // Exactly one of the two is set. A std::variant would take much longer to compile. The value is
  // assigned last, because it may own the Result that is being assigned.
  std::optional<E> error_;
  std::optional<T> value_;
};

// Success without a value: `return {};`.
template <class E>
class [[nodiscard]] Result<void, E> {
 public:
  using value_type = void;
  using error_type = E;

  Result() = default;
  Result(E error) : error_(std::in_place, std::move(error)) {}  // NOLINT: implicit on purpose

  bool has_value() const noexcept { return !error_.has_value(); }
  explicit operator bool() const noexcept { return has_value(); }
  void value() const {
    if constexpr (std::is_same_v<E, Error>) {
      if (!has_value()) throw Failure(*error_);
    }
  }
  const E& error() const& CONCLAVE_LIFETIME_BOUND {
    CONCLAVE_CHECK(!has_value(), "error() of a Result that holds success");
    return *error_;
  }

 private:
  std::optional<E> error_;
};

}  // namespace conclave
