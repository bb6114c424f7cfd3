#include "conclave/cli/args/secrets.h"

#include <gtest/gtest.h>

#include "conclave/cli/args/password_copy.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {
namespace {

// The command line as others see it.
std::string seen(std::vector<std::string> words) {
  const auto nothing = [](const std::string&) { return std::optional<std::string>(); };
  const Arguments arguments = parse_arguments(words, all_verbs(), nothing).value();
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  hide_passwords(arguments, pointers);
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : " ") + word;
  return text;
}

TEST(Secrets, NoPasswordIsSeen) {
  EXPECT_EQ(seen({"--user", "ann:secret", "get", "a:b"}), "--user ann:****** get a:b");
  EXPECT_EQ(seen({"--user=ann:secret", "get", "a"}), "--user=ann:****** get a");
  EXPECT_EQ(seen({"--user=ann", "--password", "secret", "get", "a"}),
            "--user=ann --password ****** get a");
  EXPECT_EQ(seen({"--password=secret", "get", "a"}), "--password=****** get a");
  EXPECT_EQ(seen({"user", "add", "ann:secret"}), "user add ann:******");
  EXPECT_EQ(seen({"user", "add", "ann:secret\r"}), "user add ann:*******");
  EXPECT_EQ(seen({"mirror", "a", "--dest-user", "bo:secret"}), "mirror a --dest-user bo:******");
  EXPECT_EQ(seen({"user", "add", "ann", "--new-user-password", "-x"}),
            "user add ann --new-user-password **");
  EXPECT_EQ(seen({"--hex", "--password", "secret", "get", "--prefix", "--user", "ann:secret", "a"}),
            "--hex --password ****** get --prefix --user ann:****** a");
}

TEST(Secrets, ACommandIsLeftAsItIs) {
  EXPECT_EQ(seen({"lock", "a", "--", "x", "--password=secret"}), "lock a -- x --password=secret");
}

TEST(Secrets, TheCopyOfAPasswordNeedsItsKeyAndItsPath) {
  const std::string password("se\0cret\r", 8);
  const std::string key = share_password_copy("/proc/1/fd/3", password);
  EXPECT_EQ(read_password_copy(key, "/proc/1/fd/3"), password);
  EXPECT_EQ(read_password_copy(key, "/etc/password"), std::nullopt);
  const std::string other = share_password_copy("/proc/1/fd/3", password);
  const std::string mixed = key.substr(0, key.find(':')) + other.substr(other.find(':'));
  for (const std::string& wrong :
       {mixed, key.substr(0, key.size() - 4), std::string("x:"), std::string()}) {
    EXPECT_EQ(read_password_copy(wrong, "/proc/1/fd/3"), std::nullopt) << wrong;
  }
}

}  // namespace
}  // namespace conclave::cli
