#include "conclave/session/fields.h"

#include <cstdint>
#include <string>

#include <gtest/gtest.h>

namespace conclave::session {
namespace {

TEST(StoredFields, AreReadInAnyOrderAndTheLastDuplicateWins) {
  const Fields fields = Fields::of("b=1\na=plain\nb=2\nc=one\\ntwo\\\\\nc=one\\ntwo\\\\\na=last\n");
  EXPECT_EQ(fields.text("a"), "last");
  EXPECT_EQ(fields.number("b"), 2);
  EXPECT_EQ(fields.text("c"), "one\ntwo\\");
  EXPECT_EQ(fields.encode(), "a=last\nb=2\nc=one\\ntwo\\\\\n");
}

struct SampleRecord {
  std::string a_long_name;
  std::int64_t count = 0;
  bool set = false;
  bool unset = false;

  void describe(FieldCodec codec) {
    codec.always("a_long_name", a_long_name);
    codec.always("count", count);
    codec.if_set("set", set);
    codec.if_set("unset", unset);
  }
};

TEST(StoredFields, EachFieldNameOfARecordIsPrefixedOnce) {
  Fields fields;
  SampleRecord written{.a_long_name = "x", .count = 3, .set = true};
  written.describe({fields, FieldCodec::Direction::write, "term.1."});
  EXPECT_EQ(fields.encode(), "term.1.a_long_name=x\nterm.1.count=3\nterm.1.set=1\n");

  SampleRecord read{.a_long_name = "stale", .unset = true};
  read.describe({fields, FieldCodec::Direction::read, "term.1."});
  EXPECT_EQ(read.a_long_name, "x");
  EXPECT_EQ(read.count, 3);
  EXPECT_TRUE(read.set);
  EXPECT_FALSE(read.unset);
}

}  // namespace
}  // namespace conclave::session
