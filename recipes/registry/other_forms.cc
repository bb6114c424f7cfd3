#include "conclave/registry/other_forms.h"

#include <string_view>

#include <absl/strings/ascii.h>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/terminal_text.h"
#include "conclave/session/key_part.h"

namespace conclave {
namespace {

// CoreDNS derives a TTL from the lease id, and uses the smaller of that and the record's TTL. So
// this value caps it.
constexpr std::string_view kDnsTtl = "30";

std::string json_text(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += static_cast<unsigned char>(c) < 0x20 ? unicode_escape(c) : std::string(1, c);
  }
  return out + "\"";
}

std::string skydns_key(const Instance& instance, std::string_view domain) {
  std::string key;
  while (!domain.empty()) key.insert(0, "/" + registry::dns_label(take_until(domain, '.')));
  return "/skydns" + key + "/" + registry::dns_label(instance.service) + "/" +
         registry::instance_label(instance.id);
}

}  // namespace

Result<void> OtherForms::check() const {
  if (!go_naming_prefix.empty()) {
    if (Result<void> good = session::check_part("go_naming_prefix", go_naming_prefix); !good) {
      return good;
    }
  }
  const bool good = is_alphanumeric_or(skydns_domain, "-._");
  if (good && !skydns_domain.starts_with('.') && !skydns_domain.ends_with('.')) return {};
  return Error{Errc::invalid_argument,
               "skydns_domain must be a name such as example.internal, not " + skydns_domain};
}

namespace registry {

std::string dns_label(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = absl::ascii_isalnum(c) ? absl::ascii_tolower(c) : '-';
  return out;
}

std::string instance_label(std::string_view id) {
  constexpr std::size_t kLabelMax = 63;
  std::string label = dns_label(id);
  // A host name neither begins nor ends with "-", and resolvers refuse one that does.
  label.erase(0, label.find_first_not_of('-'));
  label.erase(label.find_last_not_of('-') + 1);
  if ((label == id || parse_host_port(id)) && !label.empty() && label.size() <= kLabelMax) {
    return label;
  }
  const std::string checksum = hex(crc32c(id));
  label = label.substr(0, kLabelMax - checksum.size() - 1);
  return label.empty() ? checksum : label + "-" + checksum;
}

std::vector<OtherForm> other_forms(const Instance& instance, const OtherForms& forms) {
  std::vector<OtherForm> out;
  if (!forms.go_naming_prefix.empty()) {
    out.push_back({forms.go_naming_prefix + "/" + instance.service + "/" + instance.id,
                   R"({"Op":0,"Addr":)" + json_text(instance.address) + R"(,"Metadata":null})"});
  }
  const Result<HostPort> at = parse_host_port(instance.address);
  if (!forms.skydns_domain.empty() && at) {
    out.push_back({skydns_key(instance, forms.skydns_domain),
                   R"({"host":)" + json_text(at->host) + R"(,"port":)" + std::to_string(at->port) +
                       R"(,"priority":10,"weight":)" + std::to_string(instance.weight) +
                       R"(,"ttl":)" + std::string(kDnsTtl) + "}"});
  }
  return out;
}

}  // namespace registry
}  // namespace conclave
