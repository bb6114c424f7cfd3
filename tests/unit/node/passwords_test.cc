#include "conclave/node/passwords.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>

#include <gtest/gtest.h>

#include "conclave/node/identity.h"
#include "conclave/node/password_thread.h"

#include "tests/support/process.h"

namespace conclave::server {
namespace {

using namespace std::string_literals;

TEST(Passwords, AHashFitsItsPasswordOnly) {
  const auto hash = hash_password("secret", 4);
  ASSERT_TRUE(hash);
  EXPECT_EQ(hash->substr(0, 7), "$2b$04$");
  PasswordChecker checker;
  for (int again = 0; again < 2; ++again) {
    EXPECT_TRUE(checker.fits("secret", *hash));
    EXPECT_FALSE(checker.fits("Secret", *hash));
    EXPECT_FALSE(checker.fits("", *hash));
  }
  EXPECT_NE(hash_password("secret", 4), hash) << "the salt differs";
}

// Go's bcrypt writes the other prefix. The hash is one of those that implementations are tested
// with.
TEST(Passwords, HashesOfOthersAreKnown) {
  PasswordChecker checker;
  EXPECT_TRUE(checker.fits("U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"));
  EXPECT_FALSE(checker.fits("U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.VGOzA784oUp/Z0DY336zx7pLYAy0lwK"));
  EXPECT_FALSE(checker.fits("x", "no hash"));
  EXPECT_FALSE(checker.fits("", ""));
}

// bcrypt would ignore what comes after them.
TEST(Passwords, WhatBcryptDoesNotTakeIntoAccountIsRefused) {
  EXPECT_TRUE(hash_password(std::string(72, 'x'), 4));
  EXPECT_FALSE(hash_password(std::string(73, 'x'), 4));
  EXPECT_FALSE(hash_password("a\0b"s, 4));
  PasswordChecker checker;
  EXPECT_FALSE(checker.fits("a\0b"s, *hash_password("a", 4)));
}

TEST(Passwords, TokensAreLettersThatDiffer) {
  const std::string token = draw_token();
  EXPECT_EQ(token.size(), 16U);
  EXPECT_EQ(token.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"),
            std::string::npos);
  EXPECT_NE(draw_token(), token);
}

class PasswordThreadTest : public ::testing::Test {
 protected:
  void check(std::uint64_t number, const std::string& user, const std::string& hash) {
    threads_->run_soon({number, "secret", hash, {user, 1}, Instant::max()});
  }
  static std::string hash_of_cost(int cost) {
    return "$2b$" + std::to_string(cost) + "$" + std::string(53, 'a');
  }
  // How many jobs have ended when this one has.
  std::size_t ended_with(std::uint64_t number) {
    std::size_t count = 0;
    EXPECT_TRUE(test::wait_until([&] {
      const std::lock_guard guard(mutex_);
      count = fitted_.size();
      return fitted_.contains(number);
    }));
    return count;
  }

  std::mutex mutex_;
  std::map<std::uint64_t, bool> fitted_;
  std::unique_ptr<PasswordThread> threads_ = std::make_unique<PasswordThread>(
      PasswordThread::Options{.bcrypt_cost = 4},
      [this](std::uint64_t number, const std::optional<std::string>& token) {
        const std::lock_guard guard(mutex_);
        fitted_[number] = token.has_value();
      });
};

TEST_F(PasswordThreadTest, ACostlyHashDelaysNeitherOtherLoginsNorTheEnd) {
  check(1, "slow", hash_of_cost(PasswordThread::kCostMax));
  check(2, "endless", hash_of_cost(31));
  check(3, "ann", hash_password("secret", 4).value_or(""));
  ended_with(2);
  ended_with(3);
  const auto begin = std::chrono::steady_clock::now();
  threads_.reset();
  EXPECT_LT(std::chrono::steady_clock::now() - begin, std::chrono::seconds(20));
  EXPECT_EQ(fitted_, (std::map<std::uint64_t, bool>{{2, false}, {3, true}}));
}

TEST_F(PasswordThreadTest, UsersTakeTurns) {
  const std::string hash = hash_password("secret", 10).value_or("");
  for (std::uint64_t number = 1; number <= 1000; ++number) check(number, "ann", hash_of_cost(10));
  check(0, "bob", hash);
  EXPECT_LT(ended_with(0), 500U);
}

TEST(MemberTexts, WhatNoMemberCouldReadIsRefused) {
  NodeOptions options;
  options.name = "caf\xc3\xa9";
  EXPECT_TRUE(check_member_texts(options));
  options.initial_cluster = {{"caf\xe9", {}}};
  const Result<void> refused = check_member_texts(options);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().message, "a member's name or URL is not UTF-8: \"caf\xef\xbf\xbd\"");
}

}  // namespace
}  // namespace conclave::server
