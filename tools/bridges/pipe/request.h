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

// One line of input. Each field can be read once, and null counts as absent. A field that is wrong
// reads as absent, and check() then reports it.
class Request {
 public:
  // Errors: invalid_argument: the line is no object, or has no id.
  static Result<Request> parse(std::string_view line);

  RequestId id() const { return id_; }
  // Looks at the field `op`, which can still be read afterwards.
  bool has_op(const char* op) const;

  std::optional<std::string> text(const char* field);
  std::optional<std::int64_t> number(const char* field);  // never negative
  std::optional<Duration> duration(const char* field);    // from milliseconds
  bool flag(const char* field);
  std::vector<std::string> texts(const char* field);
  std::map<std::string, std::string> named_texts(const char* field);
  // A list of objects, each of which is read and checked like a request.
  std::vector<Request> objects(const char* field);

  std::string needed_text(const char* field);  // not empty
  std::int64_t needed_number(const char* field);
  std::string needed_bytes(const char* field);  // from base64

  // Call it after the last field has been read. Errors: invalid_argument: a field is wrong, missing
  // or unknown. A mistyped time-out or guard must not be passed over.
  Result<void> check() const;

 private:
  explicit Request(Json fields) : fields_(std::move(fields)) {}
  Json take(const char* field);
  void refuse(const char* field, const char* rule);

  Json fields_;
  RequestId id_ = 0;
  std::string flaw_;  // the first one
};

}  // namespace conclave::pipe_bridge
