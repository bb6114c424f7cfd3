#include "conclave/base/result.h"

#include <concepts>
#include <cstdint>
#include <expected>
#include <format>
#include <memory>
#include <sstream>
#include <string>

#include <gtest/gtest.h>

#include "conclave/base/retry.h"

namespace program {
enum class Color : std::uint8_t { red };
inline std::string to_text(Color /*color*/) {
  return "red";
}
}  // namespace program

// A program's formatter for a whole family of types, which includes one of ours.
template <std::same_as<conclave::RetryAdvice> Enum>
struct std::formatter<Enum, char> : std::formatter<int> {
  auto format(Enum /*value*/, auto& context) const { return formatter<int>::format(7, context); }
};

namespace conclave {
namespace {

Result<int> half(int number) {
  if (number % 2 != 0) return Error{Errc::invalid_argument, "number: must be even"};
  return number / 2;
}

TEST(Result, HoldsAValueOrAnError) {
  EXPECT_EQ(*half(4), 2);
  ASSERT_FALSE(half(3));
  EXPECT_EQ(half(3).error().code, Errc::invalid_argument);
}

TEST(Result, ValueThrowsTheErrorWithItsName) {
  EXPECT_EQ(half(6).value(), 3);
  try {
    (void)half(5).value();
    FAIL() << "value() of an error returned";
  } catch (const Failure& failure) {
    EXPECT_STREQ(failure.what(), "invalid_argument: number: must be even");
  }
}

TEST(Result, HoldsMoveOnlyValues) {
  Result<std::unique_ptr<int>> held(std::make_unique<int>(7));
  const std::unique_ptr<int> taken = *std::move(held);
  EXPECT_EQ(*taken, 7);
}

TEST(Result, TakesAResultThatItsOwnValueOwns) {
  struct Link {
    std::unique_ptr<Result<Link>> next;
  };
  Result<Link> head(Link{std::make_unique<Result<Link>>(Error{Errc::not_found, "the end"})});
  head = std::move(*head->next);
  ASSERT_FALSE(head);
  EXPECT_EQ(head.error().message, "the end");
}

TEST(ResultDeathTest, AccessToTheWrongSideEndsTheProcess) {
  EXPECT_DEATH((void)*half(3), "holds an error: invalid_argument: number: must be even");
  EXPECT_DEATH((Result<void, int>(7).value()), "value of a Result that holds an error");
}

TEST(Result, ValueOrReplacesAnErrorAndMovesAValue) {
  const Result<int> odd = half(3);
  EXPECT_EQ(odd.value_or(7), 7);
  EXPECT_EQ(half(4).value_or(7), 2);
  EXPECT_EQ(*Result<std::unique_ptr<int>>(std::make_unique<int>(5)).value_or(nullptr), 5);
}

TEST(Result, AnErrorPrintsItsCodeAndMessage) {
  std::ostringstream out;
  out << half(3).error();
  EXPECT_EQ(out.str(), "invalid_argument: number: must be even");
}

TEST(Result, AChainStopsAtItsFirstError) {
  const auto text = [](int number) { return std::to_string(number); };
  EXPECT_EQ(*half(8).and_then(half).transform(text), "2");
  EXPECT_EQ(half(6).and_then(half).transform(text).error(), half(3).error());
  EXPECT_EQ(*half(3).or_else([](const Error&) { return half(10); }), 5);
  EXPECT_EQ(*half(4).or_else([](const Error&) { return half(10); }), 2);
  EXPECT_EQ(half(3).transform_error(&Error::code).error(), Errc::invalid_argument);
  EXPECT_EQ(*half(4).transform_error(&Error::code), 2);
  const auto status = [](const Error&) { return 123; };
  EXPECT_EQ(half(3).transform_error(status).error(), 123);
  EXPECT_EQ(*half(4).transform_error(status), 2);
  EXPECT_EQ(*half(8).and_then([](int n) -> std::expected<int, Error> { return half(n); }), 2);
}

TEST(Result, AChainPassesThroughVoid) {
  int seen = 0;
  const Result<void> noted = half(4).transform([&](int number) { seen = number; });
  EXPECT_EQ(seen, 2);
  EXPECT_EQ(*noted.and_then([] { return half(6); }), 3);
  EXPECT_EQ(*noted.transform([] { return 1; }), 1);
  EXPECT_TRUE(noted.transform_error(&Error::code));
  const Result<void> failed = half(3).transform([](int) { FAIL(); });
  EXPECT_FALSE(failed.and_then([] { return half(6); }));
  EXPECT_TRUE(failed.or_else([](const Error&) { return Result<void>(); }));
}

TEST(Result, AChainMovesOnlyFromATemporary) {
  using Box = std::unique_ptr<int>;
  Result<Box> held(std::make_unique<int>(7));
  EXPECT_EQ(*held.transform([](Box& box) { return ++*box; }), 8);
  const Result<Box> moved =
      std::move(held).transform([](Box box) { return box; }).transform_error(std::identity());
  EXPECT_EQ(**moved, 8);
}

TEST(Result, ConvertsFromAndToExpected) {
  const std::expected<int, Error> even = half(4);
  const Result<int> odd = half(3);
  const std::expected<int, Error> failed = odd;
  EXPECT_EQ(even, 2);
  EXPECT_EQ(failed.error(), odd.error());
  EXPECT_EQ(*Result<int>(even), 2);
  EXPECT_EQ(Result<int>(failed).error(), odd.error());

  const std::expected<bool, Error> no = Result<bool>(false);
  EXPECT_EQ(no, false);
  EXPECT_FALSE(*Result<bool>(no));
  const std::expected<void, Error> done = Result<void>();
  const std::expected<void, Error> undone = Result<void>(odd.error());
  EXPECT_TRUE(Result<void>(done));
  EXPECT_EQ(Result<void>(undone).error(), odd.error());

  using Box = std::unique_ptr<int>;
  std::expected<Box, Error> box = Result<Box>(std::make_unique<int>(7));
  EXPECT_EQ(**Result<Box>(std::move(box)), 7);
}

TEST(Printing, ErrorsAndEnumsWorkWithFormatAndStreams) {
  EXPECT_EQ(std::format("{}", half(3).error()), "invalid_argument: number: must be even");
  EXPECT_EQ(std::format("{:>4}|{}", Errc::io, ErrorReason::session_closed), "  io|session_closed");
  std::ostringstream out;
  out << Errc::would_block << ' ' << Errc::corrupt << ' ' << Errc{} << ' ' << static_cast<Errc>(99);
  EXPECT_EQ(out.str(), "would_block corrupt unnamed unnamed");
  static_assert(!HasText<std::errc> && !HasText<program::Color>, "other types are left alone");
  EXPECT_EQ(std::format("{}", RetryAdvice{}), "7");
}

TEST(Printing, AnEnumeratorIsFoundByItsName) {
  EXPECT_EQ(enumerator_named<ErrorReason>("none"), ErrorReason::none);
  EXPECT_EQ(enumerator_named<ErrorReason>("session_closed"), ErrorReason::session_closed);
  for (const char* name : {"", "unnamed", "None"}) {
    EXPECT_FALSE(enumerator_named<ErrorReason>(name));
  }
}

}  // namespace
}  // namespace conclave
