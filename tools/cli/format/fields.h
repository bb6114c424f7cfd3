#pragma once

#include <concepts>
#include <string>
#include <string_view>

#include "conclave/api/rpc.pb.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {

// These functions format the lines of `--write-out fields`, which have the form `"Name" : value`.

inline std::string unquoted_field(std::string_view name, std::string_view value) {
  return std::string("\"").append(name).append("\" : ").append(value).append("\n");
}
inline std::string field(std::string_view name, std::string_view text) {
  return unquoted_field(name, go_quoted(text));
}
template <std::integral Number>
std::string field(std::string_view name, Number number) {
  return unquoted_field(name, std::to_string(number));
}
inline std::string bool_field(std::string_view name, bool value) {
  return unquoted_field(name, value ? "true" : "false");
}

inline std::string repeated_field(std::string_view name,
                                  const google::protobuf::RepeatedPtrField<std::string>& texts) {
  std::string out;
  for (const std::string& text : texts) out += field(name, text);
  return out;
}

inline std::string header_fields(const etcdserverpb::ResponseHeader& header) {
  return field("ClusterID", header.cluster_id()) + field("MemberID", header.member_id()) +
         field("Revision", header.revision()) + field("RaftTerm", header.raft_term());
}

}  // namespace conclave::cli
