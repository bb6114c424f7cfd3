#pragma once

#include <functional>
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
  explicit Failure(Error error) : std::runtime_error(to_text(error)), error_(std::move(error)) {}
  const Error& error() const noexcept CONCLAVE_LIFETIME_BOUND { return error_; }

 private:
  Error error_;
};

template <class T, class E = Error>
class Result;

namespace result_detail {

[[noreturn]] void abort_for_missing_value(const Error& error);

struct AsError {};  // for a Result whose value and error may have the same type

// std::expected<T, E>, recognized without its header, which C++20 lacks.
template <class X, class T, class E>
concept Expected = std::is_same_v<typename X::value_type, T> &&
    std::is_same_v<typename X::error_type, E> && requires { typename X::unexpected_type; };

// Calls `next` with the value of `result`, or without an argument if the value is void.
template <class R, class F>
decltype(auto) with_value(R&& result, F&& next) {
  if constexpr (std::is_void_v<typename std::remove_cvref_t<R>::value_type>) {
    return std::invoke(std::forward<F>(next));
  } else {
    return std::invoke(std::forward<F>(next), *std::forward<R>(result));
  }
}

// Returns a `To` that has the value of `result`.
template <class To, class R>
To keep_value(R&& result) {
  return with_value(std::forward<R>(result),
                    [](auto&&... value) { return To(std::forward<decltype(value)>(value)...); });
}

// The Result for a Result or a std::expected.
template <class X, class Plain = std::remove_cvref_t<X>>
using ResultFor = Result<typename Plain::value_type, typename Plain::error_type>;

template <class R, class F>
auto and_then(R&& result, F&& next) {
  using To = ResultFor<decltype(with_value(std::declval<R>(), std::declval<F>()))>;
  if (!result) return To(AsError(), std::forward<R>(result).error());
  return To(with_value(std::forward<R>(result), std::forward<F>(next)));
}

template <class R, class F>
auto transform(R&& result, F&& change) {
  const auto call = [&]() -> decltype(auto) {
    return with_value(std::forward<R>(result), std::forward<F>(change));
  };
  using Value = std::remove_cvref_t<decltype(call())>;
  using To = Result<Value, typename std::remove_cvref_t<R>::error_type>;
  if (!result) return To(AsError(), std::forward<R>(result).error());
  if constexpr (std::is_void_v<Value>) {
    return call(), To();
  } else {
    return To(call());
  }
}

template <class R, class F>
auto or_else(R&& result, F&& recover) {
  using To = ResultFor<std::invoke_result_t<F, decltype(std::declval<R>().error())>>;
  if (!result) return To(std::invoke(std::forward<F>(recover), std::forward<R>(result).error()));
  return keep_value<To>(std::forward<R>(result));
}

template <class R, class F>
auto transform_error(R&& result, F&& change) {
  return or_else(std::forward<R>(result), [&]<class E>(E&& error) {
    using Value = typename std::remove_cvref_t<R>::value_type;
    using To = Result<Value, std::remove_cvref_t<std::invoke_result_t<F, E>>>;
    return To(AsError(), std::invoke(std::forward<F>(change), std::forward<E>(error)));
  });
}

// What a Result has, whether or not its value is void.
template <class T, class E>
class Base {
  using Self = Result<T, E>;

 public:
  // clang-format off
#define CONCLAVE_CHAINS(name)                                                                      \
  auto name(auto&& f) & { return result_detail::name(static_cast<Self&>(*this), f); }              \
  auto name(auto&& f) const& { return result_detail::name(static_cast<const Self&>(*this), f); }   \
  auto name(auto&& f) && { return result_detail::name(static_cast<Self&&>(*this), f); }
  CONCLAVE_CHAINS(and_then)         // calls f(value), which returns a Result
  CONCLAVE_CHAINS(transform)        // calls f(value), which returns the new value
  CONCLAVE_CHAINS(or_else)          // calls f(error), which returns a Result
  CONCLAVE_CHAINS(transform_error)  // calls f(error), which returns the new error
#undef CONCLAVE_CHAINS
  // clang-format on

  template <Expected<T, E> X>
  operator X() && {  // NOLINT: implicit on purpose
    Self& self = static_cast<Self&>(*this);
    if (self) return keep_value<X>(std::move(self));
    return typename X::unexpected_type(std::move(self).error());
  }
  template <Expected<T, E> X>
  operator X() const& {  // NOLINT: implicit on purpose
    return Self(static_cast<const Self&>(*this));
  }

  bool has_value() const noexcept { return !error_.has_value(); }
  explicit operator bool() const noexcept { return has_value(); }

  const E& error() const& CONCLAVE_LIFETIME_BOUND {
    CONCLAVE_CHECK(!has_value(), "error() of a Result that holds a value");
    return *error_;
  }
  E&& error() && CONCLAVE_LIFETIME_BOUND {
    CONCLAVE_CHECK(!has_value(), "error() of a Result that holds a value");
    return *std::move(error_);
  }

 private:
  friend Self;
  Base() = default;
  explicit Base(E&& error) : error_(std::in_place, std::move(error)) {}

  void check_value() const {
    if constexpr (std::is_same_v<E, Error>) {
      if (error_) [[unlikely]] abort_for_missing_value(*error_);
    } else {
      CONCLAVE_CHECK(!error_, "value of a Result that holds an error");
    }
  }
  void throw_if_error() const {
    if constexpr (std::is_same_v<E, Error>) {
      if (error_) throw Failure(*error_);
    }
    check_value();
  }

  std::optional<E> error_;
};

}  // namespace result_detail

// Either a value or an error. Like std::expected, it has has_value(), error(), and_then(),
// transform(), or_else() and transform_error(). In C++23, it converts implicitly from and to the
// std::expected of the same types. Convert with `=` or `return`, because the explicit constructor
// of std::expected<bool, E> would take the Result for its bool.
//
// Caveat: operator* without a value and error() without an error end the process, also in release
// builds; value() throws instead. Test first:
//
//   Result<Lock> lock = mutex.acquire();
//   if (!lock) return lock.error();
//   use(lock->fence());
//
// Not thread-safe.
template <class T, class E>
class [[nodiscard]] Result : public result_detail::Base<T, E> {
  using Base = result_detail::Base<T, E>;

 public:
  using value_type = T;
  using error_type = E;

  Result(T value) : value_(std::in_place, std::move(value)) {}  // NOLINT: implicit on purpose
  Result(E error) requires(!std::is_same_v<T, E>) : Base(std::move(error)) {}  // NOLINT: likewise
  Result(result_detail::AsError /*unused*/, E error) : Base(std::move(error)) {}
  template <result_detail::Expected<T, E> X>
  Result(X other)  // NOLINT: implicit on purpose
      : Result(other ? Result(*std::move(other))
                     : Result(result_detail::AsError(), std::move(other).error())) {}

  T& operator*() & CONCLAVE_LIFETIME_BOUND { return checked(); }
  const T& operator*() const& CONCLAVE_LIFETIME_BOUND { return checked(); }
  T&& operator*() && CONCLAVE_LIFETIME_BOUND { return std::move(checked()); }
  T* operator->() CONCLAVE_LIFETIME_BOUND { return &checked(); }
  const T* operator->() const CONCLAVE_LIFETIME_BOUND { return &checked(); }

  // Returns the value, or throws a Failure with the error.
  T& value() & CONCLAVE_LIFETIME_BOUND { return this->throw_if_error(), checked(); }
  const T& value() const& CONCLAVE_LIFETIME_BOUND { return this->throw_if_error(), checked(); }
  T&& value() && CONCLAVE_LIFETIME_BOUND { return this->throw_if_error(), std::move(checked()); }

  // Returns the value, or `fallback` whatever the error is.
  template <class U = T>
  T value_or(U&& fallback) const& {
    return value_.value_or(std::forward<U>(fallback));
  }
  template <class U = T>
  T value_or(U&& fallback) && {
    return std::move(value_).value_or(std::forward<U>(fallback));
  }

 private:
  // NOLINTBEGIN(bugprone-unchecked-optional-access): check_value() is the check
  T& checked() { return this->check_value(), *value_; }
  const T& checked() const { return this->check_value(), *value_; }
  // NOLINTEND(bugprone-unchecked-optional-access)

  // Exactly one of this and the error is set. A std::variant would take much longer to compile. The
  // value is assigned last, because it may own the Result that is being assigned.
  std::optional<T> value_;
};

// Success without a value: `return {};`.
template <class E>
class [[nodiscard]] Result<void, E> : public result_detail::Base<void, E> {
  using Base = result_detail::Base<void, E>;

 public:
  using value_type = void;
  using error_type = E;

  Result() = default;
  Result(E error) : Base(std::move(error)) {}  // NOLINT: implicit on purpose
  Result(result_detail::AsError /*unused*/, E error) : Base(std::move(error)) {}
  template <result_detail::Expected<void, E> X>
  Result(X other)  // NOLINT: implicit on purpose
      : Result(other ? Result() : Result(std::move(other).error())) {}

  void value() const { this->throw_if_error(); }
};

}  // namespace conclave
