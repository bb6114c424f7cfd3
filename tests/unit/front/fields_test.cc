#include "conclave/front/http/fields.h"

#include <gtest/gtest.h>

namespace conclave::front {
namespace {

TEST(Fields, AreFoundByName) {
  Fields fields(1000);
  fields.add(":path", "/a");
  fields.add("te", "");
  fields.add("twice", "1");
  fields.add("twice", "2");
  EXPECT_EQ(fields.find(":path"), "/a");
  EXPECT_EQ(fields.find("te"), "");
  EXPECT_EQ(fields.find("twice"), "1");
  EXPECT_EQ(fields.find("pat"), "");
  fields.clear();
  EXPECT_EQ(fields.find(":path"), "");
}

TEST(Fields, BeyondTheLimitAreDropped) {
  Fields fields(10);
  fields.add("name", "value");
  EXPECT_FALSE(fields.is_too_long());
  fields.add("a", "b");
  EXPECT_TRUE(fields.is_too_long());
  EXPECT_EQ(fields.find("a"), "");
  EXPECT_EQ(fields.find("name"), "value");
  fields.clear();
  EXPECT_FALSE(fields.is_too_long());
}

}  // namespace
}  // namespace conclave::front
