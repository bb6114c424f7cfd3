#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/check.h"
#include "conclave/base/text/url.h"
#include "conclave/front/grpc/grpc_head.h"
#include "conclave/front/grpc/inflate.h"
#include "conclave/front/http/head_rules.h"
#include "conclave/front/json/json_message.h"
#include "conclave/front/json/json_request.h"
#include "conclave/front/json/json_values.h"

#include "tests/unit/fuzz/parsers.h"

namespace conclave::fuzz {
namespace {

void try_percent_coding(std::string_view text) {
  const std::string encoded = percent_encoded(text, "%");
  for (const char byte : encoded) {
    CONCLAVE_CHECK(byte >= ' ' && byte <= '~', "a byte that no header field may have");
  }
  CONCLAVE_CHECK(percent_decoded(encoded) == text, "a text that changes on its way");
  CONCLAVE_CHECK(percent_decoded(text).size() <= text.size(), "a text that grows");
}

void try_head(std::string_view text) {
  front::HeadRules rules;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    const std::size_t colon = std::min(line.find(':', 1), line.size());
    rules.add(line.substr(0, colon), line.substr(std::min(line.size(), colon + 1)));
  }
  rules.is_kept();
}

std::vector<std::string> values_of(std::string_view text, std::size_t piece_bytes) {
  front::JsonValues values;
  std::vector<std::string> all;
  while (!text.empty()) {
    const std::string_view piece = text.substr(0, piece_bytes);
    values.add(piece);
    text.remove_prefix(piece.size());
    while (auto value = values.next()) all.push_back(*std::move(value));
  }
  all.emplace_back(values.rest());
  return all;
}

// What is understood is written as it is understood.
void try_json(std::string_view text) {
  const std::vector<std::string> values = values_of(text, SIZE_MAX);
  CONCLAVE_CHECK(values_of(text, 1) == values, "the values depend on the pieces");
  const google::protobuf::Descriptor& type = *etcdserverpb::TxnRequest::descriptor();
  for (const std::string& value : values) {
    const auto message = front::message_of_json(value, type);
    if (!message) continue;
    const auto json = front::json_of_message(*message, type);
    if (!json) continue;  // nested too deeply
    const auto again = front::message_of_json(*json, type);
    CONCLAVE_CHECK(again, "a text that is written but not understood");
    // The encoding has the fields in the order of the text, so the texts are compared.
    const auto json_again = front::json_of_message(*again, type);
    CONCLAVE_CHECK(json_again && *json_again == *json, "a message that changes on its way");
  }
}

}  // namespace

void try_values(std::string_view bytes) {
  constexpr std::size_t kInflatedBytesMax = 100'000;
  const auto timeout = front::parse_timeout(bytes);
  CONCLAVE_CHECK(!timeout || timeout->count() >= 0, "a time below zero");
  try_percent_coding(bytes);
  try_head(bytes);
  const auto inflated = front::inflated(bytes, kInflatedBytesMax);
  CONCLAVE_CHECK(!inflated || inflated->size() <= kInflatedBytesMax + 1, "more than allowed");
  try_json(bytes);
}

}  // namespace conclave::fuzz
