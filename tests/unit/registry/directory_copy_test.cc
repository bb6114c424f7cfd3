#include "conclave/registry/following/directory_copy.h"

#include <chrono>
#include <fstream>
#include <string>

#include <gtest/gtest.h>

#include "tests/support/fresh_directory.h"

namespace conclave::registry {
namespace {

DirectoryCopy sample() {
  return {.prefix = "+svc/web/",
          .cluster_id = 0xabcdef0123456789,
          .revision = 42,
          .written_ms = 1'760'000'000'000,
          .kvs = {{.key = "+svc/web/a/instance",
                   .value = std::string("address=h:1\0", 12),
                   .create_revision = 7,
                   .mod_revision = 9,
                   .version = 2,
                   .lease = -1},
                  {.key = "+svc/web/b/instance"}}};
}

TEST(DirectoryCopyTest, ComesBackAsItWas) {
  const DirectoryCopy copy = sample();
  const auto read = decode_copy(encode(copy));
  ASSERT_TRUE(read);
  EXPECT_EQ(read->prefix, copy.prefix);
  EXPECT_EQ(read->cluster_id, copy.cluster_id);
  EXPECT_EQ(read->revision, copy.revision);
  EXPECT_EQ(read->written_ms, copy.written_ms);
  EXPECT_EQ(read->kvs, copy.kvs);
}

TEST(DirectoryCopyTest, NoDamageGoesUnnoticed) {
  const std::string text = encode(sample());
  for (std::size_t i = 0; i < text.size(); ++i) {
    std::string damaged = text;
    damaged[i] = static_cast<char>(damaged[i] ^ 0x10);
    EXPECT_FALSE(decode_copy(damaged)) << i;
    EXPECT_FALSE(decode_copy(text.substr(0, i))) << i;
  }
}

TEST(DirectoryCopyTest, AFileIsReplacedAsAWhole) {
  const test::FreshDirectory folder;
  const std::filesystem::path path = folder.path() + "/copy";
  EXPECT_EQ(read_copy(path).error().code, Errc::not_found);
  ASSERT_TRUE(write_copy(path, sample()));
  DirectoryCopy later = sample();
  later.revision = 43;
  ASSERT_TRUE(write_copy(path, later));
  EXPECT_EQ(read_copy(path).value().revision, 43);
  std::ofstream(path, std::ios::app) << "x";
  EXPECT_EQ(read_copy(path).error().code, Errc::corrupt);
  std::ofstream(path) << "conclave dir";
  EXPECT_EQ(read_copy(path).error().code, Errc::corrupt) << "cut off";
  std::ofstream(path) << "something else";
  EXPECT_EQ(read_copy(path).error().code, Errc::refused);
  EXPECT_EQ(write_copy(folder.path() + "/no/copy", later).error().code, Errc::io);
}

TEST(DirectoryCopyTest, ALargeOneIsWrittenAsItsChanges) {
  const test::FreshDirectory folder;
  const std::filesystem::path path = folder.path() + "/copy";
  const std::filesystem::path journal = folder.path() + "/.copy.changes";
  DirectoryCopy copy;
  for (int i = 1000; i < 2000; ++i) copy.kvs.push_back({.key = std::to_string(i)});
  CopyWriter writer(path);
  const auto change = [&] {
    copy.kvs.erase(copy.kvs.begin());
    copy.kvs.at(7).value = "changed";
    copy.kvs.push_back({.key = std::to_string(2000 + ++copy.revision)});
    ASSERT_TRUE(writer.write(copy));
    EXPECT_EQ(read_copy(path).value().kvs, copy.kvs);
  };
  for (int i = 0; i < 5; ++i) change();
  EXPECT_LT(std::filesystem::file_size(journal), 1000U);
  std::filesystem::resize_file(journal, std::filesystem::file_size(journal) - 1);
  EXPECT_EQ(read_copy(path).value().revision, 4) << "the last whole record";
  for (int i = 0; i < 300; ++i) change();
  EXPECT_LT(std::filesystem::file_size(journal), std::filesystem::file_size(path));
  std::ofstream(path) << encode(sample());
  EXPECT_EQ(read_copy(path).value().kvs, sample().kvs)
      << "an earlier release has replaced the file";
}

TEST(DirectoryCopyTest, AFewChangesAreWrittenPromptlyAndEndlessOnesSteadily) {
  CopyPace pace;
  Instant now{std::chrono::hours(1)};
  for (int round = 0; round < 2; ++round) {
    for (int write = 0; write < 20; ++write) {
      const Duration pause = pace.pause_after_write(now);
      if (write == CopyPace::kBurst) {
        EXPECT_LE(pause, CopyPace::kSteady);
      } else {
        EXPECT_EQ(pause, write < CopyPace::kBurst ? CopyPace::kPrompt : CopyPace::kSteady);
      }
      now += pause;
    }
    now += std::chrono::minutes(1);
  }
}

}  // namespace
}  // namespace conclave::registry
