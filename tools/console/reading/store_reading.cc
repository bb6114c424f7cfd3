#include "conclave/console/reading/store_reading.h"

#include <algorithm>
#include <memory>
#include <span>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/text/numbers.h"
#include "conclave/client/api_call.h"
#include "conclave/lock/lock_list.h"
#include "conclave/machine/actions.h"
#include "conclave/registry/entries.h"
#include "conclave/session/await.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/wall_clock.h"

namespace conclave::console {
namespace {

constexpr std::size_t kOperationsInTxn = 100;  // a store takes 128 by default
constexpr std::size_t kValuesInRequest = 2'000;
constexpr std::size_t kLeasesAtOnce = 100;
constexpr int kReadAttempts = 3;

// A store for list_locks(), which scans all key names and then reads the contenders. It confines
// the scan to one range and revision, and caches the results, so that no second scan is needed.
class CachingStore final : public PartialStore {
 public:
  CachingStore(Store& store, const KeyRange& range, KeyCache& cached)
      : PartialStore(store.executor()), store_(store), range_(range), cached_(cached) {}

  void get(Get get, Instant deadline, Done<GetResult> done) override {
    const KeyRange range = range_.intersection(KeyRange::of_request(get.key, get.range_end));
    get.key = range.request_key();
    get.range_end = range.request_end();
    get.revision = cached_.revision;
    const bool keys_only = get.keys_only;
    store_.get(std::move(get), deadline,
               [this, keys_only, done = std::move(done)](Result<GetResult> read) {
                 if (read) keys_only ? take_names(read->kvs) : take_values(read->kvs);
                 done(std::move(read));
               });
  }
  void leases(Instant deadline, Done<std::vector<LeaseId>> done) override {
    store_.leases(deadline, std::move(done));
  }

  void take_values(const std::vector<KeyValue>& kvs) {
    for (const KeyValue& kv : kvs) {
      if (owner_of(kv)) cached_.values.emplace_hint(cached_.values.end(), kv.key, kv);
    }
  }
  // Returns key ranges that contain all the recipes' keys, and no other keys.
  const std::vector<KeyRange>& recipe_ranges() const { return recipe_ranges_; }

 private:
  void take_names(const std::vector<KeyValue>& kvs) {
    for (const KeyValue& kv : kvs) {
      if (!owner_by_root(kv.key)) {
        in_last_range_ = 0;
        continue;
      }
      if (in_last_range_++ % kValuesInRequest == 0) recipe_ranges_.push_back({kv.key, ""});
      recipe_ranges_.back().end = kv.key + '\0';
    }
  }

  Store& store_;
  const KeyRange& range_;
  KeyCache& cached_;
  std::vector<KeyRange> recipe_ranges_;
  std::size_t in_last_range_ = 0;
};

KeyRanges without_polled_recipes(KeyRanges ranges) {
  for (const auto& [section, recipe] : kRecipes) {
    if (!recipe.is_polled) continue;
    const KeyRange own = KeyRange::of_prefix(std::string(recipe.root));
    ranges = intersection(ranges, {{"", own.begin}, {own.end, ""}});
  }
  return ranges;
}

// Returns the names of the recipe's items that have a key in the range. Reads one key per item.
Result<std::vector<std::string>> names_within(Client& client, std::string_view root, KeyRange range,
                                              const std::stop_token& stop) {
  std::vector<std::string> names;
  while (!range.is_empty()) {
    const Result<GetResult> read =
        client.get({.key = range.begin, .range_end = range.end, .limit = 1, .keys_only = true},
                   {.stop = stop});
    if (!read) return read.error();
    if (read->kvs.empty()) break;
    const std::string& key = read->kvs.front().key;
    const std::size_t slash = key.find('/', root.size());
    range.begin = slash == key.npos ? key + '\0' : prefix_end(key.substr(0, slash + 1));
    if (slash != key.npos && slash > root.size())
      names.push_back(session::decode_part(key.substr(root.size(), slash - root.size())));
  }
  return names;
}

Result<void> walk(Client& client, const KeyRanges& ranges, KeyCache& keys,
                  const std::stop_token& stop) {
  for (const KeyRange& range : ranges) {
    CachingStore store(client, range, keys);
    if (const Result<LockList> list = list_locks(store); !list) return list.error();
    for (const KeyRange& part : store.recipe_ranges()) {
      const Result<GetResult> read = client.get(
          {.key = part.begin, .range_end = part.end, .revision = keys.revision}, {.stop = stop});
      if (!read) return read.error();
      store.take_values(read->kvs);
    }
  }
  return {};
}

// Asks for many leases at a time, and passes each answer to `take`. Ends at the first error that
// `take` returns.
Result<void> inspect_leases(
    Client& client, std::span<const LeaseId> ids, bool with_keys, const std::stop_token& stop,
    const std::function<Result<void>(LeaseId, const Result<LeaseInfo>&)>& take) {
  using Answers = std::vector<std::pair<LeaseId, Result<LeaseInfo>>>;
  Store& store = client;
  while (!ids.empty()) {
    if (stop.stop_requested()) return Error{Errc::cancelled, "the leases were not read"};
    const std::span<const LeaseId> batch = ids.first(std::min(ids.size(), kLeasesAtOnce));
    ids = ids.subspan(batch.size());
    const auto responses = session::await<Result<Answers>>(store.executor(), [&](const auto& done) {
      const auto all = std::make_shared<Answers>();
      const Instant deadline = store.executor().now() + client.options().request_timeout;
      for (const LeaseId id : batch) {
        store.lease_info(id, with_keys, deadline,
                         [all, done, id, count = batch.size()](Result<LeaseInfo> info) {
                           all->emplace_back(id, std::move(info));
                           if (all->size() == count) done(Result<Answers>(std::move(*all)));
                         });
      }
    });
    if (!responses) return responses.error();
    for (const auto& [id, info] : *responses) {
      if (Result<void> taken = take(id, info); !taken) return taken;
    }
  }
  return {};
}

// Whether the ranges have fewer than `limit` keys outside the recipes' roots. This loads no value.
Result<bool> has_few_other_keys(Client& client, const KeyRanges& ranges, std::int64_t limit,
                                const std::stop_token& stop) {
  std::int64_t others = 0;
  for (const auto& [sign, counted] :
       {std::pair(1, ranges), std::pair(-1, intersection(ranges, recipe_roots()))}) {
    for (const KeyRange& range : counted) {
      const Result<GetResult> read = client.get(
          {.key = range.request_key(), .range_end = range.request_end(), .count_only = true},
          {.stop = stop});
      if (!read) return read.error();
      others += sign * read->count;
    }
  }
  return others < limit;
}

// Returns the keys outside the recipes' roots that look like queue keys of locks or elections.
// Fails with `refused` if scanning the ranges would be cheaper, or with the error of a read.
Result<std::vector<std::string>> contenders_by_lease(Client& client, const KeyRanges& ranges,
                                                     const std::stop_token& stop) {
  std::vector<std::string> found;
  if (intersection(ranges, recipe_roots()) == ranges) return found;
  const Result<std::vector<LeaseId>> ids = client.leases({.stop = stop});
  if (!ids) return ids.error();
  if (ids->size() > kLeasesAtOnce) {
    const Result<bool> few = has_few_other_keys(client, ranges, std::ssize(*ids), stop);
    if (!few) return few.error();
    if (*few) return Error{Errc::refused, "there are more leases than keys"};
  }
  const auto take = [&](LeaseId id, const Result<LeaseInfo>& info) -> Result<void> {
    if (!info) return info.error().code == Errc::not_found ? Result<void>() : info.error();
    for (const std::string& key : info->keys) {
      // When another client's lock is broken, its key moves to a new lease with no other keys. The
      // key's name still has the original lease id.
      const auto named = leading_integer<LeaseId>(key.substr(key.rfind('/') + 1), 16);
      const LeaseId lease = named != 0 && info->keys.size() == 1 ? named : id;
      if (owner_by_root(key) || !owner_of({.key = key, .lease = lease})) continue;
      if (covers(ranges, KeyRange::of_request(key, ""))) found.push_back(key);
    }
    return {};
  };
  if (auto read = inspect_leases(client, *ids, /*with_keys=*/true, stop, take); !read)
    return read.error();
  return found;
}

Result<KeyCache> read_recipe_keys_once(Client& client, const KeyRanges& ranges,
                                       const std::stop_token& stop) {
  const Result<std::int64_t> revision = probe_ranges(client, ranges, {.stop = stop});
  if (!revision) return revision.error();
  KeyCache keys{.revision = *revision, .cluster_id = client.store().cluster_id()};
  const Result<std::vector<std::string>> contenders = contenders_by_lease(client, ranges, stop);
  if (!contenders && machine::is_transient(contenders.error().code)) return contenders.error();
  const KeyRanges walked =
      without_polled_recipes(contenders ? intersection(ranges, recipe_roots()) : ranges);
  if (Result<void> read = walk(client, walked, keys, stop); !read) return read.error();
  for (std::size_t next = 0; contenders && next < contenders->size();) {
    Txn txn;
    for (; next < contenders->size() && txn.success.size() < kOperationsInTxn; ++next) {
      txn.success.emplace_back(Get{.key = (*contenders)[next], .revision = keys.revision});
    }
    const Result<TxnResult> read = client.txn(std::move(txn), {.stop = stop});
    if (!read) return read.error();
    for (const OpResult& result : read->results) {
      for (const KeyValue& kv : std::get<GetResult>(result).kvs) {
        if (owner_of(kv)) keys.values.emplace(kv.key, kv);
      }
    }
  }
  return keys;
}

// Returns the key's namespace, which is the text before a recipe's root, or "" if there is none.
std::string namespace_of(const std::string& key) {
  for (const roots::Root& root : roots::kAll) {
    if (const std::size_t at = key.find(root.prefix); at != key.npos) return key.substr(0, at);
  }
  return "";
}

// Finds the namespaces in use by sampling key names. If one folder fills a page, its remaining keys
// are skipped, as a namespace's roots sort first. An error ends the search.
std::vector<std::string> find_namespaces(Client& client, const KeyRanges& ranges,
                                         const std::stop_token& stop) {
  constexpr int kPagesMax = 32;
  std::vector<std::string> found;
  int pages = 0;
  const Instant slow_after = BootClock::now() + std::chrono::milliseconds(200);
  for (KeyRange range : ranges) {
    Get page{.range_end = range.request_end(), .limit = 32, .keys_only = true};
    while (!range.is_empty() && !covers(recipe_roots(), range) && pages++ < kPagesMax) {
      page.key = range.request_key();
      const Result<GetResult> read = client.get(page, {.stop = stop});
      if (!read) return found;
      for (const KeyValue& kv : read->kvs) {
        const std::string own = namespace_of(kv.key);
        if (!own.empty() && !std::ranges::contains(found, own)) found.push_back(own);
      }
      // etcd counts all remaining keys for each page, which is slow in a large store.
      if (!read->more || (read->count > 20'000 && BootClock::now() > slow_after)) break;
      const std::string& last = read->kvs.back().key;
      const std::string both(last.begin(), std::ranges::mismatch(last, read->kvs[0].key).in1);
      const std::size_t slash = pages < kPagesMax / 2 ? both.rfind('/') : both.find('/', 1);
      const std::string folder = both.substr(0, slash == 0 || slash == both.npos ? 2 : slash + 1);
      range.begin = folder.size() < 2 ? last + '\0' : prefix_end(folder);
      if (!found.empty() && last.starts_with(found.back())) range.begin = prefix_end(found.back());
    }
  }
  return found;
}

}  // namespace

Result<Permissions> read_permissions(Client& client, const Scope& scope,
                                     const std::stop_token& stop) {
  const CallOptions options{.stop = stop};
  const KeyRanges wanted = scope.ranges();
  KeyRanges tried = scope.prefixes.empty() ? recipe_roots() : wanted;
  tried.push_back(silence_keys().front());
  const Result<inspect::Grants> permissions =
      inspect::read_grants(client, merged(std::move(tried)), options);
  if (!permissions) return permissions.error();
  // Read the silences even outside --prefixes. Skip them without permission, to avoid a warning.
  KeyRanges within = intersection(permissions->reads, silence_keys());
  within.append_range(wanted);
  within = merged(std::move(within));
  return Permissions{intersection(permissions->reads, within),
                     intersection(permissions->writes, within),
                     permissions->is_of_login ? wanted : scope.browsable_without_login(), within};
}

Result<KeyCache> read_recipe_keys(Client& client, const Permissions& permissions,
                                  const std::stop_token& stop) {
  for (int attempt = 1;; ++attempt) {
    Result<KeyCache> keys = read_recipe_keys_once(client, permissions.reads, stop);
    if (keys) keys->visibility = {permissions.reads, permissions.scope};
    if (keys) keys->namespaces = find_namespaces(client, permissions.reads, stop);
    if (keys || keys.error().code != Errc::compacted || attempt == kReadAttempts) return keys;
  }
}

Result<PolledItems> read_polled_items(Client& client, const KeyRanges& ranges,
                                      const std::stop_token& stop) {
  PolledItems items;
  for (const auto& [section, recipe] : kRecipes) {
    if (!recipe.is_polled) continue;
    const KeyRanges own = intersection(ranges, {KeyRange::of_prefix(std::string(recipe.root))});
    for (const KeyRange& range : own) {
      const Result<std::vector<std::string>> names = names_within(client, recipe.root, range, stop);
      if (!names) return names.error();
      for (const std::string& name : *names) {
        if (!covers(own, KeyRange::of_prefix(recipe.prefixes_of(name).front()))) continue;
        auto item = recipe.read(client, name, nullptr, session::wall_clock_ms());
        if (!item && machine::is_transient(item.error().code)) return item.error();
        if (item || item.error().code != Errc::not_found)
          items.emplace(std::pair(section, name), std::move(item));
      }
    }
  }
  return items;
}

std::map<LeaseId, std::int64_t> read_expiries(Client& client, const std::vector<LeaseId>& leases,
                                              const std::stop_token& stop) {
  std::map<LeaseId, std::int64_t> expires_ms;
  const auto take = [&](LeaseId id, const Result<LeaseInfo>& info) -> Result<void> {
    if (!info) return machine::is_transient(info.error().code) ? info.error() : Result<void>();
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(info->remaining);
    if (left.count() >= 0) expires_ms[id] = session::wall_clock_ms() + left.count();
    return {};
  };
  static_cast<void>(inspect_leases(client, leases, /*with_keys=*/false, stop, take));
  return expires_ms;
}

registry::BridgeReport read_bridges_within(Client& client, const KeyRanges& ranges) {
  if (ranges.empty()) return {};
  registry::BridgeReport report = registry::read_bridge_reports(client);
  const auto is_outside = [&ranges](const auto& one) {
    const std::string prefix =
        one.first.empty() ? registry::registry_prefix() : registry::service_prefix(one.first);
    return !covers(ranges, KeyRange::of_request(prefix, ""));
  };
  std::erase_if(report.missing, is_outside);
  std::erase_if(report.stuck, is_outside);
  return report;
}

Result<void> check_password(Client& client, const std::string& user, const std::string& password,
                            const std::stop_token& stop) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(user);
  request.set_password(password);
  const auto reply = client::call<api::AuthenticateCall>(client, request, {.stop = stop});
  return reply ? Result<void>() : reply.error();
}

Result<void> check_open_to_all(Client& client, const std::stop_token& stop) {
  const Result<void> tried = check_password(client, "", "", stop);
  if (tried || tried.error().code == Errc::permission_denied) {
    return Error{Errc::permission_denied, "authentication is on: log in",
                 ErrorReason::login_required};
  }
  return tried.error().reason == ErrorReason::authentication_off ? Result<void>() : tried;
}

}  // namespace conclave::console
