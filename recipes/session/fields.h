#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace conclave::session {

// The format of the values that recipes store, readable with `etcdctl get`: one "name=value" per
// line. Within a value a backslash is doubled, and a newline is written as \n.
//
//   label=rollout
//   pid=4711
class Fields {
 public:
  void set(std::string name, std::string value) { fields_[std::move(name)] = std::move(value); }
  void set(std::string name, std::int64_t value) { set(std::move(name), std::to_string(value)); }

  bool has(std::string_view name) const { return fields_.contains(name); }
  // An absent field is empty.
  std::string text(std::string_view name) const;
  // Returns `absent` if the field is missing, and nullopt if its value is not a number.
  std::optional<std::int64_t> number(std::string_view name, std::int64_t absent = 0) const;

  // Returns the fields whose names begin with `prefix`, with the prefix stripped.
  std::map<std::string, std::string> below(std::string_view prefix) const;

  std::string encode() const;
  // nullopt: the text has another form, so another client has written it.
  static std::optional<Fields> decode(std::string_view text);

 private:
  std::map<std::string, std::string, std::less<>> fields_;
};

}  // namespace conclave::session
