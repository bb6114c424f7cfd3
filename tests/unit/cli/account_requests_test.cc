#include <gtest/gtest.h>

#include "conclave/cli/format/account_text.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/cli/args/requests.h"

#include "tests/support/message_text.h"

namespace conclave::cli {
namespace {

Arguments parse_role(std::vector<std::string> words) {
  words.insert(words.begin(), "role");
  const auto nothing = [](const std::string&) { return std::optional<std::string>(); };
  return parse_arguments(words, all_verbs(), nothing).value();
}

std::string granted(std::vector<std::string> words) {
  words.insert(words.begin(), {"grant-permission", "dev"});
  const auto request = grant_permission_request(parse_role(std::move(words)));
  return request ? test::message_text(request->perm()) : request.error().message;
}

TEST(AccountRequests, APermissionIsForAKeyOrARange) {
  EXPECT_EQ(granted({"read", "a"}), "key: \"a\"");
  EXPECT_EQ(granted({"write", "a", "c"}), "permType: WRITE key: \"a\" range_end: \"c\"");
  EXPECT_EQ(granted({"readwrite", "a/", "--prefix"}),
            "permType: READWRITE key: \"a/\" range_end: \"a0\"");
  EXPECT_EQ(granted({"read", "a", "--from-key"}), "key: \"a\" range_end: \"\\000\"");
  EXPECT_EQ(granted({"read", "", "--prefix"}), "key: \"\\000\" range_end: \"\\000\"");
  EXPECT_EQ(granted({"all", "a"}), "TYPE is read, write or readwrite, not \"all\"");
}

TEST(AccountRequests, APermissionForNoKeyIsAnError) {
  EXPECT_TRUE(granted({"read", ""}).contains("would grant nothing"));
  EXPECT_TRUE(granted({"read", "b", "b"}).contains("would grant nothing"));
  EXPECT_TRUE(granted({"read", "b", "a"}).contains("would grant nothing"));
}

TEST(AccountRequests, WhatIsRevokedIsSaid) {
  const auto text = [](std::vector<std::string> words) {
    words.insert(words.begin(), {"revoke-permission", "dev"});
    return revoked_text(revoke_permission_request(parse_role(std::move(words))).value());
  };
  EXPECT_EQ(text({"a"}), "Permission of key a is revoked from role dev\n");
  EXPECT_EQ(text({"a", "c"}), "Permission of range [a, c) is revoked from role dev\n");
  EXPECT_EQ(text({"a", "--from-key"}),
            "Permission of range [a, <open ended> is revoked from role dev\n");
}

}  // namespace
}  // namespace conclave::cli
