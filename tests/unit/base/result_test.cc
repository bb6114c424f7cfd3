#include "conclave/base/result.h"

#include <memory>
#include <sstream>

#include <gtest/gtest.h>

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
  EXPECT_DEATH((void)*half(3), "value of a Result that holds an error");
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

}  // namespace
}  // namespace conclave
