#include "conclave/cli/args/requests.h"

#include <utility>

#include <absl/strings/ascii.h>

#include "conclave/base/bytes.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/client/endpoint.h"

namespace conclave::cli {
namespace {

using etcdserverpb::RangeRequest;

constexpr NumberFlag kGetLimitFlag{"limit"};
constexpr NumberFlag kGetRevFlag{"rev"};
constexpr TextFlag kOrderFlag{"order", ValueKind::word};
constexpr TextFlag kSortByFlag{"sort-by", ValueKind::word};
constexpr BooleanFlag kKeysOnlyFlag{"keys-only"};
constexpr TextFlag kLeaseFlag{"lease", ValueKind::word};
constexpr BooleanFlag kIgnoreLeaseFlag{"ignore-lease"};

constexpr Flag kGetFlags[] = {
    {kPrefixFlag, {.help = "all keys that begin with KEY", .excludes = "from-key RANGE_END"}},
    {kFromKeyFlag, {.help = "all keys from KEY on", .excludes = "RANGE_END"}},
    {kGetLimitFlag, {.fallback = "0", .help = "print at most N keys; 0 means all"}},
    {kGetRevFlag, {.fallback = "0", .help = "as of this revision"}},
    {kOrderFlag, {.help = "ASCEND or DESCEND"}},
    {kSortByFlag, {.help = "KEY, VERSION, CREATE, MODIFY or VALUE"}},
    {kKeysOnlyFlag, {.help = "without the values", .excludes = "print-value-only"}},
    {kCountOnlyFlag,
     {.help = "only how many there are", .excludes = "keys-only print-value-only order sort-by"}},
    {kPrintValueOnlyFlag, {.help = "only the values (with -w simple)"}},
    {kConsistencyFlag,
     {.fallback = "l",
      .help = "l (linearizable) reads the latest data; s (serializable) asks one member, whose "
              "data may be old"}},
};
constexpr Flag kPutFlags[] = {
    {kLeaseFlag, {.fallback = "0", .help = "lease to attach, hexadecimal"}},
    {kPrevKvFlag, {.help = "print what was there before"}},
    {kIgnoreValueFlag, {.help = "keep the value, change the lease", .excludes = "VALUE"}},
    {kIgnoreLeaseFlag, {.help = "keep the lease, change the value"}},
};
constexpr Flag kDelFlags[] = {
    {kPrefixFlag, {.help = "all keys that begin with KEY", .excludes = "from-key RANGE_END"}},
    {kFromKeyFlag, {.help = "all keys from KEY on", .excludes = "RANGE_END"}},
    {kPrevKvFlag, {.help = "print what was deleted"}},
};
constexpr Verb kVerbs[] = {
    {.name = "put",
     .operands = "KEY [VALUE]",
     .summary = "write a key",
     .details = "Without VALUE, the value is read from standard input.",
     .example = "  conclave put config/limit 10",
     .flags = kPutFlags},
    {.name = "get",
     .operands = "KEY [RANGE_END]",
     .summary = "read a key, or the keys from KEY up to, not including, RANGE_END",
     .example = "  conclave get --prefix config/",
     .flags = kGetFlags},
    {.name = "del",
     .operands = "KEY [RANGE_END]",
     .summary = "delete a key or a range of keys",
     .example = "  conclave del --prefix config/",
     .flags = kDelFlags},
};

Result<void> set_sorting(const Arguments& arguments, RangeRequest& request) {
  const std::string order = lower_cased(arguments.get(kOrderFlag));
  const std::string target = lower_cased(arguments.get(kSortByFlag));
  if (order == "ascend") {
    request.set_sort_order(RangeRequest::ASCEND);
  } else if (order == "descend") {
    request.set_sort_order(RangeRequest::DESCEND);
  } else if (!order.empty()) {
    return usage_error("--order takes ASCEND or DESCEND, not \"" + arguments.get(kOrderFlag) +
                       "\"");
  } else if (!target.empty()) {
    request.set_sort_order(RangeRequest::ASCEND);
  }
  const std::pair<const char*, RangeRequest::SortTarget> targets[] = {
      {"", RangeRequest::KEY},
      {"key", RangeRequest::KEY},
      {"version", RangeRequest::VERSION},
      {"create", RangeRequest::CREATE},
      {"modify", RangeRequest::MOD},
      {"value", RangeRequest::VALUE}};
  for (const auto& [name, value] : targets) {
    if (target != name) continue;
    request.set_sort_target(value);
    return {};
  }
  return usage_error("--sort-by takes KEY, VERSION, CREATE, MODIFY or VALUE, not \"" +
                     arguments.get(kSortByFlag) + "\"");
}

template <class Request>
Result<void> add_peer_urls(const Arguments& arguments, Request& request) {
  const std::vector<std::string> urls = arguments.list(kPeerUrlsFlag);
  if (urls.empty()) {
    return usage_error(
        "--peer-urls is missing: where the others reach the member, as "
        "http://10.0.0.4:2380");
  }
  for (const std::string& url : urls) {
    const auto parsed = client::parse_endpoint(url);
    if (!parsed || parsed->scheme == client::Endpoint::Scheme::none) {
      return usage_error("--peer-urls takes URLs as http://10.0.0.4:2380, not \"" + url + "\"");
    }
    request.add_peerurls(url);
  }
  return {};
}

}  // namespace

VerbTable kv_verbs() {
  return kVerbs;
}

KeyRange key_range(const Arguments& arguments, std::size_t key_index) {
  const std::string& key = arguments.operands.at(key_index);
  if (arguments.operands.size() > key_index + 1) return {key, arguments.operands[key_index + 1]};
  const bool prefix = arguments.get(kPrefixFlag);
  const bool from_key = arguments.takes(kFromKeyFlag) && arguments.get(kFromKeyFlag);
  if (!prefix && !from_key) return {key, ""};
  const std::string everything(1, '\0');
  if (key.empty()) return {everything, everything};
  return {key, prefix ? prefix_end(key) : everything};
}

Result<bool> is_linearizable(const Arguments& arguments) {
  const std::string consistency = arguments.get(kConsistencyFlag);
  if (consistency == "l" || consistency == "s") return consistency == "l";
  return usage_error("--consistency takes l or s, not \"" + consistency + "\"");
}

Result<RangeRequest> range_request(const Arguments& arguments) {
  const KeyRange range = key_range(arguments);
  RangeRequest request;
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  request.set_limit(arguments.get(kGetLimitFlag));
  request.set_revision(arguments.get(kGetRevFlag));
  request.set_keys_only(arguments.get(kKeysOnlyFlag));
  request.set_count_only(arguments.get(kCountOnlyFlag));
  const auto linearizable = is_linearizable(arguments);
  if (!linearizable) return linearizable.error();
  request.set_serializable(!*linearizable);
  if (auto sorted = set_sorting(arguments, request); !sorted) return sorted.error();
  return request;
}

Result<etcdserverpb::PutRequest> put_request(
    const Arguments& arguments, const std::function<Result<std::string>()>& read_value) {
  etcdserverpb::PutRequest request;
  request.set_key(arguments.operands.at(0));
  const auto lease = parse_lease(arguments.get(kLeaseFlag));
  if (!lease) {
    return usage_error("--lease takes a hexadecimal lease id, not \"" + arguments.get(kLeaseFlag) +
                       "\"");
  }
  request.set_lease(*lease);
  request.set_prev_kv(arguments.get(kPrevKvFlag));
  request.set_ignore_value(arguments.get(kIgnoreValueFlag));
  request.set_ignore_lease(arguments.get(kIgnoreLeaseFlag));
  if (request.ignore_lease() && *lease != 0) {
    return usage_error("--lease and --ignore-lease exclude each other");
  }
  if (arguments.operands.size() > 1) {
    request.set_value(arguments.operands[1]);
  } else if (!request.ignore_value()) {
    Result<std::string> value = read_value();
    if (!value) return value.error();
    request.set_value(*std::move(value));
  }
  return request;
}

Result<etcdserverpb::DeleteRangeRequest> delete_request(const Arguments& arguments) {
  // An empty key mostly comes from a variable that is not set.
  if (arguments.operands.at(0).empty() && arguments.get(kPrefixFlag)) {
    return usage_error("the prefix is empty; to delete all keys, use: del --from-key ''");
  }
  const KeyRange range = key_range(arguments);
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  request.set_prev_kv(arguments.get(kPrevKvFlag));
  return request;
}

Result<etcdserverpb::AuthRoleGrantPermissionRequest> grant_permission_request(
    const Arguments& arguments) {
  const KeyRange range = key_range(arguments, 2);
  const bool has_end = !range.range_end.empty() && range.range_end != std::string(1, '\0');
  if (range.key.empty() && range.range_end.empty()) {
    return usage_error("KEY is empty, so this would grant nothing; for all keys, add --prefix");
  }
  if (has_end && range.range_end <= range.key) {
    return usage_error("RANGE_END does not come after KEY, so this would grant nothing");
  }
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(arguments.operands.at(0));
  authpb::Permission& permission = *request.mutable_perm();
  permission.set_key(range.key);
  permission.set_range_end(range.range_end);
  const std::string& type = arguments.operands.at(1);
  authpb::Permission::Type parsed{};
  if (!authpb::Permission::Type_Parse(absl::AsciiStrToUpper(type), &parsed))
    return usage_error("TYPE is read, write or readwrite, not \"" + type + "\"");
  permission.set_permtype(parsed);
  return request;
}

Result<etcdserverpb::AuthRoleRevokePermissionRequest> revoke_permission_request(
    const Arguments& arguments) {
  const KeyRange range = key_range(arguments, 1);
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(arguments.operands.at(0));
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  return request;
}

Result<std::uint64_t> member_operand(const Arguments& arguments) {
  const std::string& text = arguments.operands.at(0);
  const auto member = parse_member(text);
  if (member) return *member;
  return usage_error("ID is a member's hexadecimal id, as conclave member list prints it, not \"" +
                     text + "\"");
}

Result<etcdserverpb::MemberListRequest> member_list_request(const Arguments& arguments) {
  const auto linearizable = is_linearizable(arguments);
  if (!linearizable) return linearizable.error();
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(*linearizable);
  return request;
}

Result<etcdserverpb::MemberAddRequest> member_add_request(const Arguments& arguments) {
  const std::string& name = arguments.operands.at(0);
  if (name.empty() || name.find_first_of("=,") != std::string::npos) {
    return usage_error(
        "NAME is what the member will be started with as --name, without = and commas, "
        "not \"" +
        name + "\"");
  }
  etcdserverpb::MemberAddRequest request;
  if (auto added = add_peer_urls(arguments, request); !added) return added.error();
  request.set_islearner(arguments.get(kLearnerFlag));
  request.set_late_vote(true);
  return request;
}

Result<etcdserverpb::MemberUpdateRequest> member_update_request(const Arguments& arguments) {
  const auto member = member_operand(arguments);
  if (!member) return member.error();
  etcdserverpb::MemberUpdateRequest request;
  request.set_id(*member);
  if (auto added = add_peer_urls(arguments, request); !added) return added.error();
  return request;
}

}  // namespace conclave::cli
