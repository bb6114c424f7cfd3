#include "conclave/base/text/base64.h"

#include <gtest/gtest.h>

namespace conclave {
namespace {

TEST(Base64, EncodesAndDecodesBothForms) {
  const struct {
    const char* bytes;
    const char* standard;
    const char* url;
  } cases[] = {{"", "", ""},           {"a", "YQ==", "YQ"},
               {"ab", "YWI=", "YWI"},  {"abc", "YWJj", "YWJj"},
               {"\xfb", "+w==", "-w"}, {"\xff\xfe\xfd\xfc", "//79/A==", "__79_A"}};
  for (const auto& each : cases) {
    EXPECT_EQ(base64(each.bytes), each.standard);
    EXPECT_EQ(base64url(each.bytes), each.url);
    EXPECT_EQ(from_base64(each.standard), each.bytes);
    EXPECT_EQ(from_base64url(each.url), each.bytes);
  }
}

TEST(Base64, RefusesTextsThatNoEncoderWrites) {
  for (const char* text : {"YQ", "Y===", "====", "YR==", "YQ==YQ==", "-w==", "YW I"}) {
    EXPECT_EQ(from_base64(text), std::nullopt) << text;
  }
  for (const char* text : {"YQ==", "A", "YR", "+w"}) {
    EXPECT_EQ(from_base64url(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace conclave
