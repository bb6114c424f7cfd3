#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/registry/directory_view.h"

namespace conclave::dns {

// What one record says of an instance.
struct Record {
  enum class Type : std::uint8_t { a, aaaa, srv, cname };

  Type type = Type::a;
  bool is_far = false;     // in another zone than the preferred one
  std::uint32_t rank = 0;  // its place on the ring; see ServiceRecords
  std::string target{};    // the instance's label in an SRV record, or else its host name
  std::uint16_t port = 0;
  std::uint16_t weight = 0;
  std::string address{};  // 4 or 16 bytes; empty if the instance has a host name

  friend auto operator<=>(const Record&, const Record&) = default;
};

// The label under which a name with underscores is known, too: as registry::dns_label(), but they
// stay.
std::string underscored_label(std::string_view name);

// The records of the instances of one service that get requests.
//
// If a reply has no room for all, it gets those that follow the client's place on a ring of hashes.
// So a client gets the same ones each time, and from every server; an instance that comes or goes
// changes only its own record and the end of the list; and different clients use different
// instances.
class ServiceRecords {
 public:
  // `zone`: the preferred one, or empty.
  explicit ServiceRecords(std::string zone) : zone_(std::move(zone)) {}

  // Makes records only for the instances that differ from those of the last call.
  void show(const std::shared_ptr<const ServiceView>& view);

  // Calls `take` with each record of the type, those of the preferred zone first, until it returns
  // false. `client`: any bytes that identify it. Returns whether all were taken.
  bool offer(Record::Type type, std::string_view client,
             const std::function<bool(const Record&)>& take) const;
  bool has(Record::Type type) const;
  // Those of the instances with this label, in a fixed order; empty: there is no such instance.
  std::vector<Record> of_instance(const std::string& label) const;

 private:
  void count(const Instance& instance, int change);

  std::string zone_;
  std::shared_ptr<const ServiceView> view_ = std::make_shared<const ServiceView>();
  std::map<Record, int> ring_;                            // how many instances have the record
  std::multimap<std::string, const Instance*> by_label_;  // they belong to view_
};

}  // namespace conclave::dns
