#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/base/text/url.h"
#include "conclave/conclaved/data_paths.h"
#include "conclave/conclaved/flag_list.h"
#include "conclave/conclaved/flag_values.h"
#include "conclave/conclaved/given_flags.h"

namespace conclave::server {

// Reads the values of flags. error() keeps the first error, which names the origin of the value.
class FlagReader {
 public:
  explicit FlagReader(const GivenFlags& given) {
    for (const FlagGroup& group : flag_groups()) {
      for (const Flag& flag : group.flags) {
        const auto found = given.values.find(flag.name);
        const bool is_given = found != given.values.end();
        values_[flag.name] =
            is_given ? Value{found->second.text, found->second.origin, true, found->second.raw_text}
                     : Value{flag.fallback, std::string("--") + flag.name, false, flag.fallback};
      }
    }
  }

  const std::optional<Error>& error() const { return error_; }
  // The first error in flags that only a member without data needs.
  const std::optional<Error>& bootstrap_error() const { return bootstrap_error_; }
  void fail(Error error) {
    if (!error_) error_ = std::move(error);
  }
  // The error message consists of flag, value and `what`.
  void fail_flag(const std::string& name, std::string_view what) {
    const Value& value = values_.at(name);
    fail(invalid_flag(value.origin + "=" + value.text + ": " + std::string(what)));
  }
  void fail_bootstrap(const std::string& name, std::string_view what) {
    const Value& value = values_.at(name);
    if (bootstrap_error_) return;
    bootstrap_error_ = invalid_flag(value.origin + "=" + value.text + ": " + std::string(what));
  }
  void note_flag(const std::string& name, std::string_view what) {
    notices_.push_back(values_.at(name).origin + " " + std::string(what));
  }
  std::vector<std::string> take_notices() { return std::move(notices_); }

  bool given(const std::string& name) const { return values_.at(name).given; }
  const std::string& text(const std::string& name) const { return values_.at(name).text; }

  // The directory for data that is named by the flag's value and `suffix`; see choose_data_path().
  std::string data_path(const std::string& name, const std::string& suffix = "") {
    const Value& value = values_.at(name);
    Result<std::string> path =
        choose_data_path(value.text + suffix, value.raw_text + suffix, value.origin, notices_);
    if (path) return *std::move(path);
    fail(path.error());
    return "";
  }
  std::uint64_t number(const std::string& name, std::uint64_t min, std::uint64_t max) {
    const auto value = parse_number(text(name), max);
    if (value && *value >= min) return *value;
    fail_flag(name, "not a number from " + std::to_string(min) + " to " + std::to_string(max));
    return min;
  }
  bool boolean(const std::string& name) {
    const auto value = parse_bool(text(name));
    if (!value) fail_flag(name, "neither true nor false");
    return value.value_or(false);
  }
  std::chrono::milliseconds duration(const std::string& name) {
    const auto value = parse_duration(text(name));
    if (!value) fail_flag(name, "not a time such as 10m or 500ms");
    return value.value_or(std::chrono::milliseconds(0));
  }
  using ParseUrls = Result<std::vector<Url>>(std::string_view);
  std::vector<Url> urls(const std::string& name, ParseUrls* parse = parse_urls) {
    Result<std::vector<Url>> parsed = parse(text(name));
    if (parsed) return *std::move(parsed);
    fail_flag(name, parsed.error().message);
    return {};
  }
  template <class Choice>
  Choice one_of(const std::string& name, const std::map<std::string, Choice>& choices) {
    const auto found = choices.find(text(name));
    if (found != choices.end()) return found->second;
    std::string names;
    for (const auto& [choice, value] : choices) names += (names.empty() ? "" : ", ") + choice;
    fail_flag(name, "not one of: " + names);
    return choices.begin()->second;
  }

 private:
  struct Value {
    std::string text;
    std::string origin;
    bool given = false;
    std::string raw_text;
  };

  std::map<std::string, Value> values_;
  std::optional<Error> error_;
  std::optional<Error> bootstrap_error_;
  std::vector<std::string> notices_;
};

}  // namespace conclave::server
