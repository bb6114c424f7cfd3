#include "conclave/console/reading/key_cache.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::console {
namespace {

// Runs each task at once, on the caller's thread.
class ImmediateExecutor final : public Executor {
 public:
  Instant now() const override { return BootClock::now(); }
  void post(Task task) override { task(); }
  TimerId run_at(Instant, Task) override { return 0; }
  void cancel(TimerId) override {}
};

Executor& immediate_executor() {
  static ImmediateExecutor executor;
  return executor;
}

}  // namespace

std::optional<Owner> owner_by_root(std::string_view key) {
  if (key.starts_with(roots::kSilences)) return Owner{Section::cluster};
  for (const auto& [section, recipe] : kRecipes) {
    if (recipe.root.empty() || recipe.is_polled || !key.starts_with(recipe.root)) continue;
    key.remove_prefix(recipe.root.size());
    const std::size_t slash = key.find('/');
    if (slash == std::string_view::npos || slash == 0) break;
    if (!recipe.data_folder.empty() && key.substr(slash + 1).starts_with(recipe.data_folder)) break;
    return Owner{section == Section::elections ? Section::locks : section,
                 session::decode_part(key.substr(0, slash))};
  }
  return std::nullopt;
}

std::optional<Owner> owner_of(const KeyValue& kv) {
  if (std::optional<Owner> owner = owner_by_root(kv.key)) return owner;
  const std::size_t slash = kv.key.rfind('/');
  if (kv.lease == 0 || slash == std::string::npos || slash == 0) return std::nullopt;
  const std::string_view key = kv.key;
  // As in list_locks(), nested keys below a "+" root belong to other recipes.
  if (key.starts_with('+') && key.find('/') != slash) return std::nullopt;
  const std::size_t digits = std::min(key.find_first_not_of('0', slash + 1), key.size());
  const bool may_contend = session::has_our_tag(key.substr(0, slash + 1), key) ||
                           key.substr(digits) == hex(static_cast<std::uint64_t>(kv.lease));
  if (!may_contend && !session::is_broken(kv.value) && !session::is_broken_leader(kv))
    return std::nullopt;
  return Owner{Section::locks, kv.key.substr(0, slash)};
}

const KeyValue& KeyCache::entry(std::string_view key) const {
  static const KeyValue none;
  const auto found = values.find(key);
  return found == values.end() ? none : found->second;
}

CachedStore::CachedStore(const KeyCache& cached, std::string leased_prefix)
    : PartialStore(immediate_executor()),
      cached_(cached),
      leased_prefix_(std::move(leased_prefix)) {}

Result<GetResult> CachedStore::read(const Get& get) const {
  const KeyRange range = KeyRange::of_request(get.key, get.range_end);
  if (!covers(cached_.visibility.reads, range)) {
    return Error{Errc::permission_denied, cached_.visibility.why_hidden(get.key),
                 ErrorReason::missing_right};
  }
  if (get.revision != 0 && get.revision != cached_.revision) {
    return Error{Errc::compacted, "the console keeps only the newest revision"};
  }
  GetResult result;
  result.revision = cached_.revision;
  for (auto each = cached_.values.lower_bound(range.begin);
       each != cached_.values.end() && range.is_before_end(each->first); ++each) {
    result.kvs.push_back(each->second);
  }
  if (get.sort_target == SortTarget::create_revision) {
    std::ranges::stable_sort(result.kvs, {}, &KeyValue::create_revision);
  }
  if (get.sort_order == SortOrder::descending) std::ranges::reverse(result.kvs);
  result.count = std::ssize(result.kvs);
  result.more = get.limit > 0 && result.count > get.limit;
  if (result.more) result.kvs.resize(static_cast<std::size_t>(get.limit));
  return result;
}

void CachedStore::get(Get get, Instant /*deadline*/, Done<GetResult> done) {
  done(read(get));
}

void CachedStore::txn(Txn txn, Instant /*deadline*/, Done<TxnResult> done) {
  if (!txn.compares.empty()) return refuse(std::move(done));
  TxnResult result{.revision = cached_.revision, .succeeded = true, .results = {}};
  result.results.reserve(txn.success.size());
  for (const Op& op : txn.success) {
    const Get* get = std::get_if<Get>(&op);
    if (get == nullptr) return refuse(std::move(done));
    Result<GetResult> found = read(*get);
    if (!found) return done(found.error());
    result.results.emplace_back(*std::move(found));
  }
  done(std::move(result));
}

void CachedStore::leases(Instant /*deadline*/, Done<std::vector<LeaseId>> done) {
  std::vector<LeaseId> ids;
  for (const KeyValue& kv : cached_.below(leased_prefix_)) {
    const auto fields = session::Fields::of(kv.value);
    ids.push_back(fields.number("broken_lease", kv.lease).value_or(0));
  }
  done(std::move(ids));
}

}  // namespace conclave::console
