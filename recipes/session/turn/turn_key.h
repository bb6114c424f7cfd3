#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/bytes.h"
#include "conclave/store/types.h"

namespace conclave::session {

// The keys of a queue, all directly below "<name>/":
//
//   <name>/<lease-hex>+<kind>-<nonce-hex>     a contender of ours; kind is "lock" or "elect"
//   <name>/<anything without "/">             a contender of another client
//   <name>/<anything without "/">, no lease   no contender but a stray: no lease will remove it, so
//                                             a contender that waited for it would wait for ever
//   <name>/<…>/<…>                            no contender here, but in the queue of another name
//
// A session uses a lock's key again only if its creation and its deletion were each acknowledged at
// the first attempt. So a key that a delayed request may create is never needed again, and it is
// always safe to remove.

enum class TurnKind : std::uint8_t { lock, election };

inline std::string queue_prefix(std::string_view name) {
  return std::string(name) + "/";
}

inline bool is_directly_below(std::string_view prefix, std::string_view key) {
  return key.starts_with(prefix) && key.find('/', prefix.size()) == std::string_view::npos;
}

// Returns the kind that contender_key() has put into the key, or nullopt for any other key.
std::optional<TurnKind> kind_of_key(std::string_view prefix, std::string_view key);

inline bool has_our_tag(std::string_view prefix, std::string_view key) {
  return kind_of_key(prefix, key).has_value();
}

inline bool is_contender(std::string_view prefix, std::string_view key, LeaseId lease) {
  return is_directly_below(prefix, key) && lease != 0;
}

// Returns the end of a time-out's message if one of `keys` (KeyValue or Contender) counts as a
// contender, although neither this library nor etcd's clients name a key like that. Otherwise "".
template <class Keys>
std::string note_of_attached_key(std::string_view prefix, const Keys& keys) {
  for (const auto& one : keys) {
    if (!is_contender(prefix, one.key, one.lease) || has_our_tag(prefix, one.key)) continue;
    if (one.key.ends_with(hex(static_cast<std::uint64_t>(one.lease)))) continue;
    return "; the key " + one.key + " counts as a holder, because it is attached to a lease";
  }
  return {};
}

// Whether somebody has overwritten a key of this library without its lease, or copied one. Its
// holder may still be at work, with a guard that compares this key, so the key must be removed
// before another contender gets the turn.
inline bool is_debris(std::string_view prefix, std::string_view key, LeaseId lease) {
  return lease == 0 && has_our_tag(prefix, key);
}

// Whether the key is that of a lock of this library, with "mode=shared" in its value. A reader
// never becomes a writer. Every other contender is a writer.
bool is_reader(std::string_view prefix, const KeyValue& kv);

// The key that a contender for several names has in the queue of `name`, given any of its keys.
inline std::string sibling_key(std::string_view name, std::string_view key) {
  return queue_prefix(name) + std::string(key.substr(key.rfind('/') + 1));
}

std::string contender_key(std::string_view name, LeaseId lease, TurnKind kind, std::uint64_t nonce);

// Whether `key` has the form of a key that a lock, election, semaphore or task puts on `lease`, or
// that of a member of a group of shards.
bool is_claim_key(const std::string& key, LeaseId lease);

// Reads all keys below "<name>/" by create revision; `limit` 0: no limit.
Get read_queue(std::string_view name, SortOrder order, std::int64_t limit);

}  // namespace conclave::session
