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
  std::string domain{};  // the domain to serve, such as "example.internal"
  std::uint32_t ttl_seconds = 2;
  // The availability zone whose instances get SRV priority 0 instead of 1, or empty for none.
  std::string zone{};
  // No UDP reply is larger than this. The default is the most that HAProxy accepts.
  std::int64_t udp_bytes_max = 8192;
  // The names in the zone's NS records. The default is ns.<domain>.
  std::vector<std::string> name_servers{};
  // The IP addresses of ns.<domain>, with 4 or 16 bytes each.
  std::vector<std::string> own_addresses{};
  // If true, non-recursive queries get CNAME records too. This is off by default, because these
  // queries come from resolvers that follow a delegation. A resolver asks for the A record first
  // (RFC 9156) and follows the CNAME, so its clients would not find the name's SRV records.
  bool has_aliases_for_all = false;
  // Set this if the system's resolver may query this server. The bridge then refuses queries for a
  // host name while it resolves that name. Otherwise it would get its own stale answer back.
  bool may_ask_itself = false;
  // If set, this is called with the queried name when a query is refused for lack of an address.
  std::function<void(const std::string& name)> on_refused{};
  // If set, this is called with a warning when a service arrives whose DNS name is taken.
  std::function<void(const std::string& line)> on_clash{};
  // If true, SRV weights are not scaled per service, so they can be compared across services.
  bool has_absolute_weights = false;

  // Validates the options. Returns invalid_argument with a message that names the wrong flag.
  Result<void> check() const;
};

// Serves the services of a directory as a DNS zone, with these names:
//
//   <service>.<domain>              A, AAAA: instances that get requests
//                                   SRV: their names, ports and weights
//   _<service>._tcp.<domain>        the same records, or NXDOMAIN if no instance gets requests
//   <id>.<service>.<domain>         one instance's records; its address resolves while it drains
//   <tag>.<service>.<domain>        the records of the instances with the tag; an equal id wins
//   _<service>._<tag>.<domain>      the tag's records, for clients that need "_" in SRV names
//   <domain>                        SOA, NS
//   ns.<domain>                     A, AAAA: this server, unless a service has that name
//   <an instance's host name>       A or AAAA: its address in hosts()
//
// In a DNS name, every character other than an ASCII letter or digit becomes "-". A name with "_"
// also resolves with the "_" kept. An instance whose address is a host name gets a CNAME record
// instead of A or AAAA. DNS allows only one CNAME per name, and no address beside it. So a service
// gets a CNAME, to a random instance, only if all its instances have host names. Otherwise the
// service's A and AAAA records include the addresses of those hosts.
//
// Services with the same DNS name must not get each other's requests. The name belongs to the
// service that is spelled exactly so, or else to the first, until a day after all of them are gone.
//
// The class is pure, except that it shuffles the records. It is not thread-safe.
class DnsZone {
 public:
  // `options` must have passed DnsOptions::check().
  DnsZone(DnsOptions options, std::uint64_t seed);

  // Sets the view and the time for later queries. The call is cheap if the view has not changed.
  void show(const std::shared_ptr<const DirectoryView>& view, Instant now = {});
  // Returns the addresses of the instances' host names. The caller must keep them up to date.
  HostAddresses& hosts() { return hosts_; }

  // Returns the reply to a query, or an empty string if no reply should be sent. Both use the wire
  // format of RFC 1035. Over UDP, a reply that exceeds the query's size limit is truncated and
  // marked as such, so the client can retry over TCP. `client` is the client's IP address, which
  // decides the records that a truncated reply keeps (see RecordRing).
  std::string answer(std::string_view query, bool over_udp, std::string_view client = {});

 private:
  struct Service {
    std::set<std::string> names;  // the service names with this label, such as "my_app", "my-app"
    ServiceRecords records;       // the DNS records, which are updated only when a query needs them
    std::string owner{};          // the only service to which the label leads; it may be gone
    Instant changed_at{};
  };
  class Reply;

  void update_label(const std::string& label, const std::string& name, bool exists);
  void add_service_records(Reply& reply, const RecordRing& records, const std::string& label,
                           bool may_be_alias, std::string_view client);
  // Returns the current records of the service with this DNS label, or nullptr if it is unknown.
  ServiceRecords* find(std::string_view label);
  // Adds the records for the queried name to `reply`, or returns false if the name is unknown.
  // `relative` holds the name's labels in lower case, without the domain.
  bool add_records(Reply& reply, const std::vector<std::string>& relative, std::string_view client);
  // Adds the address of a host name outside the domain. Returns false if the query must be refused.
  bool add_host(Reply& reply, const std::string& name) const;

  DnsOptions options_;
  HostAddresses hosts_;
  std::vector<std::string> domain_;
  Random random_;
  Instant now_{};
  std::shared_ptr<const DirectoryView> view_;
  std::map<std::string, Service, std::less<>> services_;  // maps a DNS label to its service
};

}  // namespace conclave::dns
