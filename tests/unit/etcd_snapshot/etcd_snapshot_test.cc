// The samples are snapshots that etcd 3.4 and 3.7 have saved. tests/system/cli/moving_test.py has
// etcd itself judge what is written here.
#include "tests/unit/fuzz/etcd_snapshot.h"

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/auth/record.pb.h"
#include "conclave/base/bytes.h"
#include "conclave/base/os/file.h"
#include "conclave/etcd_snapshot/bolt_reader.h"
#include "conclave/etcd_snapshot/bolt_writer.h"
#include "conclave/etcd_snapshot/import.h"
#include "conclave/etcd_snapshot/records.h"
#include "conclave/etcd_snapshot/stored.pb.h"

#include "tests/support/message_text.h"
#include "tests/unit/fuzz/parsers.h"

namespace conclave::etcd_snapshot {
namespace {

using fuzz::BytesInMemory;
using testing::HasSubstr;
using Buckets = std::map<std::string, std::map<std::string, std::string>>;

constexpr std::size_t kPage = 4096;

std::string file_of(const Buckets& buckets) {
  std::string file;
  bolt::Layout layout;
  for (int pass = 0; pass < 2; ++pass) {
    file.clear();
    bolt::Writer writer(layout, [&](std::string_view bytes) {
      file += bytes;
      return Result<void>();
    });
    for (const auto& [name, items] : buckets) {
      for (const auto& [key, value] : items) EXPECT_TRUE(writer.add(key, value));
      writer.end_bucket(name);
    }
    layout = writer.finish().value();
  }
  return file;
}

Buckets buckets_in(const std::string& file) {
  BytesInMemory source(file);
  bolt::Reader reader = bolt::Reader::open(source).value();
  Buckets buckets;
  for (bolt::Cursor names(reader); names.next().value();) {
    auto& items = buckets[std::string(names.item().key)];
    for (bolt::Cursor cursor(reader, names.item()); cursor.next().value();) {
      items.emplace(cursor.item().key, cursor.item().value);
    }
  }
  return buckets;
}

std::string revision_key(std::int64_t revision) {
  return mvcc::record_key({revision, 0}, false);
}

// A key for each revision from 2 on.
Buckets history_of(int count, std::size_t value_bytes) {
  Buckets buckets{{"key", {}}, {"meta", {}}};
  for (std::int64_t revision = 2; revision < count + 2; ++revision) {
    mvccpb::KeyValue record;
    record.set_key("k" + std::to_string(revision));
    record.set_create_revision(revision);
    record.set_mod_revision(revision);
    record.set_version(1);
    record.set_value(std::string(value_bytes, 'v'));
    buckets["key"][revision_key(revision)] = record.SerializeAsString();
  }
  return buckets;
}

Result<Contents> contents_of(const std::string& file) {
  BytesInMemory source(file);
  return inspect(source, true);
}

std::string refusal_of(const std::string& file) {
  const Result<Contents> contents = contents_of(file);
  return contents ? "accepted" : contents.error().message;
}

std::string sample(const std::string& name) {
  return read_file(CONCLAVE_SAMPLES_DIR "/" + name).value();
}

template <class T>
std::string with_field(std::string file, std::size_t at, T value) {
  std::string bytes;
  append_le(bytes, value);
  return file.replace(at, bytes.size(), bytes);
}

// For files without overflow pages.
std::vector<std::size_t> branches_in(const std::string& file) {
  std::vector<std::size_t> offsets;
  for (std::size_t at = 0; at < file.size(); at += kPage) {
    if (file[at + 8] == bolt::kBranch) offsets.push_back(at);
  }
  return offsets;
}

TEST(EtcdSnapshot, SamplesHaveWhatEtcdutlShows) {
  const Contents older = contents_of(sample("etcd-3.4.db")).value();
  const Contents newer = contents_of(sample("etcd-3.7.db")).value();
  EXPECT_EQ(older.hash, 1730636670U);
  EXPECT_EQ(newer.hash, 1819379971U);
  EXPECT_EQ(older.version, "");
  EXPECT_EQ(newer.version, "3.7.0");
  for (const Contents* contents : {&older, &newer}) {
    EXPECT_EQ(contents->state.head.revision(), 9);
    EXPECT_EQ(contents->state.head.compact_revision(), 3);
    EXPECT_EQ(contents->key_count, 4U);
    EXPECT_EQ(contents->state.leases.size(), 1U);
  }
}

TEST(EtcdSnapshot, RecordsLeasesAndRolesComeBackWithEtcdsBytes) {
  for (const char* name : {"etcd-3.4.db", "etcd-3.7.db"}) {
    const Buckets before = buckets_in(sample(name));
    const Buckets after = buckets_in(fuzz::there_and_back(sample(name)).value());
    for (const char* bucket : {"key", "lease", "auth", "authUsers", "authRoles"}) {
      EXPECT_EQ(after.at(bucket), before.at(bucket)) << name << " " << bucket;
    }
  }
}

TEST(EtcdSnapshot, TreesOfEveryShapeComeBack) {
  for (const auto& [count, value_bytes] :
       {std::pair(0, 0), {1, 0}, {3, 1'500'000}, {700, 2100}, {20'000, 3}}) {
    const Buckets buckets = history_of(count, static_cast<std::size_t>(value_bytes));
    const std::string file = file_of(buckets);
    EXPECT_TRUE(buckets_in(fuzz::there_and_back(file).value()).at("key") == buckets.at("key"));
    EXPECT_LE(file.size(),
              6 * kPage + static_cast<std::size_t>(count * (value_bytes + 60) * 8 / 7));
  }
}

TEST(EtcdSnapshot, NoBranchHasASingleChild) {
  Buckets buckets;
  for (int count = 1; count < 80; ++count) {
    buckets["b"][std::string(900, 'k') + std::to_string(count)] = std::string(2900, 'v');
    const std::string file = file_of(buckets);
    ASSERT_TRUE(buckets_in(file) == buckets) << count;
    for (const std::size_t branch : branches_in(file)) ASSERT_GE(file[branch + 10], 2) << count;
  }
}

TEST(EtcdSnapshot, TheRevisionIsTheHighestOfRecordsAndMarks) {
  Buckets buckets = history_of(3, 1);
  buckets["meta"] = {{"finishedCompactRev", revision_key(3)},
                     {"scheduledCompactRev", revision_key(7)}};
  const Contents unfinished = contents_of(file_of(buckets)).value();
  EXPECT_EQ(unfinished.state.head.revision(), 7);
  EXPECT_EQ(unfinished.state.head.compact_revision(), 7);

  buckets["key"][revision_key(1000)] = "";
  const Contents bumped = contents_of(fuzz::there_and_back(file_of(buckets)).value()).value();
  EXPECT_EQ(bumped.state.head.revision(), 1000);
  EXPECT_EQ(bumped.key_count, 3U);
  EXPECT_EQ(bumped.record_count, 3U);
}

TEST(EtcdSnapshot, ALeaseKeepsItsCheckpointOnlyOnTheWayIn) {
  StoredLease stored;
  stored.set_id(-5);
  stored.set_ttl_s(600);
  const std::string without_checkpoint = stored.SerializeAsString();
  stored.set_remaining_s(20);
  std::string key;
  append_be(key, stored.id());
  Buckets buckets = history_of(0, 0);
  buckets["lease"][key] = stored.SerializeAsString();
  const lease::Record record = contents_of(file_of(buckets)).value().state.leases.at(0);
  EXPECT_EQ(record, (lease::Record{.id = -5, .granted_ttl_s = 600, .expiry_ms = 20'000}));
  EXPECT_EQ(buckets_in(fuzz::there_and_back(file_of(buckets)).value())["lease"][key],
            without_checkpoint);
}

TEST(EtcdSnapshot, DamagedPagesAreNamed) {
  const std::string file = file_of(history_of(20, 900));
  const std::size_t branch = branches_in(file).at(0);
  const std::size_t child = branch + 24;
  const std::size_t leaf = 2 * kPage;
  const auto expect = [](const std::string& damaged, std::size_t at, const char* what) {
    EXPECT_THAT(refusal_of(damaged), HasSubstr("at byte " + std::to_string(at))) << what;
    EXPECT_THAT(refusal_of(damaged), HasSubstr(what));
  };
  expect(with_field<std::uint64_t>(file, child, branch / kPage), branch + 16, "reached twice");
  expect(with_field<std::uint64_t>(file, child + 16, 2), branch + 32, "reached twice");
  expect(with_field<std::uint64_t>(file, child, 1ULL << 52), branch + 16, "outside");
  expect(with_field<std::uint32_t>(file, leaf + 12, ~0U), leaf, "beyond the last page");
  expect(with_field<std::uint16_t>(file, leaf + 10, 0xffff), leaf, "cannot have 65535");
  expect(with_field<std::uint16_t>(file, leaf + 10, 0), leaf, "cannot have 0");
  expect(with_field<std::uint16_t>(file, leaf + 10, 3), leaf + 16, "out of its place");
  expect(with_field<std::uint32_t>(file, leaf + 28, ~0U), leaf + 16, "out of its place");
  expect(with_field<std::uint64_t>(file, leaf, 9), leaf, "another number");
  expect(with_field<std::uint64_t>(file, kPage + 64, 9), kPage, "meta page");
  expect(file + "tail", file.size(), "behind its end");
  for (std::size_t size = 0; size < file.size(); size += 512) {
    expect(file.substr(0, size), size, "cut short");
  }
}

TEST(EtcdSnapshot, WhatAServerCouldNotLoadIsRefused) {
  const auto with = [](const char* bucket, const std::string& key, const std::string& value) {
    Buckets buckets = history_of(1, 1);
    buckets[bucket][key] = value;
    return refusal_of(file_of(buckets));
  };
  const std::string record = history_of(1, 1)["key"].begin()->second;
  EXPECT_THAT(with("key", revision_key(2) + "t", record), HasSubstr("out of order"));
  EXPECT_THAT(with("key", mvcc::record_key({2, 1LL << 32}, false), record), HasSubstr("order"));
  EXPECT_THAT(with("key", revision_key(3), record), HasSubstr("numbers that do not go"));
  EXPECT_THAT(with("key", revision_key(3), "\xff"), HasSubstr("revision 3 cannot be read"));
  EXPECT_THAT(with("auth", "authEnabled", "\3"), HasSubstr("neither 0 nor 1"));
  EXPECT_THAT(with("authUsers", "\xff", "\n\1\xff"), HasSubstr("not UTF-8"));
  EXPECT_THAT(with("meta", "storageVersion", "3.10.0"), HasSubstr("of etcd 3.10.0"));
  EXPECT_THAT(refusal_of(file_of({{"other", {}}})), HasSubstr("not etcd's"));
}

TEST(EtcdSnapshot, ARoleGetsExactlyTheRightsThatEtcdGaveIt) {
  using authpb::Permission;
  StoredRole role;
  role.set_name("app");
  const auto grant = [&role](Permission::Type type, const char* key, const std::string& end) {
    Permission& permission = *role.add_permissions();
    permission.set_permtype(type);
    permission.set_key(key);
    permission.set_range_end(end);
  };
  grant(Permission::READWRITE, "", std::string(1, '\0'));
  grant(Permission::READWRITE, "", "z");
  grant(Permission::READ, "m", "a");
  grant(Permission::WRITE, "c", "d");
  grant(Permission::READ, "c", "");
  grant(Permission::READ, "c", "d");
  grant(Permission::READ, "c", "");
  Buckets buckets = history_of(1, 1);
  buckets["authRoles"]["app"] = role.SerializeAsString();
  const Contents contents = contents_of(file_of(buckets)).value();
  auth::AccountsRecord accounts;
  ASSERT_TRUE(accounts.ParseFromString(contents.state.head.accounts()));
  EXPECT_EQ(test::message_text(accounts.roles(0)),
            R"(name: "app" permissions { permType: READWRITE key: "c" range_end: "d" } )"
            R"(permissions { key: "c" })");
  EXPECT_THAT(contents.warnings, testing::ElementsAre(HasSubstr("app has a permission that grants"),
                                                      HasSubstr("add up to readwrite")));
}

TEST(EtcdSnapshot, MutatedFilesKeepTheFuzzersPromises) {
  std::mt19937_64 random(1);  // NOLINT(bugprone-random-generator-seed): a failure must repeat
  int accepted = 0;
  constexpr int kRounds = 1000;
  for (const std::string& whole :
       {sample("etcd-3.4.db"), sample("etcd-3.7.db"), file_of(history_of(300, 10))}) {
    for (int round = 0; round < kRounds; ++round) {
      std::string file = whole;
      for (std::uint64_t edits = 1 + random() % 3; edits > 0; --edits) {
        // Most of a page's structure is at its beginning.
        const std::size_t at = random() % (file.size() / kPage) * kPage;
        const std::size_t within = random() % (std::size_t{16} << (random() % 9));
        file[at + within] = static_cast<char>(random() >> (56 + random() % 8));
      }
      fuzz::try_etcd_snapshot(file);
      accepted += contents_of(file) ? 1 : 0;
    }
  }
  EXPECT_GT(accepted, kRounds / 10);
  EXPECT_LT(accepted, 2 * kRounds);
}

}  // namespace
}  // namespace conclave::etcd_snapshot
