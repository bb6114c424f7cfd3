#include "conclave/cli/args/requests.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::cli {
namespace {

using etcdserverpb::RangeRequest;

constexpr Flag kGetFlags[] = {
    {.name = "prefix", .help = "all keys that begin with KEY", .excludes = "from-key RANGE_END"},
    {.name = "from-key", .help = "all keys from KEY on", .excludes = "RANGE_END"},
    {.name = "limit",
     .kind = ValueKind::number,
     .fallback = "0",
     .help = "print at most N keys; 0 means all"},
    {.name = "rev", .kind = ValueKind::number, .fallback = "0", .help = "as of this revision"},
    {.name = "order", .kind = ValueKind::word, .help = "ASCEND or DESCEND"},
    {.name = "sort-by", .kind = ValueKind::word, .help = "KEY, VERSION, CREATE, MODIFY or VALUE"},
    {.name = "keys-only", .help = "without the values"},
    {.name = "count-only", .help = "only how many there are"},
    {.name = "print-value-only", .help = "only the values (with -w simple)"},
    {.name = "consistency",
     .kind = ValueKind::word,
     .fallback = "l",
     .help =
         "l (linearizable) reads the latest data; s (serializable) asks one member, whose data may "
         "be old"},
};
constexpr Flag kPutFlags[] = {
    {.name = "lease",
     .kind = ValueKind::word,
     .fallback = "0",
     .help = "lease to attach, hexadecimal"},
    {.name = "prev-kv", .help = "print what was there before"},
    {.name = "ignore-value", .help = "keep the value, change the lease", .excludes = "VALUE"},
    {.name = "ignore-lease", .help = "keep the lease, change the value"},
};
constexpr Flag kDelFlags[] = {
    {.name = "prefix", .help = "all keys that begin with KEY", .excludes = "from-key RANGE_END"},
    {.name = "from-key", .help = "all keys from KEY on", .excludes = "RANGE_END"},
    {.name = "prev-kv", .help = "print what was deleted"},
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

std::string upper(std::string text) {
  std::transform(text.begin(), text.end(), text.begin(),
                 [](unsigned char letter) { return static_cast<char>(std::toupper(letter)); });
  return text;
}

Result<void> set_sorting(const Arguments& arguments, RangeRequest& request) {
  const std::string order = upper(arguments.text("order"));
  const std::string target = upper(arguments.text("sort-by"));
  if (order == "ASCEND") {
    request.set_sort_order(RangeRequest::ASCEND);
  } else if (order == "DESCEND") {
    request.set_sort_order(RangeRequest::DESCEND);
  } else if (!order.empty()) {
    return usage_error("--order takes ASCEND or DESCEND, not \"" + arguments.text("order") + "\"");
  } else if (!target.empty()) {
    request.set_sort_order(RangeRequest::ASCEND);
  }
  const std::pair<const char*, RangeRequest::SortTarget> targets[] = {
      {"", RangeRequest::KEY},
      {"KEY", RangeRequest::KEY},
      {"VERSION", RangeRequest::VERSION},
      {"CREATE", RangeRequest::CREATE},
      {"MODIFY", RangeRequest::MOD},
      {"VALUE", RangeRequest::VALUE}};
  for (const auto& [name, value] : targets) {
    if (target != name) continue;
    request.set_sort_target(value);
    return {};
  }
  return usage_error("--sort-by takes KEY, VERSION, CREATE, MODIFY or VALUE, not \"" +
                     arguments.text("sort-by") + "\"");
}

}  // namespace

std::span<const Verb> kv_verbs() {
  return kVerbs;
}

KeyRange key_range(const Arguments& arguments, std::size_t key_index) {
  const std::string& key = arguments.operands.at(key_index);
  if (arguments.operands.size() > key_index + 1) return {key, arguments.operands[key_index + 1]};
  const bool prefix = arguments.is_set("prefix");
  const bool from_key = arguments.takes("from-key") && arguments.is_set("from-key");
  if (!prefix && !from_key) return {key, ""};
  const std::string everything(1, '\0');
  if (key.empty()) return {everything, everything};
  return {key, prefix ? prefix_end(key) : everything};
}

Result<bool> is_linearizable(const Arguments& arguments) {
  const std::string consistency = arguments.text("consistency");
  if (consistency == "l" || consistency == "s") return consistency == "l";
  return usage_error("--consistency takes l or s, not \"" + consistency + "\"");
}

Result<RangeRequest> range_request(const Arguments& arguments) {
  const KeyRange range = key_range(arguments);
  RangeRequest request;
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  request.set_limit(arguments.number("limit"));
  request.set_revision(arguments.number("rev"));
  request.set_keys_only(arguments.is_set("keys-only"));
  request.set_count_only(arguments.is_set("count-only"));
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
  const auto lease = parse_lease(arguments.text("lease"));
  if (!lease) {
    return usage_error("--lease takes a hexadecimal lease id, not \"" + arguments.text("lease") +
                       "\"");
  }
  request.set_lease(*lease);
  request.set_prev_kv(arguments.is_set("prev-kv"));
  request.set_ignore_value(arguments.is_set("ignore-value"));
  request.set_ignore_lease(arguments.is_set("ignore-lease"));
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
  const KeyRange range = key_range(arguments);
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  request.set_prev_kv(arguments.is_set("prev-kv"));
  return request;
}

}  // namespace conclave::cli
