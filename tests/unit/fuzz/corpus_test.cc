// What the fuzzer has found, and where it begins (scripts/fuzz.sh).

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include <gtest/gtest.h>

#include "tests/unit/fuzz/parsers.h"

namespace conclave::fuzz {
namespace {

TEST(CorpusTest, KeepsItsPromises) {
  for (const Parser& parser : kParsers) {
    int files = 0;
    const auto folder = std::filesystem::path(CONCLAVE_CORPUS_DIR) / parser.name;
    for (const auto& entry : std::filesystem::directory_iterator(folder)) {
      SCOPED_TRACE(entry.path());
      std::ifstream file(entry.path(), std::ios::binary);
      const std::string bytes(std::istreambuf_iterator<char>(file), {});
      parser.try_bytes(bytes);
      ++files;
    }
    EXPECT_GT(files, 0) << parser.name;
  }
}

}  // namespace
}  // namespace conclave::fuzz
