#include "conclave/console/reading/vanished.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/election/standing/entries.h"
#include "conclave/registry/entries.h"
#include "conclave/session/key_part.h"

namespace conclave::console {
namespace {

constexpr std::int64_t kLookBackRevisions = 100'000;
constexpr std::size_t kLookBackReads = 2'048;
constexpr std::size_t kReadsInRequest = 128;
constexpr std::int64_t kKeysOfGap = 100;
// Programs that use a name only once would fill the screen.
constexpr std::size_t kVanishedMax = 20;

// The ranges below `root` between the keys of these items. Reading only those keeps the cost from
// growing with the instances that are there.
void add_gaps(std::vector<KeyRange>& gaps, const std::string& root, const Items& items,
              const Rights& rights) {
  std::set<std::string> ends{prefix_end(root)};
  for (const auto& item : items) {
    ends.insert(std::string(root).append(session::encode_part(item.first)).append("/"));
  }
  std::string begin = root;
  for (const std::string& end : ends) {
    const KeyRange gap{std::exchange(begin, prefix_end(end)), end};
    for (const KeyRange& readable : rights.reads) {
      KeyRange part = gap.intersection(readable);
      if (!part.is_empty()) gaps.push_back(std::move(part));
    }
  }
}

// The newest first.
std::vector<Op> reads_of_history(const Model& model) {
  const StoreState& now = model.cache.state();
  std::vector<KeyRange> gaps;
  add_gaps(gaps, std::string(election::kElectionsRoot), now[Section::elections], model.rights);
  add_gaps(gaps, registry::registry_prefix(), now[Section::services], model.rights);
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
    if (all.size() < kVanishedMax && std::ranges::count(all, name) == 0) all.push_back(name);
  };
  // An election's memory stays for ever, so it does not show that the election ran recently.
  const auto name = election::election_of(key);
  if (name && key != election::Keys(*name).memory) add(names.elections, *name);
  const auto entry = registry::parse_key(key);
  if (entry && entry->kind == registry::EntryName::Kind::instance) {
    add(names.services, entry->service);
  }
}

}  // namespace

Names find_vanished(Client& client, const Model& model) {
  const std::vector<Op> reads = reads_of_history(model);
  Names names;
  // One compacted revision fails the whole request, so the last good one is found by halving.
  auto end = reads.end();
  bool is_halving = false;
  for (auto next = reads.begin(); next != end;) {
    const std::ptrdiff_t wanted = is_halving ? (end - next + 1) / 2 : end - next;
    const auto last = next + std::min<std::ptrdiff_t>(wanted, kReadsInRequest);
    Txn txn;
    txn.success.assign(next, last);
    const Result<TxnResult> answer = client.txn(std::move(txn));
    if (!answer) {
      if (answer.error().code != Errc::compacted) break;
      is_halving = true;
      end = last - 1;
      continue;
    }
    for (const OpResult& result : answer->results) {
      for (const KeyValue& kv : std::get<GetResult>(result).kvs) record_vanished(names, kv.key);
    }
    next = last;
  }
  return names;
}

}  // namespace conclave::console
