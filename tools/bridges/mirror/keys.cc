#include "conclave/mirror/keys.h"

#include "conclave/base/bytes.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::mirror {
namespace {

// The state lists at most this many keys that others wrote, as it is rewritten with each change.
constexpr std::size_t kForeignMax = 64;

Digest fingerprint_of(const std::string& name, const SourceKey& key) {
  std::string bytes = name;
  append_le(bytes, key.created);
  append_le(bytes, key.modified);
  append_le(bytes, key.digest);
  return digest_of(bytes);
}

// Returns the first of Conclave's roots in the key, which may follow a namespace, or nullptr.
const roots::Root* root_in(std::string_view key) {
  for (std::size_t at = key.find('+'); at != key.npos; at = key.find('+', at + 1)) {
    for (const roots::Root& root : roots::kAll) {
      if (key.substr(at).starts_with(root.prefix)) return &root;
    }
  }
  return nullptr;
}

}  // namespace

SourceKey source_key_of(KeyValue kv) {
  const Digest digest = digest_of(kv.value);
  return {kv.create_revision,
          kv.mod_revision,
          kv.version,
          kv.lease,
          digest,
          std::make_shared<const std::string>(std::move(kv.value))};
}

Snapshot::Snapshot(std::int64_t revision, SourceKeys keys)
    : revision_(revision), keys_(std::move(keys)) {
  for (const auto& [name, key] : keys_) index(name, key);
}

void Snapshot::index(const std::string& name, const SourceKey& key) {
  fingerprint_ += fingerprint_of(name, key);
  if (key.lease == 0) by_create_revision_.emplace(key.created, name);
}

const SourceKey* Snapshot::find(const std::string& name) const {
  const auto found = keys_.find(name);
  return found == keys_.end() ? nullptr : &found->second;
}

const std::string* Snapshot::newest() const {
  return by_create_revision_.empty() ? nullptr : &by_create_revision_.rbegin()->second;
}

SourcePoint Snapshot::point(std::size_t witnesses_max) const {
  SourcePoint point{.revision = revision_, .fingerprint = fingerprint_};
  for (auto entry = by_create_revision_.rbegin();
       entry != by_create_revision_.rend() && point.witnesses.size() < witnesses_max; ++entry) {
    point.witnesses.push_back({digest_of(entry->second), entry->first});
  }
  return point;
}

bool Snapshot::leads_to(const std::string& name, const Event& event) const {
  const SourceKey* const key = find(name);
  const bool is_put = event.type == Event::Type::put;
  if (key == nullptr) return is_put && event.kv.version == 1;
  if (is_put &&
      (event.kv.create_revision != key->created || event.kv.version != key->version + 1)) {
    return false;
  }
  // An event has no prev_kv if the store has just compacted the previous revision.
  return !event.prev_kv || (event.prev_kv->mod_revision == key->modified &&
                            digest_of(event.prev_kv->value) == key->digest);
}

void Snapshot::set(const std::string& name, const std::optional<SourceKey>& key) {
  if (const auto old = keys_.extract(name)) {
    fingerprint_ -= fingerprint_of(name, old.mapped());
    by_create_revision_.erase({old.mapped().created, name});
  }
  if (!key) return;
  keys_.emplace(name, *key).first->second.value.reset();
  index(name, *key);
}

void Snapshot::drop_values() {
  for (auto& [name, key] : keys_) key.value.reset();
}

bool is_always_leased(std::string_view key) {
  if (session::kind_of_key(key.substr(0, key.rfind('/') + 1), key)) return true;
  const roots::Root* const root = root_in(key);
  if (root == nullptr || !root->is_always_leased) return false;
  // A true result allows deleting a copy, so the root must start the key or follow a "/".
  return key.starts_with(root->prefix) || key[key.find(root->prefix) - 1] == '/';
}

bool is_recipe_key(std::string_view key, LeaseId lease) {
  if (const roots::Root* const root = root_in(key)) return root->is_recipe;
  return is_always_leased(key) ||
         key.substr(key.rfind('/') + 1) == hex(static_cast<std::uint64_t>(lease));
}

Digest summand_of(std::string_view name, const CopiedKey& copied) {
  // Leased keys do not count, because they may expire while no mirror runs.
  if (copied.is_leased) return 0;
  std::string bytes(name);
  append_le(bytes, copied.digest);
  return digest_of(bytes);
}

std::optional<CopiedKey> Manifest::find(const std::string& name) const {
  const auto found = keys_.find(name);
  if (found == keys_.end()) return std::nullopt;
  return found->second;
}

void Manifest::set(const std::string& name, const std::optional<CopiedKey>& copied) {
  const bool is_foreign = copied && copied->author != Author::mirror;
  if (foreign_list_ && foreign_.contains(digest_of(name)) != is_foreign) foreign_changed_ = true;
  if (const auto old = keys_.extract(name)) {
    if (old.mapped().author == Author::mirror) {
      own_sum_ -= summand_of(name, old.mapped());
    } else {
      foreign_.erase(digest_of(name));
    }
  }
  if (!copied) return;
  keys_.emplace(name, *copied);
  if (copied->author == Author::mirror) {
    own_sum_ += summand_of(name, *copied);
  } else {
    foreign_.insert(digest_of(name));
  }
}

void Manifest::record_in(MirrorState& state) {
  const bool are_many = foreign_.size() > kForeignMax;
  // Rebuild a long list of foreign keys (keys that others wrote) only when the copy is complete.
  // The old list is safe: a key that it lacks is newer than listed_at, so never counts as ours.
  if (!are_many) {
    foreign_list_.reset();
  } else if (!foreign_list_ || (foreign_changed_ && state.is_complete)) {
    foreign_list_ = std::make_shared<const std::set<Digest>>(foreign_);
    foreign_changed_ = false;
  }
  state.own_sum = own_sum_;
  state.foreign = are_many ? std::set<Digest>() : foreign_;
  state.foreign_list = foreign_list_;
  state.listed_at = listed_at_;
}

void Manifest::record_as_pending(const std::string& name, MirrorState& state) const {
  const std::optional<CopiedKey> copied = find(name);
  if (!copied || copied->author != Author::mirror || copied->is_leased) return;
  // listed_at does not cover newer keys, nor any key if the target refuses a long foreign list.
  if (copied->revision > listed_at_ || foreign_.size() > kForeignMax) {
    state.pending.insert(summand_of(name, *copied));
  }
}

}  // namespace conclave::mirror
