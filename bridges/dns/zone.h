#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/base/result.h"
#include "conclave/registry/directory_view.h"

namespace conclave::dns {

struct DnsOptions {
  std::string domain{};  // "example.internal"
  std::uint32_t ttl_seconds = 2;
  // Instances in this zone have priority 0 in SRV records, others 1. Empty: all have 0.
  std::string zone{};

  // Errors: invalid_argument, with the flag that is wrong.
  Result<void> check() const;
};

// The services of a directory as a DNS zone:
//
//   <service>.<domain>              A, AAAA: instances that get requests
//                                   SRV: their names, ports and weights
//   _<service>._tcp.<domain>        the same
//   <id>.<service>.<domain>         the same for one instance
//
// In names, every character that is not a letter or digit of ASCII becomes "-". An instance whose
// address is a host name instead of a number appears only in SRV records.
//
// Pure but for its random order of records. Not thread-safe.
class DnsZone {
 public:
  // `options` have been checked.
  DnsZone(DnsOptions options, std::uint64_t seed);

  // Sets the view from which queries are answered. Costs little if the view is the same as before.
  void show(const std::shared_ptr<const DirectoryView>& view);

  // Returns the reply to a query, both in the form of RFC 1035. Over UDP the query says how long
  // the reply may be. A longer one contains only as many records as fit, and is marked as
  // truncated, so that the client may ask again over TCP. The result is empty if the message gets
  // no reply.
  std::string answer(std::string_view query, bool over_udp);

 private:
  struct Names {
    std::string service;
    std::vector<InstancePointer> all;  // instances that get requests
    std::map<std::string, std::vector<InstancePointer>, std::less<>> by_id;
  };
  class Reply;

  // Returns nullptr if there is no such name. `relative`: the labels before the domain, in lower
  // case.
  const std::vector<InstancePointer>* find(const std::vector<std::string>& relative) const;

  DnsOptions options_;
  std::vector<std::string> domain_;  // its labels
  Random random_;
  std::shared_ptr<const DirectoryView> view_;
  std::map<std::string, Names, std::less<>> services_;  // by label
};

}  // namespace conclave::dns
