#include "conclave/tls/revocation.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <memory>

#include <arpa/inet.h>
#include <openssl/x509v3.h>

#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/utf8.h"
#include "conclave/tls/chain.h"
#include "conclave/tls/common_name.h"
#include "conclave/tls/validity.h"

namespace conclave::tls {
namespace {

constexpr std::string_view kRevokedPrefix = "+revoked:";
constexpr std::string_view kCancelledPrefix = "+unrevoked:";

// The parts of a revocation.
struct RevocationRule {
  std::string_view kind;  // "serial", "name" or "host"
  std::string_view subject;
  std::optional<std::time_t> before;
};

std::string plain_serial(std::string_view digits) {
  while (digits.size() > 1 && digits.front() == '0') digits.remove_prefix(1);
  return lower_cased(std::string(digits));
}

std::string timed_revocation(std::string_view kind, std::string_view subject, std::time_t before) {
  std::string entry(kRevokedPrefix);
  return entry.append(kind).append("/" + std::to_string(before) + "/").append(subject);
}

// Only one spelling is accepted, so that equal revocations are equal texts.
std::optional<RevocationRule> rule_in(const std::string_view entry) {
  if (!entry.starts_with(kRevokedPrefix) || std::ranges::any_of(entry, is_ascii_control)) return {};
  std::string_view rest = entry.substr(kRevokedPrefix.size());
  const std::string_view kind = take_until(rest, '/');
  if (kind == "serial") {
    const bool is_number = !rest.empty() && rest.find_first_not_of("0123456789abcdef") == rest.npos;
    if (!is_number || entry != revocation_of_serial(rest)) return {};
    return RevocationRule{kind, rest, std::nullopt};
  }
  const auto before = parse_integer<std::time_t>(take_until(rest, '/'));
  if (!before || *before < 0 || rest.empty()) return {};
  // An unknown kind is rejected below, since it cannot equal the text from revocation_of_name().
  const std::string spelt =
      kind == "host" ? revocation_of_host(rest, *before) : revocation_of_name(rest, *before);
  if (entry != spelt) return {};
  return RevocationRule{kind, rest, before};
}

std::string_view content_of(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<std::size_t>(ASN1_STRING_length(text))};
}

// Returns "" for a name that is neither a DNS name nor an IP address.
std::string host_named_by(const GENERAL_NAME& name) {
  if (name.type == GEN_DNS) return normalized_host(content_of(name.d.dNSName));
  if (name.type != GEN_IPADD) return "";
  const std::string_view bytes = content_of(name.d.iPAddress);
  if (bytes.size() != sizeof(in_addr) && bytes.size() != sizeof(in6_addr)) return "";
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(bytes.size() == sizeof(in_addr) ? AF_INET : AF_INET6, bytes.data(), text.data(),
            text.size());
  return normalized_host(text.data());
}

}  // namespace

CertificateFacts facts_of(const x509_st& certificate) {
  CertificateFacts facts{
      .serial = plain_serial(hex_encoded(content_of(X509_get0_serialNumber(&certificate)))),
      .name = common_name(certificate),
      .not_before = validity_of(certificate).not_before};
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)),
      &GENERAL_NAMES_free);
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    std::string host = host_named_by(*sk_GENERAL_NAME_value(names.get(), i));
    if (!host.empty()) facts.hosts.push_back(std::move(host));
  }
  return facts;
}

std::optional<CertificateFacts> facts_in(const std::string& pem) {
  const Chain chain = certificates_in(pem);
  if (chain.empty()) return std::nullopt;
  return facts_of(*chain.front());
}

std::string revocation_of_serial(std::string_view serial) {
  return std::string(kRevokedPrefix) + "serial/" + plain_serial(serial);
}

std::string revocation_of_name(std::string_view name, std::time_t before) {
  return timed_revocation("name", name, before);
}

std::string revocation_of_host(std::string_view host, std::time_t before) {
  return timed_revocation("host", normalized_host(host), before);
}

std::string cancellation_of(std::string_view revocation) {
  take_until(revocation, ':');
  return std::string(kCancelledPrefix).append(revocation);
}

bool is_revocation_entry(std::string_view text) {
  if (!text.starts_with(kCancelledPrefix)) return rule_in(text).has_value();
  const std::string cancelled =
      std::string(kRevokedPrefix).append(text.substr(kCancelledPrefix.size()));
  return rule_in(cancelled).has_value();
}

std::optional<std::time_t> cutoff_of(std::string_view revocation) {
  const std::optional<RevocationRule> rule = rule_in(revocation);
  return rule ? rule->before : std::nullopt;
}

RevocationList::RevocationList(const std::vector<std::string>& texts) {
  for (const std::string& text : texts) add(text);
}

Result<RevocationList> RevocationList::decode(std::string_view text) {
  RevocationList list;
  for (std::size_t number = 1; !text.empty(); ++number) {
    std::string_view line = take_until(text, '\n');
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.empty() || line.starts_with('#')) continue;
    if (!is_revocation_entry(line)) {
      return Error{Errc::invalid_argument, formatted("line {} is no revocation", number)};
    }
    list.add(line);
  }
  return list;
}

std::string RevocationList::encode() const {
  std::string text;
  for (const std::string& entry : entries_) text.append(entry).append("\n");
  return text;
}

bool RevocationList::add(std::string_view entry) {
  if (!is_revocation_entry(entry) || !entries_.emplace(entry).second) return false;
  if (const std::optional<RevocationRule> rule = rule_in(entry); rule && rule->before) {
    cutoffs_.emplace(std::string(rule->kind).append("/").append(rule->subject), *rule->before);
  }
  return true;
}

bool RevocationList::merge(const RevocationList& other) {
  const std::vector<std::string> news = other.missing_from(*this);
  for (const std::string& entry : news) add(entry);
  return !news.empty();
}

std::vector<std::string> RevocationList::missing_from(const RevocationList& other) const {
  std::vector<std::string> missing;
  std::ranges::set_difference(entries_, other.entries_, std::back_inserter(missing));
  return missing;
}

std::string RevocationList::covering(const CertificateFacts& certificate) const {
  std::vector<std::string> candidates{revocation_of_serial(certificate.serial)};
  const auto add_timed = [&](const std::string& kind, const std::string& subject) {
    const auto [first, end] = cutoffs_.equal_range(kind + "/" + subject);
    for (auto cutoff = first; cutoff != end; ++cutoff) {
      if (certificate.not_before >= cutoff->second) continue;
      candidates.push_back(timed_revocation(kind, subject, cutoff->second));
    }
  };
  add_timed("name", certificate.name);
  for (const std::string& host : certificate.hosts) add_timed("host", host);
  for (const std::string& entry : candidates) {
    if (entries_.contains(entry) && !entries_.contains(cancellation_of(entry))) return entry;
  }
  return "";
}

}  // namespace conclave::tls
