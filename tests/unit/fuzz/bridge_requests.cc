#include <algorithm>
#include <cstdint>
#include <string>
#include <variant>

#include "conclave/base/check.h"
#include "conclave/http/request_reader.h"
#include "conclave/http/server.h"

#include "tests/unit/fuzz/parsers.h"

namespace conclave::fuzz {
namespace {

// The requests that a bridge reads before it refuses the rest or the bytes end.
std::string bridge_requests_in(std::string_view bytes, std::size_t piece_bytes) {
  using Reader = http::RequestReader;
  const http::Limits limits;
  Reader reader(limits.head_bytes_max, limits.body_bytes_max);
  std::string requests;
  while (!bytes.empty()) {
    reader.add(bytes.substr(0, piece_bytes));
    bytes.remove_prefix(std::min(piece_bytes, bytes.size()));
    for (auto step = reader.next(); !std::holds_alternative<Reader::NeedsMore>(step);
         step = reader.next()) {
      if (const auto* refused = std::get_if<Reader::Refused>(&step)) {
        CONCLAVE_CHECK(refused->status >= 400 && !refused->why.empty(), "a refusal without cause");
        return requests;
      }
      const http::Request& request = std::get<Reader::Complete>(step).request;
      CONCLAVE_CHECK(request.body.size() <= limits.body_bytes_max, "a body above the limit");
      requests.append(request.method).append(" ").append(request.path).append(" ");
      requests.append(request.body).append("\n");
    }
    CONCLAVE_CHECK(reader.held_bytes() <= limits.head_bytes_max + 2 * limits.body_bytes_max,
                   "an unfinished request above the limit");
  }
  return requests;
}

}  // namespace

void try_bridge_http(std::string_view bytes) {
  // The fuzzer's inputs are shorter than the limits, so the first byte 0xff stands for a long word.
  std::string sent(bytes);
  if (const std::size_t at = sent.find('\xff'); at != std::string::npos) {
    sent.replace(at, 1, 70'000, 'a');
  }
  const std::string whole = bridge_requests_in(sent, SIZE_MAX);
  const std::string pieces = bridge_requests_in(sent, 1 + sent.size() / 500);
  CONCLAVE_CHECK(pieces == whole, "the requests depend on the pieces");
}

}  // namespace conclave::fuzz
