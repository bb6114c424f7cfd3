// A program of libFuzzer for one parser, which the environment variable CONCLAVE_PARSER names.
// scripts/fuzz.sh builds and runs it.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

#include "conclave/base/check.h"

#include "tests/unit/fuzz/parsers.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  static const conclave::fuzz::Parser* const parser = [] {
    const char* name = std::getenv("CONCLAVE_PARSER");
    const auto* found = std::ranges::find(conclave::fuzz::kParsers, name == nullptr ? "" : name,
                                          &conclave::fuzz::Parser::name);
    CONCLAVE_CHECK(found != std::end(conclave::fuzz::kParsers), "CONCLAVE_PARSER names no parser");
    return found;
  }();
  parser->try_bytes({reinterpret_cast<const char*>(bytes), size});
  return 0;
}
