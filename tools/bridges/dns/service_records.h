#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/registry/directory_view.h"

namespace conclave::dns {

struct Record {
  enum class Type : std::uint8_t { a, aaaa, srv, cname };

  Type type = Type::a;
  bool is_far = false;     // true if the instance is not in the preferred availability zone
  std::uint32_t rank = 0;  // the record's position on the hash ring; see RecordRing
  // The instance's host name. If the instance has an IP address, its SRV record has its DNS label.
  std::string target{};
  std::uint16_t port = 0;
  std::uint16_t weight = 0;
  std::string address{};  // the IP address as 4 or 16 bytes, or empty if the host is a name

  friend auto operator<=>(const Record&, const Record&) = default;
};

// Converts an IP address to its 4 or 16 bytes. Returns an empty string if `host` is a name.
std::string address_bytes(const std::string& host);

// Like registry::dns_label(), but keeps underscores. The zone answers queries for both spellings.
std::string underscored_label(std::string_view name);

// The DNS records of a set of instances, arranged on a hash ring.
//
// If not all records fit into a reply, the reply gets the records that follow the client's position
// on the ring. So a client gets the same records each time and from every server, while different
// clients use different instances. When an instance is added or removed, only its own record and
// the end of the reply's list change.
class RecordRing {
 public:
  // Adds the records of an instance if `change` is 1, and removes them if it is -1.
  void count(std::vector<Record> records, int change);

  // Passes each record of `type` to `take`, the preferred zone's first, until `take` returns false.
  // The hash of `client` picks the start on the ring. Returns true if all records were taken.
  bool offer(Record::Type type, std::string_view client,
             const std::function<bool(const Record&)>& take) const;
  bool has(Record::Type type) const;
  bool empty() const { return ring_.empty(); }

 private:
  std::map<Record, int> ring_;  // maps each record to how many instances share it
};

// The DNS records of one service.
//
// A client may resolve the target of an SRV record long after it got the record. So an instance's
// name keeps resolving while the instance drains. If the instance stops getting requests for
// another reason, its name resolves until `grace` has passed since the last reply that may have
// listed it.
class ServiceRecords {
 public:
  // `zone` is the availability zone whose instances are listed first, or empty for no preference.
  ServiceRecords(std::string zone, Duration grace) : zone_(std::move(zone)), grace_(grace) {}

  // Updates the records of the instances that have changed. Call this before each reply.
  void show(const std::shared_ptr<const ServiceView>& view, Instant now);

  const RecordRing& available() const { return available_; }
  // Returns the greatest common divisor of the available instances' weights.
  std::int64_t weight_unit() const { return weight_unit_; }
  // Returns the records of the available instances with this tag, or nullptr if there are none.
  const RecordRing* tagged(const std::string& label);
  // Returns true if an available instance has a tag that ends with "." followed by `name`.
  bool has_tag_below(const std::string& name) const { return tags_.contains("." + name); }
  // Returns the sorted records of the instances with this DNS label, or nullopt if no instance has
  // the label. An empty list means that the instances exist, but their name does not resolve.
  std::optional<std::vector<Record>> of_instance(const std::string& label) const;
  // Returns true if the DNS name of any instance may still resolve, as during a grace period.
  bool has_names() const { return !available_.empty() || draining_ > 0 || now_ < grace_end_; }

 private:
  struct Named {
    const KnownInstance* known = nullptr;  // the instance, which view_ owns
    Instant grace_end{};
  };
  struct Tag {
    int instances = 0;
    // The ring is built at the first query, because most tags are never queried.
    std::optional<RecordRing> ring{};
  };

  void add(const KnownInstance& known, Instant grace_end);
  // Removes the instance's records, and returns the time until which its name should still resolve.
  Instant remove(const KnownInstance& known);
  void count(const KnownInstance& known, int change);

  std::string zone_;
  Duration grace_;
  Instant now_{};  // the time passed to the last show()
  std::shared_ptr<const ServiceView> view_ = std::make_shared<const ServiceView>();
  RecordRing available_;
  std::multimap<std::string, Named> by_label_;
  std::map<std::string, Tag> tags_;  // maps a tag's DNS label to its instances' records
  std::int64_t weight_unit_ = 0;
  int draining_ = 0;
  Instant grace_end_{};  // when the last of the instances' grace periods ends
};

}  // namespace conclave::dns
