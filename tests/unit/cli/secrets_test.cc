#include "conclave/cli/args/secrets.h"

#include <gtest/gtest.h>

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

}  // namespace
}  // namespace conclave::cli
