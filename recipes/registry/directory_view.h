#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "conclave/base/lifetime.h"
#include "conclave/registry/instance.h"

namespace conclave {

namespace registry {
class DirectoryState;
struct ServiceTrieNode;
}  // namespace registry

// The views that a Directory (directory.h) returns. They never change, so any number of threads may
// read them without a lock, for as long as they like.

struct KnownInstance {
  // The announced instance, with any operator override of status and weight applied.
  Instance instance{};
  std::optional<InstanceOverride> decided{};
  std::int64_t revision = 0;  // the store revision of the last write
  // The instance has vanished from the store, but the store may be at fault, so the directory still
  // shows it as it was; see DirectoryOptions::keep_for.
  bool missing = false;
  Incarnation incarnation{};  // none while it is `missing`

  // Conditions for a transaction: the instance is still registered, as this incarnation. So a
  // master can give a job only to a living worker.
  std::vector<Compare> still_registered() const;
  bool gets_requests() const {
    return instance.status == InstanceStatus::up && instance.weight > 0;
  }
  friend bool operator==(const KnownInstance&, const KnownInstance&) = default;
};

// Equal instances of two views are the same object, unless one was announced in between.
using InstancePointer = std::shared_ptr<const KnownInstance>;

struct TextHash {
  using is_transparent = void;
  std::size_t operator()(std::string_view text) const {
    return std::hash<std::string_view>()(text);
  }
};

// The instances of one service.
class ServiceView {
 public:
  ServiceView() = default;
  // `instances` by id.
  explicit ServiceView(std::vector<InstancePointer> instances);

  // By id.
  std::span<const InstancePointer> instances() const CONCLAVE_LIFETIME_BOUND { return instances_; }
  // Those that get requests, by id.
  std::span<const InstancePointer> available() const CONCLAVE_LIFETIME_BOUND {
    return available_ ? *available_ : instances_;
  }
  std::span<const InstancePointer> available_in(std::string_view zone) const
      CONCLAVE_LIFETIME_BOUND;
  // nullptr: there is none.
  InstancePointer find(std::string_view id) const;
  // The instances that match. To follow them, DirectoryOptions::selector costs less.
  ServiceView select(const InstanceSelector& selector) const;

 private:
  std::vector<InstancePointer> instances_;
  std::optional<std::vector<InstancePointer>> available_;  // nullopt: all instances are
  // Empty unless the available instances are in several zones.
  std::unordered_map<std::string, std::vector<InstancePointer>, TextHash, std::equal_to<>> zones_;
};

// All services that the directory follows, at one revision of the store.
class DirectoryView {
 public:
  using Services = std::unordered_map<std::string, std::shared_ptr<const ServiceView>, TextHash,
                                      std::equal_to<>>;

  DirectoryView(std::int64_t revision, Services services, std::vector<std::string> unreadable);

  std::int64_t revision() const { return revision_; }
  // Never nullptr: a service that nobody announces has no instances.
  std::shared_ptr<const ServiceView> service(std::string_view name) const;
  // The services that have at least one instance. The first call for a view copies their names, so
  // who follows many services uses changed_services() and service() instead.
  const Services& services() const CONCLAVE_LIFETIME_BOUND;
  // An explanation for each key that cannot be read. Its instance is not shown.
  std::span<const std::string> unreadable() const CONCLAVE_LIFETIME_BOUND { return *unreadable_; }

 private:
  friend class registry::DirectoryState;
  friend std::vector<std::string> changed_services(const DirectoryView&, const DirectoryView&);
  struct Listed;
  using Texts = std::shared_ptr<const std::vector<std::string>>;
  struct Parts {
    std::shared_ptr<const registry::ServiceTrieNode> trie;
    Texts unreadable;
  };

  DirectoryView(std::int64_t revision, Parts parts);

  std::int64_t revision_;
  std::shared_ptr<const registry::ServiceTrieNode> trie_;
  std::shared_ptr<Listed> listed_;  // the result of services()
  Texts unreadable_;
};

// The services that have come, gone or changed between two views of one directory, sorted. The cost
// depends on these alone, not on the other services. A service in which an instance was only
// announced again is among them, too. To list all services, pass DirectoryView(0, {}, {}) first.
std::vector<std::string> changed_services(const DirectoryView& before, const DirectoryView& after);

// An instance that was added (`before` is nullptr), removed (`after` is nullptr) or changed.
struct InstanceChange {
  InstancePointer before;
  InstancePointer after;
};
// Returns the differences between two views of one directory, by service and id. Services that have
// not changed cost nothing.
std::vector<InstanceChange> changes(const DirectoryView& before, const DirectoryView& after);

}  // namespace conclave
