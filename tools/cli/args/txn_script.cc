#include "conclave/cli/args/txn_script.h"

#include <cstdlib>
#include <map>
#include <optional>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/base/text/input_limits.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/text.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/args/requests.h"

namespace conclave::cli {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

constexpr std::string_view kBlanks = " \t\r";
constexpr std::size_t kLineWordsMax = 40;
// A server takes 128 operations by default.
constexpr std::size_t kTxnLinesMax = 20'000;

Error malformed(const std::string& what, std::string_view line) {
  return {Errc::invalid_argument, abridged_message(what + ": " + std::string(line))};
}

// Reads the escape whose backslash is at `at`, and moves `at` to the last letter of the escape.
std::optional<char> unescape(std::string_view line, std::size_t& at) {
  if (++at >= line.size()) return std::nullopt;
  constexpr std::string_view kLetters = "ntr0\\\"";
  constexpr char kMeanings[] = {'\n', '\t', '\r', '\0', '\\', '"'};
  if (const std::size_t known = kLetters.find(line[at]); known != kLetters.npos)
    return kMeanings[known];
  if (line[at] != 'x' || at + 2 >= line.size()) return std::nullopt;
  const auto byte = parse_integer<unsigned char>(line.substr(at + 1, 2), 16);
  if (!byte) return std::nullopt;
  at += 2;
  return static_cast<char>(*byte);
}

// Reads the text between two quotes. `at` is where the opening quote is, and moves to the character
// after the closing one.
std::optional<std::string> take_quoted(std::string_view line, std::size_t& at) {
  const char quote = line[at++];
  std::string text;
  for (; at < line.size(); ++at) {
    if (line[at] == quote) {
      ++at;
      return text;
    }
    if (line[at] == '\\' && quote == '"') {
      const auto letter = unescape(line, at);
      if (!letter) return std::nullopt;
      text += *letter;
    } else {
      text += line[at];
    }
  }
  return std::nullopt;
}

struct CompareParts {
  std::string target;
  std::string key;
  std::string relation;
  std::string value;
};

// target("key") relation "value"
std::optional<CompareParts> take_apart(std::string_view line) {
  CompareParts parts;
  const std::size_t open = line.find('(');
  if (open == std::string_view::npos) return std::nullopt;
  parts.target = trimmed(line.substr(0, open));
  std::size_t at = line.find_first_not_of(kBlanks, open + 1);
  if (at >= line.size()) return std::nullopt;
  if (line[at] == '"' || line[at] == '\'') {
    auto key = take_quoted(line, at);
    if (!key) return std::nullopt;
    parts.key = std::move(*key);
  } else {
    const std::size_t close = line.find(')', at);
    if (close == std::string_view::npos) return std::nullopt;
    parts.key = line.substr(at, close - at);
    at = close;
  }
  at = line.find_first_not_of(kBlanks, at);
  if (at >= line.size() || line[at] != ')') return std::nullopt;
  auto rest = split_words(line.substr(at + 1));
  if (!rest || rest->size() != 2) return std::nullopt;
  parts.relation = (*rest)[0];
  parts.value = (*rest)[1];
  return parts;
}

}  // namespace

Result<std::vector<std::string>> split_words(std::string_view line) {
  std::vector<std::string> words;
  std::size_t at = 0;
  while ((at = line.find_first_not_of(kBlanks, at)) != std::string_view::npos) {
    std::string word;
    while (at < line.size() && kBlanks.find(line[at]) == std::string_view::npos) {
      if (line[at] == '"' || line[at] == '\'') {
        auto text = take_quoted(line, at);
        if (!text) return malformed("unclosed quote or unknown escape", line);
        word += *text;
      } else {
        word += line[at++];
      }
    }
    if (words.size() == kLineWordsMax) return malformed("more than 40 words", line);
    words.push_back(std::move(word));
  }
  return words;
}

Result<Compare> parse_compare(std::string_view line) {
  const auto parts = take_apart(line);
  if (!parts) return malformed("malformed comparison", line);
  Compare compare;
  compare.set_key(parts->key);
  static const std::map<std::string, Compare::CompareResult> kRelations{{"=", Compare::EQUAL},
                                                                        {"!=", Compare::NOT_EQUAL},
                                                                        {"<", Compare::LESS},
                                                                        {">", Compare::GREATER}};
  if (!kRelations.contains(parts->relation))
    return malformed("malformed comparison (the relation is one of = != < >)", line);
  compare.set_result(kRelations.at(parts->relation));
  const std::string& target = parts->target;
  if (target == "value" || target == "val") {
    compare.set_target(Compare::VALUE);
    compare.set_value(parts->value);
    return compare;
  }
  const auto number = target == "lease" ? parse_lease(parts->value) : parse_number(parts->value);
  if (target == "version" || target == "ver") {
    compare.set_target(Compare::VERSION);
    compare.set_version(number.value_or(0));
  } else if (target == "create" || target == "c") {
    compare.set_target(Compare::CREATE);
    compare.set_create_revision(number.value_or(0));
  } else if (target == "mod" || target == "m") {
    compare.set_target(Compare::MOD);
    compare.set_mod_revision(number.value_or(0));
  } else if (target == "lease") {
    compare.set_target(Compare::LEASE);
    compare.set_lease(number.value_or(0));
  } else {
    return malformed("malformed comparison (unknown target " + target + ")", line);
  }
  if (!number) return malformed("malformed comparison (" + target + " takes a number)", line);
  return compare;
}

Result<RequestOp> parse_operation(std::string_view line) {
  auto words = split_words(line);
  if (!words) return words.error();
  const auto arguments = parse_arguments(
      *words, kv_verbs(), [](const std::string&) { return std::optional<std::string>(); });
  if (!arguments) return malformed("invalid operation (" + arguments.error().message + ")", line);
  RequestOp operation;

  const std::string_view verb = arguments->verb == nullptr ? "" : arguments->verb->name;
  if (verb == "put") {
    if (arguments->operands.size() < 2 && !arguments->get(kIgnoreValueFlag)) {
      return malformed("invalid operation (put needs KEY and VALUE)", line);
    }
    auto request = put_request(*arguments, [] { return std::string(); });
    if (!request) return malformed(request.error().message, line);
    *operation.mutable_request_put() = std::move(*request);
  } else if (verb == "get") {
    auto request = range_request(*arguments);
    if (!request) return malformed(request.error().message, line);
    *operation.mutable_request_range() = std::move(*request);
  } else if (verb == "del") {
    auto request = delete_request(*arguments);
    if (!request) return malformed(request.error().message, line);
    *operation.mutable_request_delete_range() = std::move(*request);
  } else {
    return malformed("invalid operation (it is one of put, get, del)", line);
  }
  return operation;
}

Result<TxnRequest> read_txn(std::istream& input, std::ostream* prompts) {
  TxnRequest request;
  std::string line;
  const auto prompt = [&](std::string_view text) {
    if (prompts != nullptr) *prompts << text << "\n" << std::flush;
  };
  std::optional<Error> flaw;
  std::size_t bytes = 0;
  std::size_t lines = 0;
  const auto next = [&] {
    if (flaw) return false;
    Result<std::string> read = read_limited(input, '\n', bytes);
    if (!read) {
      flaw = read.error();
    } else if (read->empty()) {
      // Refuses an incomplete transaction, since it might lack some of its conditions.
      flaw = Error{Errc::invalid_argument,
                   "the input ends too soon: compares, operations if they hold and operations if "
                   "not each end with an empty line"};
    } else if (++lines > kTxnLinesMax) {
      flaw = Error{Errc::invalid_argument,
                   formatted("the input has more than {} lines", kTxnLinesMax)};
    } else {
      line = *std::move(read);
      bytes += line.size();
    }
    return !flaw && !trimmed(line).empty();
  };
  prompt("compares:");
  while (next()) {
    auto compare = parse_compare(trimmed(line));
    if (!compare) return compare.error();
    *request.add_compare() = std::move(*compare);
  }
  for (const auto& [name, operations] : {std::pair("success", request.mutable_success()),
                                         std::pair("failure", request.mutable_failure())}) {
    prompt(std::string(name) + " requests (get, put, del):");
    while (next()) {
      auto operation = parse_operation(trimmed(line));
      if (!operation) return operation.error();
      *operations->Add() = std::move(*operation);
    }
  }
  if (flaw) return *flaw;
  return request;
}

}  // namespace conclave::cli
