#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/registry/instance.h"

namespace conclave {

// Additional formats in which the registry writes instances, for clients that cannot read ours. It
// writes only instances that get requests.
struct OtherForms {
  // For grpc-go with go.etcd.io/etcd/client/v3/naming. With the prefix "services" the keys are
  // services/<service>/<id>. Dial etcd:///services/web/ with the trailing slash, or the target also
  // matches the service web2.
  std::string go_naming_prefix{};
  // For CoreDNS' plugin etcd, and SkyDNS: "example.internal" makes the instances of web known as
  // web.example.internal, each alone as <id>.web.example.internal: see dns_label() and
  // instance_label() for characters that DNS does not know.
  std::string skydns_domain{};

  // Errors: invalid_argument, with the name of the field that is wrong.
  Result<void> check() const;
};

namespace registry {

// One label of a DNS name: in lower case, with "-" for what is no letter or digit of ASCII.
std::string dns_label(std::string_view text);
// Returns an instance's DNS label. An id that is an address (the default) stays readable:
// 10-0-0-1-80. Any other id that is not a valid label gets a checksum suffix, so that "a_b" and
// "a-b" do not collide.
std::string instance_label(std::string_view id);

struct OtherForm {
  std::string key{};
  std::string value{};

  friend bool operator==(const OtherForm&, const OtherForm&) = default;
};

// The keys depend on the instance's service and id alone.
std::vector<OtherForm> other_forms(const Instance& instance, const OtherForms& forms);

}  // namespace registry
}  // namespace conclave
