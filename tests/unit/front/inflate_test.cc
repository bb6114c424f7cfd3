#include "conclave/front/grpc/inflate.h"

#include <gtest/gtest.h>
#include <zlib.h>

namespace conclave::front {
namespace {

std::string compressed(std::string bytes, int format) {
  z_stream stream{};
  EXPECT_EQ(deflateInit2(&stream, 9, Z_DEFLATED, format, 8, Z_DEFAULT_STRATEGY), Z_OK);
  std::string result(deflateBound(&stream, bytes.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(bytes.data());
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(result.data());
  stream.avail_out = static_cast<uInt>(result.size());
  EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
  result.resize(stream.total_out);
  deflateEnd(&stream);
  return result;
}

constexpr int kGzip = 16 + MAX_WBITS;
constexpr int kDeflate = MAX_WBITS;

TEST(Inflate, TakesBothFormats) {
  for (const std::size_t size : {0U, 1U, 100'000U}) {
    const std::string bytes(size, 'x');
    for (const int format : {kGzip, kDeflate}) {
      EXPECT_EQ(inflated(compressed(bytes, format), 100'000), bytes);
    }
  }
}

TEST(Inflate, MakesNoMoreThanAllowed) {
  const std::string bomb = compressed(std::string(100'000'000, 'x'), kGzip);
  EXPECT_LT(bomb.size(), 200'000U);
  EXPECT_EQ(inflated(bomb, 1'000'000)->size(), 1'000'001U);
  EXPECT_EQ(inflated(compressed("12", kGzip), 1)->size(), 2U);
}

TEST(Inflate, RefusesWhatIsNotWhole) {
  const std::string bytes = compressed("some bytes", kGzip);
  EXPECT_EQ(inflated("", 100), std::nullopt);
  EXPECT_EQ(inflated("some bytes", 100), std::nullopt);
  EXPECT_EQ(inflated(bytes.substr(0, bytes.size() - 1), 100), std::nullopt);
  EXPECT_EQ(inflated(bytes + "x", 100), std::nullopt);
}

}  // namespace
}  // namespace conclave::front
