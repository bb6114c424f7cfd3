#include "conclave/base/os/file.h"

#include <filesystem>
#include <fstream>
#include <string>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/support/fresh_directory.h"

namespace conclave {
namespace {

namespace fs = std::filesystem;

class FileTest : public ::testing::Test {
 protected:
  fs::path file(const std::string& name) const { return fs::path(directory_.path()) / name; }
  static struct stat stat_of(const fs::path& path) {
    struct stat found {};
    EXPECT_EQ(::stat(path.c_str(), &found), 0) << path;
    return found;
  }

  const test::FreshDirectory directory_;
};

TEST_F(FileTest, AreReadAsAWhole) {
  const std::string text(100'000, 'x');
  ASSERT_TRUE(write_synced(file("a"), text));
  EXPECT_EQ(read_file(file("a")).value(), text);
  EXPECT_EQ(read_file(file("b")).error().code, Errc::not_found);
  EXPECT_EQ(read_file(directory_.path()).error().code, Errc::io);
}

TEST_F(FileTest, LinksLeadToTheirEnd) {
  EXPECT_EQ(find_place(file("new"))->path, file("new"));
  fs::create_symlink("b", file("a"));
  fs::create_symlink(file("c"), file("b"));
  EXPECT_EQ(find_place(file("a"))->path, file("c")) << "where no file is yet";
  std::ofstream(file("c")) << "x";
  EXPECT_EQ(find_place(file("a"))->path, file("c"));
  EXPECT_FALSE(find_place(file("a"))->in_place);
  fs::create_symlink("round", file("round"));
  EXPECT_EQ(find_place(file("round")).error().code, Errc::io);
  EXPECT_EQ(find_place(directory_.path()).error().code, Errc::io);
}

TEST_F(FileTest, WhatCannotBeReplacedIsWrittenTo) {
  ASSERT_EQ(::mkfifo(file("fifo").c_str(), 0600), 0);
  fs::create_symlink("fifo", file("link"));
  for (const fs::path& path : {file("fifo"), file("link"), fs::path("/dev/null")}) {
    EXPECT_TRUE(find_place(path)->in_place) << path;
  }
  // What a process has open may be a file that others append to.
  const int fd = ::open(file("open").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  EXPECT_TRUE(find_place("/dev/fd/" + std::to_string(fd))->in_place);
  ::close(fd);
}

TEST_F(FileTest, ASuccessorHasTheRightsOfTheOldOne) {
  std::ofstream(file("old")) << "secret";
  ASSERT_EQ(::chmod(file("old").c_str(), 0440), 0);
  const bool is_root = ::geteuid() == 0;
  if (is_root) {
    ASSERT_EQ(::chown(file("old").c_str(), 65'534, 65'533), 0);
  }
  std::ofstream(file("new")) << "left behind by one that was killed";
  ASSERT_TRUE(write_successor(file("new"), file("old"), "next"));
  EXPECT_EQ(read_file(file("new")).value(), "next");
  const struct stat made = stat_of(file("new"));
  EXPECT_EQ(made.st_mode & 07777, 0440U);
  EXPECT_EQ(made.st_uid, stat_of(file("old")).st_uid);
  EXPECT_EQ(made.st_gid, stat_of(file("old")).st_gid);
}

TEST_F(FileTest, ASuccessorsErrorIsTheSameEachTime) {
  const std::filesystem::path old = file("absent/old");
  const Result<void> written = write_successor(successor_path(old), old, "x");
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().message,
            "cannot write " + old.string() + ": No such file or directory");
}

TEST_F(FileTest, ADurableReplacementHasItsModeAndFollowsNoLeftoverLink) {
  std::ofstream(file("other")) << "kept";
  fs::create_symlink(file("other"), file("old.new"));
  const mode_t before = ::umask(077);
  EXPECT_TRUE(replace_durably(file("old"), "x", 0644));
  ::umask(before);
  EXPECT_EQ(read_file(file("old")).value(), "x");
  EXPECT_EQ(stat_of(file("old")).st_mode & 07777, 0644U);
  EXPECT_EQ(read_file(file("other")).value(), "kept");
}

TEST_F(FileTest, AFailedReplacementLeavesNoFile) {
  fs::create_directories(file("old/inner"));
  EXPECT_FALSE(replace_durably(file("old"), "x", 0600));
  EXPECT_FALSE(fs::exists(file("old.new")));
}

TEST_F(FileTest, TheUmaskDecidesAboutTheFirstOne) {
  const mode_t before = ::umask(027);
  EXPECT_TRUE(write_successor(file("new"), file("old"), "x"));
  ::umask(before);
  EXPECT_EQ(stat_of(file("new")).st_mode & 07777, 0640U);
}

}  // namespace
}  // namespace conclave
