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

#include "conclave/base/bytes.h"
#include "conclave/base/random.h"
#include "conclave/mirror/target.h"

#include "tests/support/fresh_directory.h"

namespace conclave::mirror {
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

class DirectoryTargetTest : public ::testing::Test, public Process {
 public:
  Instant now() override { return {}; }
  bool is_stopped() override { return false; }
  void pause(Duration /*time*/) override {}
  void warn(const std::string& line) override { warned_ += line; }
  void inform(const std::string& /*line*/) override {}

 protected:
  // A new mirror.
  Result<MirrorState> open(const MirrorOrigin& origin = {7, ""}, bool replaces = false) {
    origin_ = origin;
    target_ = make_directory_target(*this, root_, replaces);
    Result<MirrorState> state = target_->open(origin);
    if (state) copy_ = target_->list([](auto, auto) {}).value();
    return state;
  }
  WriteResult try_to_take(const std::map<std::string, std::optional<std::string>>& values) {
    std::vector<Change> changes;
    for (const auto& [name, value] : values) {
      const auto copied = copy_.extract(name);
      if (!copied && !value) continue;
      Change& change = changes.emplace_back(Change{.name = name});
      if (copied) change.expected = copied.mapped();
      if (!value) continue;
      change.value = std::make_shared<const std::string>(*value);
      copy_[name] = {.digest = digest_of(*value)};
    }
    const MirrorState state{
        .origin = origin_, .point = {.revision = ++revision_}, .is_complete = true};
    return target_->write(changes, state).value();
  }
  void take(const std::map<std::string, std::optional<std::string>>& values) {
    ASSERT_EQ(try_to_take(values).outcome, WriteResult::Outcome::done);
  }

  std::string warned_;
  MirrorOrigin origin_;
  CopiedKeys copy_;
  const test::FreshDirectory directory_ = test::FreshDirectory::in_memory();
  const fs::path root_ = fs::path(directory_.path()) / "copy";
  std::unique_ptr<MirrorTarget> target_;
  std::int64_t revision_ = 0;
};

TEST_F(DirectoryTargetTest, KeysAreFilesAndSlashesFolders) {
  EXPECT_EQ(open().value().point.revision, 0);
  take({{"limits", "7"}, {"app/rate", "9"}});
  EXPECT_EQ(contents(root_ / "limits"), "7");
  EXPECT_EQ(contents(root_ / "app" / "rate"), "9");
  take({{"app", "x"}, {"app/rate", "10"}});
  EXPECT_EQ(contents(root_ / "app" / "rate"), "10");
  EXPECT_EQ(contents(root_ / "app" / "%value"), "x");
  take({{"app/rate", std::nullopt}});
  EXPECT_EQ(contents(root_ / "app"), "x");
  const MirrorState state = open().value();
  EXPECT_EQ(state.point.revision, 3);
  EXPECT_EQ(state.origin.cluster_id, 7U);
  EXPECT_EQ(copy_.size(), 2U);
  take({{"app", std::nullopt}});
  EXPECT_FALSE(fs::exists(root_ / "app"));
}

TEST_F(DirectoryTargetTest, FilesOfOthersAreLeftAlone) {
  fs::create_directories(root_);
  std::ofstream(root_ / "mine") << "x";
  const auto refused = open();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::refused);
  EXPECT_EQ(contents(root_ / "mine"), "x");
}

TEST_F(DirectoryTargetTest, FilesThatOthersAddLaterAreLeftAlone) {
  ASSERT_TRUE(open());
  take({{"a", "1"}, {"former", "2"}});
  take({{"former", std::nullopt}});
  fs::create_directories(root_ / ".git" / "refs");
  const std::vector<std::string> names{"tls.key", "former", ".git/HEAD", ".a.swp", "a~"};
  for (const std::string& name : names) std::ofstream(root_ / name) << "x";
  fs::create_symlink(".#a", root_ / ".#a");
  ASSERT_TRUE(open({7, ""}, /*replaces=*/true));
  EXPECT_NE(warned_.find("was not written by a mirror"), std::string::npos);
  EXPECT_EQ(copy_.size(), 1U);
  take({{"a", "2"}});
  EXPECT_TRUE(target_->check(/*counts=*/true));
  EXPECT_EQ(try_to_take({{"former", "3"}}).found.at("former").value().author, Author::unmanaged);
  for (const std::string& name : names) EXPECT_EQ(contents(root_ / name), "x");
  EXPECT_TRUE(fs::exists(root_ / ".git" / "refs"));
}

TEST_F(DirectoryTargetTest, FilesAreRefusedIfTheirListIsGone) {
  ASSERT_TRUE(open());
  take({{"a", "1"}});
  fs::remove(root_ / "%names");
  EXPECT_EQ(open().error().code, Errc::refused);
  EXPECT_EQ(contents(root_ / "a"), "1");
}

TEST_F(DirectoryTargetTest, ACopyOfSomethingElseIsLeftAlone) {
  ASSERT_TRUE(open({7, "a/"}, false));
  take({{"x", "1"}});
  for (const MirrorOrigin& other : {MirrorOrigin{7, "b/"}, MirrorOrigin{8, "a/"}}) {
    const auto refused = open(other, false);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::refused);
    EXPECT_EQ(contents(root_ / "x"), "1");
  }
  EXPECT_EQ(open({7, "a/"}).value().point.revision, 1);
  EXPECT_EQ(open({8, "a/"}, true).value().point.revision, 0) << "it is filled anew";
}

TEST_F(DirectoryTargetTest, NamesThatAreTooLongGetShortOnes) {
  ASSERT_TRUE(open());
  const std::string part(300, 'x');
  std::string deep = "d";
  while (deep.size() < 5000) deep += "/" + std::string(100, 'd');
  take({{"a", "1"}, {part, "2"}, {"b/" + part, "3"}, {deep, "4"}, {"c", "5"}});
  EXPECT_EQ(contents(root_ / "a") + contents(root_ / "c"), "15");
  EXPECT_EQ(contents(root_ / "%long" / hex(digest_of(deep))), "4");
  take({{part, std::nullopt}});
  ASSERT_TRUE(open());
  EXPECT_EQ(copy_.size(), 4U);
}

TEST_F(DirectoryTargetTest, WhatOthersPutInTheWayIsFoundBeforeAnyChange) {
  ASSERT_TRUE(open());
  take({{"edited", "1"}, {"folder/a", "1"}});
  for (const char* name : {"edited", "file", "above", "folder/b"})
    std::ofstream(root_ / name) << "x";
  fs::create_directory_symlink(directory_.path(), root_ / "link");
  const WriteResult written = try_to_take(
      {{"edited", "2"}, {"file", "2"}, {"above/a", "2"}, {"link/a", "2"}, {"free", "2"}});
  EXPECT_EQ(written.outcome, WriteResult::Outcome::unexpected);
  EXPECT_EQ(written.found.size(), 4U);
  EXPECT_FALSE(fs::exists(root_ / "free"));
  take({{"folder/a", std::nullopt}});
  EXPECT_EQ(contents(root_ / "edited") + contents(root_ / "folder" / "b"), "xx");
}

TEST_F(DirectoryTargetTest, AFileKeepsItsMode) {
  ASSERT_TRUE(open());
  take({{"secret", "1"}});
  fs::permissions(root_ / "secret", fs::perms::owner_read);
  take({{"secret", "2"}});
  EXPECT_EQ(contents(root_ / "secret"), "2");
  EXPECT_EQ(fs::status(root_ / "secret").permissions(), fs::perms::owner_read);
}

TEST_F(DirectoryTargetTest, AnInterruptedChangeIsNoticed) {
  ASSERT_TRUE(open());
  take({{"a", "1"}});
  std::ofstream(root_ / "%moved") << "of a";
  fs::remove(root_ / "a");
  ASSERT_TRUE(open());
  EXPECT_TRUE(copy_.empty()) << "so it is copied again";
  EXPECT_FALSE(fs::exists(root_ / "%moved"));
}

TEST_F(DirectoryTargetTest, AnEmptyFolderIsInNobodysWay) {
  ASSERT_TRUE(open());
  take({{"a/b", "1"}});
  fs::create_directories(root_ / "c" / "d");
  ASSERT_TRUE(open());
  take({{"c", "2"}});
  EXPECT_EQ(contents(root_ / "c"), "2");
  EXPECT_EQ(contents(root_ / "a" / "b"), "1");
}

TEST_F(DirectoryTargetTest, HasOneMirrorAtATime) {
  ASSERT_TRUE(open());
  const auto second = make_directory_target(*this, root_, /*replaces=*/false);
  EXPECT_EQ(second->open({}).error().code, Errc::refused);
  target_.reset();
  EXPECT_TRUE(second->open({}));
}

TEST_F(DirectoryTargetTest, AnyKeysInAnyOrder) {
  Random random(3);
  const std::vector<std::string> parts{"a", "b", "", ".", "..", "%value", "%", "\n", "x y"};
  Keys expected;
  ASSERT_TRUE(open());
  take({});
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
    ASSERT_TRUE(open());
    ASSERT_EQ(copy_.size(), expected.size());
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
  for (const auto& [name, value] : expected) none[name] = std::nullopt;
  take(none);
  EXPECT_EQ(std::distance(fs::directory_iterator(root_), fs::directory_iterator()), 1)
      << "nothing but the state is left";
}

}  // namespace
}  // namespace conclave::mirror
