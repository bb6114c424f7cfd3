#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave::pipe_bridge {

using Json = nlohmann::json;
using RequestId = std::int64_t;

// One parsed line of input. Each field can be read only once, and null counts as absent. An invalid
// field also reads as absent, and check() then reports the error.
class Request {
 public:
  // Fails with invalid_argument if the line is not a JSON object or has no id.
  static Result<Request> parse(std::string_view line);

  RequestId id() const { return id_; }
  // Returns true if the field `op` equals `op`. The field can still be read afterwards.
  bool has_op(const char* op) const;

  std::optional<std::string> text(const char* field);
  std::optional<std::int64_t> number(const char* field);  // reads a non-negative integer
  std::optional<Duration> duration(const char* field);    // reads a number of milliseconds
  bool flag(const char* field);
  std::vector<std::string> texts(const char* field);
  std::vector<std::int64_t> numbers(const char* field);
  std::map<std::string, std::string> named_texts(const char* field);
  // Returns each object in the list `field` as a Request. Call check() on each after reading it.
  std::vector<Request> objects(const char* field);

  std::string needed_text(const char* field);  // reads a required, non-empty string
  std::int64_t needed_number(const char* field);
  std::string needed_bytes(const char* field);  // reads a required field and decodes its base64

  // Call this after reading the last field. Returns invalid_argument if a field is invalid, missing
  // or unknown, so that a mistyped timeout or guard is not silently ignored.
  Result<void> check() const;

 private:
  explicit Request(Json fields) : fields_(std::move(fields)) {}
  Json take(const char* field);
  void refuse(const char* field, const char* rule);

  Json fields_;
  RequestId id_ = 0;
  std::string flaw_;  // the first error that was found
};

}  // namespace conclave::pipe_bridge
