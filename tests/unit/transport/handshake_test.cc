#include "conclave/transport/handshake.h"

#include <gtest/gtest.h>

namespace conclave::transport {
namespace {

std::multimap<grpc::string_ref, grpc::string_ref> whole() {
  return {{"conclave-cluster", "18446744073709551615"},
          {"conclave-member", "1"},
          {"conclave-incarnation", "7"},
          {"conclave-lineage", "0"},
          {"conclave-to", "2"},
          {"user-agent", "any"}};
}

TEST(Handshake, ReadsWhatTheCallerSays) {
  const auto hello = read_hello(whole());
  ASSERT_TRUE(hello);
  EXPECT_EQ(hello->from, (Identity{UINT64_MAX, 1, 7}));
  EXPECT_EQ(hello->to, 2U);
  EXPECT_EQ(hello->lane, std::nullopt);
}

TEST(Handshake, IgnoresUnknownLanes) {
  for (const auto& [said, lane] :
       {std::pair("0", std::optional(Lane::control)), std::pair("1", std::optional(Lane::bulk)),
        std::pair("2", std::optional<Lane>()), std::pair("", std::optional<Lane>())}) {
    auto metadata = whole();
    metadata.emplace("conclave-lane", said);
    const auto hello = read_hello(metadata);
    ASSERT_TRUE(hello);
    EXPECT_EQ(hello->lane, lane) << said;
  }
}

TEST(Handshake, ReadsTheLevel) {
  auto hello = whole();
  hello.emplace("conclave-level", "7");
  EXPECT_EQ(read_hello(hello)->level, 7U);
}

TEST(Handshake, RefusesIncompleteMetadata) {
  for (const char* key : {"conclave-cluster", "conclave-member", "conclave-incarnation",
                          "conclave-lineage", "conclave-to"}) {
    auto metadata = whole();
    metadata.erase(key);
    EXPECT_FALSE(read_hello(metadata)) << key;
    for (const char* value : {"", "x", "1x", "-1", "18446744073709551616"}) {
      auto wrong = metadata;
      wrong.emplace(key, value);
      EXPECT_FALSE(read_hello(wrong)) << key << " " << value;
    }
  }
}

TEST(Handshake, RefusesAnotherClusterAndACallForAnotherMember) {
  const Identity self{0xabc, 2, 9};
  EXPECT_TRUE(check_hello({{0xabc, 1, 7}, 2}, self));
  EXPECT_EQ(check_hello({{0xdef, 1, 7}, 2}, self).error(),
            LinkRefusal{"this member is of the cluster abc, not of def"});
  EXPECT_EQ(check_hello({{0xabc, 1, 7}, 0x3f}, self).error(),
            LinkRefusal{"this is the member 2, not 3f"});
}

TEST(Handshake, RecognizesOnlyRefusals) {
  for (const LinkRefusal& refusal : {LinkRefusal{"why"}, LinkRefusal{"why", true}}) {
    EXPECT_EQ(refusal_from_status(refusal_status(refusal)), refusal);
  }
  EXPECT_EQ(refusal_from_status(grpc::Status::OK), std::nullopt);
  EXPECT_EQ(refusal_from_status(grpc::Status(grpc::StatusCode::UNAVAILABLE, "")), std::nullopt);
}

}  // namespace
}  // namespace conclave::transport
