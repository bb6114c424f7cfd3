#pragma once

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tests/support/simulated/sim_world.h"

namespace conclave::sim {

// The events of a run, one line each. The trace is always hashed, and kept as text if a caller
// wants to read it. Violations of the product's promises are lines, too, and are always kept.
class Trace {
 public:
  // `text` may be null. See RunOptions for `only_violation`.
  Trace(const World& world, std::string* text, std::string_view only_violation = {})
      : world_(world), text_(text), only_violation_(only_violation), start_(world.now()) {}

  template <class... Parts>
  void note(const Parts&... parts) {
    line_.clear();
    add(microseconds());
    add(' ');
    (add(parts), ...);
    add('\n');
    for (const char byte : line_) {
      digest_ = (digest_ ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
    }
    if (text_ != nullptr) *text_ += line_;
  }

  template <class... Parts>
  void violation(const Parts&... parts) {
    note("VIOLATION ", parts...);
    if (line_.find(only_violation_) != std::string::npos) violations_.push_back(line_);
  }

  std::int64_t microseconds() const {
    return std::chrono::duration_cast<std::chrono::microseconds>(world_.now() - start_).count();
  }
  std::uint64_t digest() const { return digest_; }
  const std::vector<std::string>& violations() const { return violations_; }

 private:
  void add(std::string_view text) { line_ += text; }
  void add(const char* text) { line_ += text; }
  void add(char byte) { line_ += byte; }
  void add(std::integral auto number) { line_ += std::to_string(number); }

  const World& world_;
  std::string* const text_;
  const std::string only_violation_;
  const Instant start_;
  std::string line_;
  std::uint64_t digest_ = 0xcbf29ce484222325;  // FNV-1a
  std::vector<std::string> violations_;
};

}  // namespace conclave::sim
