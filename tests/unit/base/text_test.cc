#include <cstdint>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/digest.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"

namespace conclave {
namespace {

TEST(Numbers, ParsesOnlyAWholeTextThatFits) {
  EXPECT_EQ(parse_integer<int>("-12"), -12);
  EXPECT_EQ(parse_integer<std::uint8_t>("ff", 16), 255);
  for (const char* text : {"", "256", "-1", "+1", " 1", "1 ", "1x"}) {
    EXPECT_FALSE(parse_integer<std::uint8_t>(text)) << text;
  }
}

TEST(Numbers, ReadsTheIntegerAtTheBeginning) {
  EXPECT_EQ(leading_integer<int>("12.5"), 12);
  EXPECT_EQ(leading_integer<int>("x1"), 0);
  EXPECT_EQ(leading_integer<std::uint8_t>("100", 16), 0);
}

TEST(Numbers, EncodesEachByteAsTwoDigits) {
  EXPECT_EQ(hex_encoded(std::string_view("\0\x0a\xff", 3)), "000aff");
}

TEST(Split, KeepsEmptyParts) {
  using Parts = std::vector<std::string_view>;
  EXPECT_EQ(split_at("a,,b,", ','), (Parts{"a", "", "b", ""}));
  EXPECT_EQ(split_at("", ','), Parts{""});
}

TEST(Split, TakesTheRestIfThereIsNoSeparator) {
  std::string_view text = "a\nb";
  EXPECT_EQ(take_until(text, '\n'), "a");
  EXPECT_EQ(take_until(text, '\n'), "b");
  EXPECT_TRUE(text.empty());
}

TEST(Printable, ReplacesSteeringCharactersButKeepsTheBytesOfOtherEncodings) {
  EXPECT_EQ(printable("a\x1b\xc2\x9b\xff\xe2\x80\xaez"), "a??\xff?z");
  EXPECT_EQ(printable("\x93\xfa\x96\x7b"), "\x93\xfa\x96\x7b");  // Shift JIS
}

TEST(Digest, HasThePublishedValues) {
  EXPECT_EQ(fnv1a(""), 0xcbf29ce484222325);
  EXPECT_EQ(fnv1a("foobar"), 0x85944171f73967e8);
  // The first output of SplitMix64 with the seed 0.
  EXPECT_EQ(mix_bits(0x9e3779b97f4a7c15), 0xe220a8397b1dcdaf);
}

}  // namespace
}  // namespace conclave
