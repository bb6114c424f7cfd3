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

// What one record says of an instance.
struct Record {
  enum class Type : std::uint8_t { a, aaaa, srv, cname };

  Type type = Type::a;
  bool is_far = false;     // in another zone than the preferred one
  std::uint32_t rank = 0;  // its place on the ring; see RecordRing
  std::string target{};    // the instance's label in an SRV record, or else its host name
  std::uint16_t port = 0;
  std::uint16_t weight = 0;
  std::string address{};  // 4 or 16 bytes; empty if the instance has a host name

  friend auto operator<=>(const Record&, const Record&) = default;
};

// 4 or 16 bytes. Empty if the host is a name.
std::string address_bytes(const std::string& host);

// The label under which a name with underscores is known, too: as registry::dns_label(), but they
// stay.
std::string underscored_label(std::string_view name);

// The records of some instances, from which a reply takes as many as fit.
//
// If a reply has no room for all, it gets those that follow the client's place on a ring of hashes.
// So a client gets the same ones each time, and from every server; an instance that comes or goes
// changes only its own record and the end of the list; and different clients use different
// instances.
class RecordRing {
 public:
  // Adds the records of an instance if `change` is 1, and removes them if it is -1.
  void count(std::vector<Record> records, int change);

  // Calls `take` with each record of the type, those of the preferred zone first, until it returns
  // false. `client`: any bytes that identify it. Returns whether all were taken.
  bool offer(Record::Type type, std::string_view client,
             const std::function<bool(const Record&)>& take) const;
  bool has(Record::Type type) const;
  bool empty() const { return ring_.empty(); }

 private:
  std::map<Record, int> ring_;  // how many instances have the record
};

// The records of one service.
//
// A client may look up the target of an SRV record long after it got the record. So an instance
// keeps its address for as long as it drains. If it stops getting requests in another way, it keeps
// its address until `grace` has passed since the last answer that may have named it.
class ServiceRecords {
 public:
  // `zone`: the preferred one, or empty.
  ServiceRecords(std::string zone, Duration grace) : zone_(std::move(zone)), grace_(grace) {}

  // To be called before each answer. Makes records only for the instances that have changed.
  void show(const std::shared_ptr<const ServiceView>& view, Instant now);

  // Of the instances that get requests.
  const RecordRing& available() const { return available_; }
  // The greatest common divisor of their weights.
  std::int64_t weight_unit() const { return weight_unit_; }
  // Of those among them that have a tag with this label; nullptr: none has.
  const RecordRing* tagged(const std::string& label);
  // Whether one of them has a tag that ends with a dot and this name.
  bool has_tag_below(const std::string& name) const { return tags_.contains("." + name); }
  // Those of the instances with this label, in a fixed order. Empty: their name does not resolve.
  // nullopt: no instance has the label.
  std::optional<std::vector<Record>> of_instance(const std::string& label) const;
  // Whether the name of any instance may resolve.
  bool has_names() const { return !available_.empty() || draining_ > 0 || now_ < grace_end_; }

 private:
  struct Named {
    const KnownInstance* known = nullptr;  // belongs to view_
    Instant grace_end{};
  };
  struct Tag {
    int instances = 0;
    // Made at the first query, because most tags are for gateways and are never asked for.
    std::optional<RecordRing> ring{};
  };

  void add(const KnownInstance& known, Instant grace_end);
  // Returns the end of the instance's grace.
  Instant remove(const KnownInstance& known);
  void count(const KnownInstance& known, int change);

  std::string zone_;
  Duration grace_;
  Instant now_{};  // of the last show()
  std::shared_ptr<const ServiceView> view_ = std::make_shared<const ServiceView>();
  RecordRing available_;
  std::multimap<std::string, Named> by_label_;
  std::map<std::string, Tag> tags_;  // by label
  std::int64_t weight_unit_ = 0;
  int draining_ = 0;
  Instant grace_end_{};  // the latest of any instance
};

}  // namespace conclave::dns
