#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "conclave/registry/entries.h"

// An instance's key expires when its process dies, so the key cannot show that the instance is
// lost. Each instance therefore also has a presence record, with a lease of one day. Only a drain
// removes the record earlier. KEYS.md has the format. All functions are pure.
namespace conclave::registry {

struct Presence {
  std::string instance{};   // see encode_location()
  std::int64_t size = 0;    // the service's instance count when last counted; 0: unknown
  std::int64_t newest = 0;  // the create revision of the newest counted instance

  // The record is valid only in this cluster and with this lease. Otherwise the instances in a
  // restored backup or a mirror would appear to be lost.
  std::string encode(std::uint64_t cluster_id, LeaseId lease) const;
  static Presence of(const KeyValue& record);
};

struct LostInstance {
  Instance instance{};
  Origin origin{};
  std::string host{};  // the name of its host if that is known, or else the host of its address
};

// Works out from the keys of one service which of its instances are lost.
struct Census {
  // `keys` are sorted, and must outlive the census.
  Census(std::span<const KeyValue* const> keys, std::uint64_t cluster_id);

  // A vanished instance is lost until the service regains the size in `record`, or `former_size`.
  bool is_lost(const KeyValue& record) const;
  std::vector<LostInstance> lost() const;
  // Whether a vanished instance's record can be deleted. The oldest record is deleted last.
  bool is_obsolete(const KeyValue& record) const {
    return is_agreed && !is_lost(record) && (&record != oldest || vanished.size() == 1);
  }

  std::int64_t size = 0;    // the instances that are registered, and not draining
  std::int64_t newest = 0;  // as in Presence
  // The records of instances that are neither registered nor disabled by an override.
  std::vector<const KeyValue*> vanished{};
  const KeyValue* oldest = nullptr;  // the oldest record in `vanished`
  std::int64_t former_size = 0;      // the service's size before the instance of `oldest` vanished
  // False if a registered instance's count is out of date. That instance may be dead already, and
  // may have counted both a vanished instance and its replacement.
  bool is_agreed = true;
};

}  // namespace conclave::registry
