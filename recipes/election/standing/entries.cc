#include "conclave/election/standing/entries.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/election/planted_bugs.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

constexpr std::string_view kCandidateTag = "+elect-";

std::optional<Mark> mark_about(const Snapshot& snapshot, const KeyValue& kv) {
  std::optional<Mark> mark = Mark::decode(kv.value);
  if (mark && snapshot.is_head(mark->key)) return mark;
  return std::nullopt;
}

}  // namespace

Keys::Keys(std::string_view name)
    : queue(session::queue_prefix(name)),
      root(std::string(kElectionsRoot) + session::encode_part(name) + "/"),
      entries(root + "c/"),
      signals(root + "s/"),
      ready(signals + "ready"),
      request(signals + "request"),
      given(signals + "given") {}

std::string Keys::entry(LeaseId lease, std::uint32_t id) const {
  return entries + hex(static_cast<std::uint64_t>(lease)) + "-" + hex(id);
}

std::string Keys::entry_of(std::string_view queue_key) const {
  if (!session::has_our_tag(queue, queue_key)) return {};
  const std::string_view rest = queue_key.substr(queue.size());
  const std::size_t tag = rest.find(kCandidateTag);
  if (tag == std::string_view::npos) return {};
  std::uint64_t nonce = 0;
  std::from_chars(rest.data() + tag + kCandidateTag.size(), rest.data() + rest.size(), nonce, 16);
  return entries + std::string(rest.substr(0, tag)) + "-" + hex(nonce >> 32);
}

std::optional<std::string> election_of(std::string_view key) {
  const std::size_t last = key.rfind('/');
  if (last == std::string_view::npos || last == 0) return std::nullopt;
  if (key.starts_with(kElectionsRoot)) {
    const std::string_view rest = key.substr(kElectionsRoot.size());
    const std::size_t end = rest.find('/');
    if (end == 0 || end == std::string_view::npos) return std::nullopt;
    if (!rest.substr(end).starts_with("/c/")) return std::nullopt;
    return session::decode_part(rest.substr(0, end));
  }
  if (key.find(kCandidateTag, last) == std::string_view::npos) return std::nullopt;
  if (!session::has_our_tag(key.substr(0, last + 1), key)) return std::nullopt;
  return std::string(key.substr(0, last));
}

std::string Entry::encode() const {
  session::Fields fields;
  if (rank) fields.set("priority", *rank);
  if (changing) fields.set("changing", 1);
  if (preempts) fields.set("preempts", 1);
  if (!hindrance.empty()) fields.set("hindrance", hindrance);
  return process.encode() + fields.encode();
}

std::optional<Entry> Entry::decode(std::string_view value) {
  const std::optional<session::Fields> fields = session::Fields::decode(value);
  std::optional<HolderInfo> process = HolderInfo::decode(value);
  if (!fields || !process) return std::nullopt;
  return Entry{.process = std::move(*process),
               .rank = fields->has("priority") ? fields->number("priority") : std::nullopt,
               .changing = fields->has("changing"),
               .preempts = fields->has("preempts"),
               .hindrance = fields->text("hindrance")};
}

std::string Mark::encode() const {
  session::Fields fields;
  fields.set("key", key);
  if (!to.empty()) fields.set("to", to);
  if (by_operator) fields.set("by", "operator");
  if (round != 0) fields.set("round", round);
  if (!outcome.empty()) fields.set("outcome", outcome);
  if (since_ms != 0) fields.set("since_ms", since_ms);
  return fields.encode();
}

std::optional<Mark> Mark::decode(std::string_view value) {
  const std::optional<session::Fields> fields = session::Fields::decode(value);
  if (!fields) return std::nullopt;
  return Mark{.key = fields->text("key"),
              .to = fields->text("to"),
              .by_operator = fields->text("by") == "operator",
              .round = std::clamp<std::int64_t>(fields->number("round").value_or(0), 0, 1000),
              .outcome = fields->text("outcome"),
              .since_ms = fields->number("since_ms").value_or(0)};
}

Snapshot Snapshot::of(const Keys& keys, std::int64_t revision,
                      const std::vector<KeyValue>& queue_kvs,
                      const std::vector<KeyValue>& own_kvs) {
  std::map<std::string, Entry> entries;
  for (const KeyValue& kv : own_kvs) {
    if (!kv.key.starts_with(keys.entries)) continue;
    if (std::optional<Entry> entry = Entry::decode(kv.value)) entries[kv.key] = std::move(*entry);
  }
  Snapshot snapshot;
  snapshot.revision = revision;
  std::set<std::string> standing;
  for (const KeyValue& kv : queue_kvs) {
    if (!session::is_contender(keys.queue, kv.key, kv.lease)) continue;
    Place& place = snapshot.queue.emplace_back(Place{.kv = kv});
    if (const auto entry = entries.find(keys.entry_of(kv.key)); entry != entries.end()) {
      place.entry = entry->second;
      standing.insert(entry->first);
    }
  }
  for (auto& [key, entry] : entries) {
    if (!standing.contains(key)) snapshot.ineligible.push_back(std::move(entry));
  }
  for (const KeyValue& kv : own_kvs) {
    if (kv.key == keys.ready) snapshot.ready = mark_about(snapshot, kv);
    if (kv.key == keys.given) snapshot.given = mark_about(snapshot, kv);
    if (kv.key != keys.request) continue;
    snapshot.request = mark_about(snapshot, kv);
    snapshot.request_revision = kv.mod_revision;
    // The former leader has died over the request, or the store was too full for the mark.
    const std::optional<Mark> met = Mark::decode(kv.value);
    if (!snapshot.given && met && met->outcome.empty() && snapshot.is_head(met->to)) {
      snapshot.given = Mark{.key = met->to, .by_operator = met->by_operator, .round = met->round};
    }
  }
  return snapshot;
}

const Place* Snapshot::find(std::string_view key) const {
  const auto found =
      std::ranges::find_if(queue, [key](const Place& place) { return place.kv.key == key; });
  return found == queue.end() ? nullptr : &*found;
}

const Mark* Snapshot::pending_request() const {
  return request && request->outcome.empty() ? &*request : nullptr;
}

const Place* Snapshot::acting_leader() const {
  if (queue.empty()) return nullptr;
  const bool acts = ready || !queue.front().entry || CONCLAVE_PLANTED(follows_unpromoted);
  return acts ? &queue.front() : nullptr;
}

}  // namespace conclave::election
