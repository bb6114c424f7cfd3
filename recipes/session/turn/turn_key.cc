#include "conclave/session/turn/turn_key.h"

#include "conclave/base/text/split.h"
#include "conclave/session/key_roots.h"

namespace conclave::session {
namespace {

constexpr const char* kLockTag = "lock";
constexpr const char* kElectionTag = "elect";

bool is_hex(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

}  // namespace

std::string contender_key(std::string_view name, LeaseId lease, TurnKind kind,
                          std::uint64_t nonce) {
  constexpr std::size_t kSuffixMax = 39;
  std::string key = queue_prefix(name);
  key.reserve(key.size() + kSuffixMax);
  key.append(hex(static_cast<std::uint64_t>(lease))).append("+");
  key.append(kind == TurnKind::lock ? kLockTag : kElectionTag).append("-").append(hex(nonce));
  return key;
}

std::optional<TurnKind> kind_of_key(std::string_view prefix, std::string_view key) {
  if (!is_directly_below(prefix, key)) return std::nullopt;
  std::string_view rest = key.substr(prefix.size());
  const std::string_view lease = take_until(rest, '+');
  const std::string_view tag = take_until(rest, '-');
  if (!is_hex(lease) || !is_hex(rest)) return std::nullopt;
  if (tag == kLockTag) return TurnKind::lock;
  return tag == kElectionTag ? std::optional(TurnKind::election) : std::nullopt;
}

bool is_claim_key(const std::string& key, LeaseId lease) {
  const std::string folder = key.substr(0, key.rfind('/') + 1);
  const bool names_lease = key.starts_with(folder + hex(static_cast<std::uint64_t>(lease)));
  if (has_our_tag(folder, key)) return names_lease && !folder.empty();
  if (key.starts_with(roots::kTasks)) return names_lease && folder.ends_with("/claim/");
  if (key.starts_with(roots::kShards)) return folder.ends_with("/member/");
  return key.starts_with(roots::kSemaphores);
}

bool is_reader(std::string_view prefix, const KeyValue& kv) {
  // A substring search is enough: each field has its own line, and "mode" is never the first field.
  return kv.value.contains("\nmode=shared\n") && kind_of_key(prefix, kv.key) == TurnKind::lock;
}

Get read_queue(std::string_view name, SortOrder order, std::int64_t limit) {
  Get get;
  get.key = queue_prefix(name);
  get.range_end = prefix_end(get.key);
  get.limit = limit;
  get.sort_order = order;
  get.sort_target = SortTarget::create_revision;
  return get;
}

}  // namespace conclave::session
