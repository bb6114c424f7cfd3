#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/digest.h"
#include "conclave/base/random.h"
#include "conclave/base/text/base64.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/url.h"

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

// Up to 40 bytes, most of which mean something to one of the codecs.
std::string random_text(Random& random) {
  constexpr std::string_view kTelling = "%+'\\ \r\n0aF=.";
  std::string text(random.below(41), '\0');
  for (char& c : text) {
    c = random.chance(1, 4) ? static_cast<char>(random.below(256))
                            : kTelling[random.below(kTelling.size())];
  }
  return text;
}

TEST(Codecs, GiveBackWhatTheyWereGiven) {
  Random random(1);
  for (int i = 0; i < 2000; ++i) {
    const std::string text = random_text(random);
    ASSERT_EQ(percent_decoded(percent_encoded(text, "%")), text);
    ASSERT_EQ(from_base64(base64(text)), text);
    const Duration time(random.below(std::uint64_t{1} << random.below(50)));
    ASSERT_EQ(parse_go_duration(go_duration(time)), time);
  }
}

TEST(Codecs, ATokenHasOneSpelling) {
  Random random(2);
  for (int i = 0; i < 2000; ++i) {
    const std::string bytes = random_text(random);
    const std::string token = base64url(bytes);
    std::string changed = token;
    changed.replace(random.below(token.size() + 1), random.below(2),
                    random_text(random).substr(0, 2));
    ASSERT_EQ(from_base64url(changed) == bytes, changed == token) << changed;
  }
}

TEST(Percent, EncodesWhatAHeaderCannotCarry) {
  EXPECT_EQ(percent_encoded("etcdserver: no leader", "%"), "etcdserver: no leader");
  EXPECT_EQ(percent_encoded("100% of \"ä\"\n~", "%"), "100%25 of \"%C3%A4\"%0A~");
  EXPECT_EQ(percent_encoded("/a b%20\x7f", " "), "/a%20b%20%7F");
  EXPECT_EQ(percent_decoded("%2f%2F%zz%%41%4"), "//%zz%A%4");
}

TEST(Display, QuotesWordsForShells) {
  EXPECT_EQ(shell_word("it's"), R"('it'\''s')");
  EXPECT_EQ(bash_word("\\'x\r\xff"), R"($'\\\x27x\r\xff')");
}

TEST(Display, WritesAndReadsTimes) {
  EXPECT_EQ(utc_text(1'700'000'000), "2023-11-14T22:13:20Z");
  EXPECT_EQ(go_duration(std::chrono::seconds(90)), "90s");
  EXPECT_EQ(go_duration(std::chrono::microseconds(500)), "500µs");
  for (const char* text : {"", "5", "-1s", "+1s", "inf", "1d"}) {
    EXPECT_FALSE(parse_go_duration(text)) << text;
  }
}

TEST(SavedText, ConvertsOnlyWhatHasAByteOrderMark) {
  using namespace std::string_literals;
  for (const std::string& saved :
       {"\U0001F600\r\r\n"s, "\uFEFF\U0001F600\n\n"s, "\xff\xfe\x3d\xd8\x00\xde\r\0\r\0\n\0"s,
        "\xfe\xff\xd8\x3d\xde\x00\0\n\0\n"s}) {
    EXPECT_EQ(saved_text(saved), "\U0001F600\n\n");
    EXPECT_TRUE(check_encoding(saved_text(saved)));
  }
  // Without a mark, cut off, and with half of a surrogate pair.
  for (const std::string& saved :
       {"x\0y\0"s, "\0x\0y"s, "\xff\xfe\x0b\x4ex"s, "\xff\xfe\x3d\xd8xx"s}) {
    EXPECT_EQ(saved_text(saved), saved);
    EXPECT_FALSE(check_encoding(saved));
  }
}

TEST(Digest, HasThePublishedValues) {
  EXPECT_EQ(fnv1a(""), 0xcbf29ce484222325);
  EXPECT_EQ(fnv1a("foobar"), 0x85944171f73967e8);
  // The first output of SplitMix64 with the seed 0.
  EXPECT_EQ(mix_bits(0x9e3779b97f4a7c15), 0xe220a8397b1dcdaf);
}

}  // namespace
}  // namespace conclave
