#include "conclave/console/reading/status.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <set>
#include <thread>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/os/stop.h"
#include "conclave/client/client.h"
#include "conclave/console/reading/model.h"
#include "conclave/console/reading/silence_rules.h"
#include "conclave/console/reading/store_reading.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/registry/entries.h"
#include "conclave/session/key_part.h"
#include "conclave/session/wall_clock.h"

namespace conclave::console {
namespace {

constexpr std::int64_t kLookBackRevisions = 100'000;
constexpr std::size_t kLookBackReads = 2'048;
constexpr std::size_t kReadsInRequest = 128;
constexpr std::int64_t kKeysOfGap = 100;
// Limits the vanished items that are shown, because programs may use each name only once.
constexpr std::size_t kVanishedMax = 20;

// Adds the key ranges below `root` that belong to none of `items`. Reading only these gaps keeps
// the cost independent of the number of live instances.
void add_gaps(std::vector<KeyRange>& gaps, const std::string& root, const Items& items,
              const Permissions& permissions) {
  std::set<std::string> ends{prefix_end(root)};
  for (const auto& item : items) {
    ends.insert(std::string(root).append(session::encode_part(item.first)).append("/"));
  }
  std::string begin = root;
  for (const std::string& end : ends) {
    const KeyRange gap{std::exchange(begin, prefix_end(end)), end};
    for (const KeyRange& readable : permissions.reads) {
      KeyRange part = gap.intersection(readable);
      if (!part.is_empty()) gaps.push_back(std::move(part));
    }
  }
}

// Returns the reads that sample the gaps at earlier revisions, the newest revision first.
std::vector<Op> reads_of_history(const Model& model) {
  const StoreState& now = model.cache.state();
  std::vector<KeyRange> gaps;
  add_gaps(gaps, std::string(roots::kElections), now[Section::elections], model.permissions);
  add_gaps(gaps, registry::registry_prefix(), now[Section::services], model.permissions);
  const std::int64_t revision = model.cache.keys().revision;
  std::vector<Op> reads;
  for (std::int64_t back = 1; back < std::min(revision, kLookBackRevisions); back += 1 + back / 4) {
    for (const KeyRange& gap : gaps) {
      if (reads.size() == kLookBackReads) return reads;
      reads.emplace_back(Get{.key = gap.begin,
                             .range_end = gap.end,
                             .limit = kKeysOfGap,
                             .revision = revision - back,
                             .keys_only = true});
    }
  }
  return reads;
}

void record_vanished(Names& names, const std::string& key) {
  const auto add = [](std::vector<std::string>& all, const std::string& name) {
    if (all.size() < kVanishedMax && !std::ranges::contains(all, name)) all.push_back(name);
  };
  // An election's history key is never deleted, so it does not show that the election ran recently.
  const auto name = election::election_of(key);
  if (name && key != election::Keys(*name).history) add(names.elections, *name);
  const auto entry = registry::parse_key(key);
  if (entry && entry->kind == registry::EntryName::Kind::instance) {
    add(names.services, entry->service);
  }
}

// Finds the elections and services that existed at earlier revisions, but are not in `model`. It
// samples older revisions ever more sparsely, so it may miss short-lived items. It blocks, usually
// for a few requests. An error ends the search.
Names find_vanished(Client& client, const Model& model) {
  const std::vector<Op> reads = reads_of_history(model);
  Names names;
  // One compacted revision fails the whole request, so bisect to find the oldest readable revision.
  auto end = reads.end();
  bool is_halving = false;
  for (auto next = reads.begin(); next != end;) {
    const std::ptrdiff_t wanted = is_halving ? (end - next + 1) / 2 : end - next;
    const auto last = next + std::min<std::ptrdiff_t>(wanted, kReadsInRequest);
    Txn txn;
    txn.success.assign(next, last);
    const Result<TxnResult> response = client.txn(std::move(txn));
    if (!response) {
      if (response.error().code != Errc::compacted) break;
      is_halving = true;
      end = last - 1;
      continue;
    }
    for (const OpResult& result : response->results) {
      for (const KeyValue& kv : std::get<GetResult>(result).kvs) record_vanished(names, kv.key);
    }
    next = last;
  }
  return names;
}

Result<void> load_once(Client& client, const Scope& scope, Model& model) {
  Result<Permissions> permissions = read_permissions(client, scope);
  if (!permissions) return permissions.error();
  Result<KeyCache> keys = read_recipe_keys(client, *permissions);
  if (!keys) return keys.error();
  Result<PolledItems> polled = read_polled_items(client, permissions->reads);
  if (!polled) return polled.error();
  model.cache.load(*std::move(keys));
  model.cache.set_polled(*std::move(polled));
  model.cache.refresh(session::wall_clock_ms());
  model.permissions = *std::move(permissions);
  model.is_loaded = true;
  return {};
}

Result<std::vector<std::string>> item_names(Client& client, const summary::Recipe& recipe) {
  if (recipe.names == nullptr) return read_visible_names(client, recipe);
  Result<std::vector<std::string>> names = recipe.names(client);
  const bool lacks_permission = !names && names.error().reason == ErrorReason::missing_right;
  return lacks_permission ? read_visible_names(client, recipe) : names;
}

Result<std::vector<ProblemId>> problem_ids(Client& client, bool of_silences) {
  Model model({});
  if (Result<void> loaded = load_once(client, {}, model); !loaded) return loaded.error();
  model.cache.set_bridges(read_bridges_within(client, model.permissions.reads));
  model.cache.refresh(session::wall_clock_ms());
  std::vector<ProblemId> ids;
  if (of_silences) {
    for (const auto& one : model.cache.state().silences) ids.push_back(one.first);
  } else {
    for (const auto& one : problems_in(model.cache.findings())) ids.push_back(one.first);
  }
  return ids;
}

template <class Item, class Read>
Result<std::vector<Item>> read_within(Duration timeout, Read read) {
  std::packaged_task<Result<std::vector<Item>>()> task(std::move(read));
  auto items = task.get_future();
  std::thread reading(std::move(task));
  if (items.wait_for(timeout) == std::future_status::timeout) {
    reading.detach();
    return Error{Errc::timed_out, "the cluster does not answer"};
  }
  reading.join();
  return items.get();
}

}  // namespace

Result<std::vector<std::string>> read_visible_names(Client& client, const summary::Recipe& recipe) {
  const Section section = section_of(recipe);
  Scope scope;
  // The queues of locks and elections may be anywhere.
  if (section > Section::elections) scope.prefixes = {std::string(recipe.root)};
  Model model({});
  if (Result<void> loaded = load_once(client, scope, model); !loaded) return loaded.error();
  std::vector<std::string> names;
  for (const auto& [name, item] : model.cache.state()[section]) names.push_back(name);
  return names;
}

Result<std::unique_ptr<Model>> read_status(Client& client, const InformerOptions& options) {
  auto cluster = std::async(std::launch::async | std::launch::deferred,
                            [&client] { return read_cluster(client, {}); });
  auto model = std::make_unique<Model>(options.expected);
  StateCache& cache = model->cache;
  if (const Result<void> loaded = load_once(client, options.scope, *model)) {
    cache.set_vanished(find_vanished(client, *model));
    cache.set_bridges(read_bridges_within(client, model->permissions.reads));
    cache.set_expiries(read_expiries(client, cache.detached_leases(0)));
  } else if (loaded.error().code == Errc::permission_denied) {
    return loaded.error();
  } else {
    cache.set_error(loaded.error(), 0);
  }
  cache.set_cluster(cluster.get());
  cache.refresh(session::wall_clock_ms());
  return model;
}

Result<void> watch_status(Client& client, const InformerOptions& options,
                          const std::stop_token& stop,
                          const std::function<std::string(const Model&)>& format,
                          const std::function<bool(const std::string&)>& show) {
  const Informer informer(client, options);
  informer.wait_for_first_read(stop);
  for (; !stop.stop_requested(); sleep_for(std::chrono::milliseconds(200), stop)) {
    const auto text = informer.with_model([&format](const Model& model) -> Result<std::string> {
      if (const auto& error = model.error(); error && model.needs_login) return *error;
      return format(model);
    });
    if (!text) return text.error();
    if (!text->empty() && !show(*text)) break;
  }
  return {};
}

Result<std::vector<std::string>> read_item_names(Client client, const summary::Recipe& recipe,
                                                 Duration timeout) {
  return read_within<std::string>(
      timeout, [own = std::move(client), &recipe]() mutable { return item_names(own, recipe); });
}

Result<std::vector<ProblemId>> read_problem_ids(Client client, bool of_silences, Duration timeout) {
  return read_within<ProblemId>(timeout, [own = std::move(client), of_silences]() mutable {
    return problem_ids(own, of_silences);
  });
}

}  // namespace conclave::console
