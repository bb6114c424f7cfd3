#include "conclave/mirror/directory_target.h"

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/random.h"

#include "tests/support/fresh_directory.h"

namespace conclave::cli {
namespace {

namespace fs = std::filesystem;
using Keys = std::map<std::string, std::string>;

std::string contents(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

// Where people look for a key whose name is nothing special.
std::string value_of(const fs::path& root, const std::string& name) {
  const fs::path path = root / name;
  return contents(fs::is_directory(path) ? path / "%value" : path);
}

class DirectoryTargetTest : public ::testing::Test {
 protected:
  std::optional<MirrorPoint> begin() {
    target_ = std::make_unique<DirectoryTarget>(root_);
    const auto point = target_->begin({});
    EXPECT_TRUE(point) << point.error().message;
    return *point;
  }
  void take(std::map<std::string, std::optional<std::string>> changes, bool is_whole = false) {
    const auto taken = target_->take({7, ++revision_, is_whole, std::move(changes)}, {});
    ASSERT_TRUE(taken) << taken.error().message;
  }

  const test::FreshDirectory directory_ = test::FreshDirectory::in_memory();
  const fs::path root_ = fs::path(directory_.path()) / "copy";
  std::unique_ptr<DirectoryTarget> target_;
  std::int64_t revision_ = 0;
};

TEST_F(DirectoryTargetTest, KeysAreFilesAndSlashesFolders) {
  EXPECT_EQ(begin(), std::nullopt);
  take({{"limits", "7"}, {"app/rate", "9"}}, true);
  EXPECT_EQ(contents(root_ / "limits"), "7");
  EXPECT_EQ(contents(root_ / "app" / "rate"), "9");
  take({{"app", "x"}, {"app/rate", "10"}});
  EXPECT_EQ(contents(root_ / "app" / "rate"), "10");
  EXPECT_EQ(contents(root_ / "app" / "%value"), "x");
  take({{"app/rate", std::nullopt}});
  EXPECT_EQ(contents(root_ / "app"), "x");
  const auto point = begin();
  ASSERT_TRUE(point);
  EXPECT_EQ(point->revision, 3);
  EXPECT_EQ(point->cluster_id, 7U);
  EXPECT_EQ(point->keys, 2);
  take({{"new", "1"}}, true);
  EXPECT_FALSE(fs::exists(root_ / "app"));
}

TEST_F(DirectoryTargetTest, FilesOfOthersAreLeftAlone) {
  fs::create_directories(root_);
  std::ofstream(root_ / "mine") << "x";
  DirectoryTarget target(root_);
  const auto refused = target.begin({});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::refused);
  EXPECT_EQ(contents(root_ / "mine"), "x");
}

TEST_F(DirectoryTargetTest, FilesThatOthersAddLaterAreLeftAlone) {
  begin();
  take({{"a", "1"}, {"former", "2"}}, true);
  take({{"former", std::nullopt}});
  for (const char* name : {"tls.key", "former", ".git/HEAD"}) {
    fs::create_directories((root_ / name).parent_path());
    std::ofstream(root_ / name) << "x";
    target_ = std::make_unique<DirectoryTarget>(root_);
    const auto refused = target_->begin({});
    ASSERT_FALSE(refused) << name;
    EXPECT_NE(refused.error().message.find(name), std::string::npos);
    EXPECT_TRUE(fs::remove(root_ / name));
  }
  EXPECT_TRUE(begin());
}

TEST_F(DirectoryTargetTest, ACopyOfSomethingElseIsLeftAlone) {
  const auto begin_with = [&](MirrorOrigin origin, bool replaces) {
    target_ = std::make_unique<DirectoryTarget>(root_, std::move(origin), replaces);
    return target_->begin({});
  };
  ASSERT_TRUE(begin_with({7, "a/"}, false));
  take({{"x", "1"}}, true);
  for (const MirrorOrigin& other : {MirrorOrigin{7, "b/"}, MirrorOrigin{8, "a/"}}) {
    const auto refused = begin_with(other, false);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::refused);
    EXPECT_EQ(contents(root_ / "x"), "1");
  }
  EXPECT_TRUE(begin_with({7, "a/"}, false).value());
  EXPECT_EQ(begin_with({8, "a/"}, true).value(), std::nullopt) << "it is filled anew";
}

TEST_F(DirectoryTargetTest, NamesThatAreTooLongAreLeftOut) {
  begin();
  const std::string part(300, 'x');
  std::string deep = "d";
  while (deep.size() < 5000) deep += "/" + std::string(100, 'd');
  take({{"a", "1"}, {part, "2"}, {"b/" + part, "3"}, {deep, "4"}, {"c", "5"}}, true);
  EXPECT_EQ(target_->left_out(), (std::set<std::string>{part, "b/" + part, deep}));
  EXPECT_EQ(contents(root_ / "a") + contents(root_ / "c"), "15");
  take({{part, std::nullopt}});
  EXPECT_EQ(target_->left_out().size(), 2U);
  const auto point = begin();
  ASSERT_TRUE(point);
  EXPECT_EQ(point->keys, 2) << "fewer than the store has, so all are read again";
}

TEST_F(DirectoryTargetTest, AFileKeepsItsMode) {
  begin();
  take({{"secret", "1"}}, true);
  fs::permissions(root_ / "secret", fs::perms::owner_read);
  take({{"secret", "2"}});
  EXPECT_EQ(contents(root_ / "secret"), "2");
  EXPECT_EQ(fs::status(root_ / "secret").permissions(), fs::perms::owner_read);
}

TEST_F(DirectoryTargetTest, AnInterruptedChangeIsNoticed) {
  begin();
  take({{"a", "1"}}, true);
  std::ofstream(root_ / "%moved") << "of a";
  EXPECT_EQ(begin(), std::nullopt);
  EXPECT_FALSE(fs::exists(root_ / "%moved"));
}

TEST_F(DirectoryTargetTest, AnEmptyFolderIsInNobodysWay) {
  begin();
  take({{"a/b", "1"}}, true);
  fs::create_directories(root_ / "c" / "d");
  begin();
  take({{"c", "2"}});
  EXPECT_EQ(contents(root_ / "c"), "2");
  EXPECT_EQ(contents(root_ / "a" / "b"), "1");
}

TEST_F(DirectoryTargetTest, HasOneMirrorAtATime) {
  begin();
  DirectoryTarget second(root_);
  EXPECT_EQ(second.begin({}).error().code, Errc::refused);
  target_.reset();
  EXPECT_TRUE(second.begin({}));
}

TEST_F(DirectoryTargetTest, AnyKeysInAnyOrder) {
  Random random(3);
  const std::vector<std::string> parts{"a", "b", "", ".", "..", "%value", "%", "\n", "x y"};
  Keys expected;
  begin();
  take({}, true);
  for (int i = 0; i < 1500; ++i) {
    std::string name = parts[random.below(parts.size())];
    for (std::uint64_t more = random.below(3); more > 0; --more) {
      name += "/" + parts[random.below(parts.size())];
    }
    if (random.below(2) == 0) {
      expected[name] = std::to_string(i);
      take({{name, expected[name]}});
    } else {
      expected.erase(name);
      take({{name, std::nullopt}});
    }
    if (i % 100 != 99) continue;
    const auto point = begin();
    ASSERT_TRUE(point);
    ASSERT_EQ(point->keys, std::ssize(expected));
    for (const auto& [key, value] : expected) {
      const bool plain = key.find_first_of("%.\n") == std::string::npos && !key.empty() &&
                         key.find("//") == std::string::npos && key.front() != '/' &&
                         key.back() != '/';
      if (plain) {
        ASSERT_EQ(value_of(root_, key), value) << key;
      }
    }
  }
  std::map<std::string, std::optional<std::string>> none;
  take(none, true);
  EXPECT_EQ(std::distance(fs::directory_iterator(root_), fs::directory_iterator()), 1)
      << "nothing but the state is left";
}

}  // namespace
}  // namespace conclave::cli
