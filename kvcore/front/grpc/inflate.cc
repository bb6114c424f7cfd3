#include "conclave/front/grpc/inflate.h"

#include <algorithm>

#include <zlib.h>

#include "conclave/base/check.h"

namespace conclave::front {

std::optional<std::string> inflated(std::string_view compressed, std::size_t bytes_max) {
  constexpr int kAnyFormat = 32 + MAX_WBITS;
  constexpr std::size_t kStepBytes = 16 << 10;
  z_stream stream{};
  CONCLAVE_CHECK(inflateInit2(&stream, kAnyFormat) == Z_OK, "zlib does not begin");
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(compressed.data()));  // only read
  stream.avail_in = static_cast<uInt>(compressed.size());
  std::string bytes;
  int result = Z_OK;
  while (result == Z_OK && bytes.size() <= bytes_max) {
    const std::size_t before = bytes.size();
    bytes.resize(std::min(before + std::max(kStepBytes, before), bytes_max + 1));
    stream.next_out = reinterpret_cast<Bytef*>(bytes.data() + before);
    stream.avail_out = static_cast<uInt>(bytes.size() - before);
    result = ::inflate(&stream, Z_NO_FLUSH);
    bytes.resize(stream.total_out);
  }
  const bool is_whole = result == Z_STREAM_END && stream.avail_in == 0;
  inflateEnd(&stream);
  if (!is_whole && bytes.size() <= bytes_max) return std::nullopt;
  return bytes;
}

}  // namespace conclave::front
