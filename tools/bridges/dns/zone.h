#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/random.h"
#include "conclave/base/result.h"
#include "conclave/dns/host_addresses.h"
#include "conclave/dns/service_records.h"
#include "conclave/registry/directory_view.h"

namespace conclave::dns {

struct DnsOptions {
  std::string domain{};  // "example.internal"
  std::uint32_t ttl_seconds = 2;
  // Instances in this zone have priority 0 in SRV records, others 1. Empty: all have 0.
  std::string zone{};
  // The longest reply over UDP, for a client that announces as much. The default is HAProxy's most.
  std::int64_t udp_bytes_max = 8192;
  // The names in the zone's NS records. Empty: ns.<domain>.
  std::vector<std::string> name_servers{};
  // Those of ns.<domain>, 4 or 16 bytes each.
  std::vector<std::string> own_addresses{};
  // Whether a query that asks for no recursion gets CNAMEs, too. It is that of a resolver to which
  // the domain is delegated. Such a one asks for A before any other type (RFC 9156), and follows
  // the alias: so its clients do not find the SRV records of that name.
  bool has_aliases_for_all = false;
  // Whether the system's resolver may ask this server. A host name is then refused while it is
  // being looked up, or the server would confirm its own last answer forever.
  bool may_ask_itself = false;
  // Is called with each name that is refused. May be empty.
  std::function<void(const std::string& name)> on_refused{};
  // Whether an SRV weight depends on its instance alone, so that two services can be compared.
  bool has_absolute_weights = false;

  // Errors: invalid_argument, with the flag that is wrong.
  Result<void> check() const;
};

// The services of a directory as a DNS zone:
//
//   <service>.<domain>              A, AAAA: instances that get requests
//                                   SRV: their names, ports and weights
//   _<service>._tcp.<domain>        the same; "no such name" if no instance gets requests
//   <id>.<service>.<domain>         the same for one instance; its address also while it drains
//   <tag>.<service>.<domain>        the same for the instances with a tag, unless that is an id
//   _<service>._<tag>.<domain>      the same, for clients that want "_" in the name of SRV records
//   <domain>                        SOA, NS
//   ns.<domain>                     A, AAAA: this server, unless a service has that name
//   <an instance's host name>       A or AAAA: its address in hosts()
//
// In names, every character that is not a letter or digit of ASCII becomes "-"; a "_" may also
// stay. An instance whose address is a host name has a CNAME in place of A and AAAA. A name can
// have only one, and no address beside it: so a service has one, chosen at random, only if all its
// instances have host names. Otherwise the service has their addresses, too.
//
// Pure but for its random order of records. Not thread-safe.
class DnsZone {
 public:
  // `options` have been checked.
  DnsZone(DnsOptions options, std::uint64_t seed);

  // Sets the view and the time for the next queries. Costs little if the view is the same as
  // before.
  void show(const std::shared_ptr<const DirectoryView>& view, Instant now = {});
  // The caller keeps them up to date.
  HostAddresses& hosts() { return hosts_; }

  // Returns the reply to a query, both in the form of RFC 1035. Over UDP the query says how long
  // the reply may be. A longer one contains only as many records as fit, and is marked as
  // truncated, so that the client may ask again over TCP. Which these are depends on `client`, its
  // address without the port (service_records.h). The result is empty if the message gets no reply.
  std::string answer(std::string_view query, bool over_udp, std::string_view client = {});

 private:
  struct Service {
    std::set<std::string> names;  // "my_app" and "my-app" have one label
    ServiceRecords records;       // brought up to date when they are asked for
  };
  class Reply;

  void add_service_records(Reply& reply, const RecordRing& records, const std::string& label,
                           bool may_be_alias, std::string_view client);
  // nullptr: no service has the label.
  ServiceRecords* find(std::string_view label);
  // `relative`: the labels before the domain, in lower case. False: there is no such name.
  bool add_records(Reply& reply, const std::vector<std::string>& relative, std::string_view client);
  // For a name outside the domain. False: the query is refused.
  bool add_host(Reply& reply, const std::string& name) const;

  DnsOptions options_;
  HostAddresses hosts_;
  std::vector<std::string> domain_;  // its labels
  Random random_;
  Instant now_{};
  std::shared_ptr<const DirectoryView> view_;
  std::map<std::string, Service, std::less<>> services_;  // by label
};

}  // namespace conclave::dns
