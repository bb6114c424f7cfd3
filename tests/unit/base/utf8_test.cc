#include "conclave/base/text/utf8.h"

#include <gtest/gtest.h>

namespace conclave {
namespace {

TEST(Utf8, WellFormedTextStays) {
  for (const char* text :
       {"", "a", "\xc3\xa9", "\xed\x9f\xbf", "\xef\xbf\xbf", "\xf4\x8f\xbf\xbf"}) {
    EXPECT_TRUE(is_utf8(text)) << text;
  }
}

TEST(Utf8, OtherBytesAreReplaced) {
  for (const char* bytes : {"\x80", "\xc3", "\xc0\x80", "\xe0\x9f\xbf", "\xed\xa0\x80",
                            "\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "\xff"}) {
    EXPECT_FALSE(is_utf8(bytes)) << bytes;
    EXPECT_TRUE(is_utf8(as_utf8(bytes))) << bytes;
  }
  EXPECT_EQ(as_utf8("caf\xe9!"), "caf\xef\xbf\xbd!");
}

}  // namespace
}  // namespace conclave
