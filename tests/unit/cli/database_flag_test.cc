#include "conclave/cli/args/database_flag.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {
namespace {

class DatabaseFlagTest : public testing::Test {
 protected:
  void SetUp() override {
    std::string name = testing::TempDir() + "database_flag_XXXXXX";
    ASSERT_NE(::mkdtemp(name.data()), nullptr);
    folder_ = name;
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  static Result<Arguments> parse(const std::string& line) {
    std::vector<std::string> words{"elect"};
    std::istringstream in(line);
    for (std::string word; in >> word;) words.push_back(word);
    return parse_arguments(words, all_verbs(), [](const std::string&) { return std::nullopt; });
  }
  // All that the verb sees of a line, except for --database.
  static std::map<std::string, std::string> seen(const std::string& line) {
    const Arguments arguments = parse(line).value();
    EXPECT_THAT(arguments.warnings, testing::IsEmpty()) << line;
    std::map<std::string, std::string> values;
    for (const Flag& flag : arguments.verb->flags) {
      if (flag != kDatabaseFlag && arguments.has(flag)) {
        values[dashed(flag)] = arguments.raw_text(flag);
      }
    }
    return values;
  }
  static std::string hooks_flag(const std::string& database) {
    return " --hooks " +
           shipped_hooks(std::filesystem::read_symlink("/proc/self/exe"), database).string();
  }
  std::filesystem::path make_file(const std::string& path) const {
    std::filesystem::create_directories((folder_ / path).parent_path());
    std::ofstream(folder_ / path).put('\n');
    return folder_ / path;
  }

  std::filesystem::path folder_;
};

TEST_F(DatabaseFlagTest, StandsForTheRecommendedFlagsAndNothingElse) {
  EXPECT_EQ(seen("db 10.0.0.7:5432 --database postgresql"),
            seen("db 10.0.0.7:5432 --stay --ttl 10 --copies 2 --failsafe 10.0.0.7:7400 "
                 "--register db" +
                 hooks_flag("postgresql")));
  EXPECT_EQ(seen("cache [fd00::7]:6379 --database=redis"),
            seen("cache [fd00::7]:6379 --stay --ttl 10 --copies 2 --failsafe [fd00::7]:7401 "
                 "--register cache" +
                 hooks_flag("redis")));
  EXPECT_EQ(seen("db db-1:5433 --database postgresql").at("--failsafe"), "db-1:5433");
}

TEST_F(DatabaseFlagTest, AFlagOfTheUserWinsWhereverItStands) {
  const std::string own = " --stay=false --ttl 30 --copies 3 --failsafe a:1 --register other ";
  const auto expected = seen("db a:5432" + own + hooks_flag("postgresql"));
  EXPECT_EQ(seen("db a:5432 --database postgresql" + own), expected);
  EXPECT_EQ(seen("db a:5432" + own + "--database postgresql"), expected);
  EXPECT_EQ(seen("db a:5432 --database postgresql --copies 1").at("--copies"), "1");
}

TEST_F(DatabaseFlagTest, AFolderIsAddedUnlessItIsAWholeVersionOfTheHooks) {
  const std::string address = " --hooks " + make_file("address/on-leader").parent_path().string();
  const std::string own = " --hooks " + make_file("own/priority-from").parent_path().string();
  EXPECT_EQ(seen("db a:1" + address + " --database redis").at("--hooks"),
            seen("db a:1" + hooks_flag("redis") + address).at("--hooks"));
  EXPECT_EQ(seen("db a:1 --database redis" + own).at("--hooks"),
            seen("db a:1" + hooks_flag("redis") + own).at("--hooks"));
  make_file("own/on-leader");
  make_file("own/on-demote");
  EXPECT_EQ(seen("db a:1 --database redis" + own + address).at("--hooks"),
            seen("db a:1" + own + address).at("--hooks"));
}

TEST_F(DatabaseFlagTest, ChangesNoAction) {
  const Verb& elect = *parse("db").value().verb;
  for (const Flag& flag : elect.flags) {
    if (!flag.acts_on_existing) continue;
    const std::string line = "db " + dashed(flag) + (flag.kind == ValueKind::boolean ? "" : " 1");
    EXPECT_EQ(seen(line + " --database redis"), seen(line));
  }
}

TEST_F(DatabaseFlagTest, AWrongWordIsNamed) {
  EXPECT_THAT(parse("db a:1 --database mysql").error().message,
              testing::StartsWith("--database takes postgresql or redis, not \"mysql\""));
  EXPECT_THAT(parse("db 10.0.0.7 --database redis").error().message,
              testing::HasSubstr("HOST:PORT as VALUE, not \"10.0.0.7\""));
}

TEST_F(DatabaseFlagTest, TheHooksAreThoseThatCameWithTheProgram) {
  const std::filesystem::path program = make_file("bin/conclave");
  EXPECT_EQ(shipped_hooks(program, "redis"), "/usr/share/conclave/hooks/redis");
  const std::filesystem::path beside = make_file("bin/hooks/redis/check").parent_path();
  EXPECT_EQ(shipped_hooks(program, "redis"), beside);
  // Only root can give the folder to a stranger.
  if (::geteuid() == 0 && ::chown(beside.parent_path().c_str(), 1, 1) == 0) {
    EXPECT_EQ(shipped_hooks(program, "redis"), "/usr/share/conclave/hooks/redis");
  }
}

}  // namespace
}  // namespace conclave::cli
