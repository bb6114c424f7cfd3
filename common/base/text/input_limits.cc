#include "conclave/base/text/input_limits.h"

#include <istream>

#include "conclave/base/text/format.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/utf8.h"

namespace conclave {

std::string over_limit_text(std::size_t bytes_max) {
  return formatted("larger than the limit of {} MiB", bytes_max >> 20);
}

Result<void> check_line_limits(std::string_view text) {
  for (std::size_t line = 1; !text.empty(); ++line) {
    if (line > kInputLinesMax) {
      return Error{Errc::invalid_argument, formatted("it has more than {} lines", kInputLinesMax)};
    }
    if (take_until(text, '\n').size() > std::size_t{64} << 10) {
      return Error{Errc::invalid_argument,
                   formatted("line {} is longer than the limit of 64 KiB", line)};
    }
  }
  return {};
}

Result<std::string> read_limited(std::istream& input, int last, std::size_t bytes_before) {
  std::string text;
  for (int byte = input.rdbuf()->sbumpc(); byte != EOF; byte = input.rdbuf()->sbumpc()) {
    if (bytes_before + text.size() >= kInputBytesMax) {
      return Error{Errc::invalid_argument, "the input is " + over_limit_text(kInputBytesMax)};
    }
    text += static_cast<char>(byte);
    if (byte == last) break;
  }
  return text;
}

std::string abridged_message(std::string message) {
  constexpr std::size_t kWholeBytesMax = 4096;
  constexpr std::size_t kEndBytes = 250;
  if (message.size() <= kWholeBytesMax) return message;
  return as_utf8(message.replace(kEndBytes, message.size() - (2 * kEndBytes), " ... "));
}

}  // namespace conclave
