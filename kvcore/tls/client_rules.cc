#include "conclave/tls/client_rules.h"

#include <algorithm>
#include <utility>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "conclave/base/text/format.h"
#include "conclave/tls/common_name.h"
#include "conclave/tls/revocation_gate.h"

namespace conclave::tls {
namespace {

using Text = std::unique_ptr<BIO, decltype(&BIO_free)>;

Text text_of(const std::string& bytes) {
  return {BIO_new_mem_buf(bytes.data(), static_cast<int>(bytes.size())), &BIO_free};
}

// The lists in PEM form or, as etcd reads them, in DER.
std::vector<std::shared_ptr<X509_CRL>> revoked_in(const std::string& bytes) {
  std::vector<std::shared_ptr<X509_CRL>> lists;
  const Text pem = text_of(bytes);
  while (X509_CRL* list = PEM_read_bio_X509_CRL(pem.get(), nullptr, nullptr, nullptr)) {
    lists.emplace_back(list, &X509_CRL_free);
  }
  const Text der = text_of(bytes);
  while (X509_CRL* list = d2i_X509_CRL_bio(der.get(), nullptr)) {
    lists.emplace_back(list, &X509_CRL_free);
  }
  ERR_clear_error();
  return lists;
}

}  // namespace

ClientRules::ClientRules(const Files& files, const Pem& pem, Lists revoked)
    : trusted_(certificates_in(pem.trusted_ca)),
      names_(files.allowed_names),
      hosts_(files.allowed_hosts),
      revoked_(std::move(revoked)),
      gate_(files.revocations),
      flags_(files.flags),
      refuses_in_calls_(files.refuses_in_calls) {}

Result<ClientRules> ClientRules::make(const Files& files, const Pem& pem) {
  Lists revoked = revoked_in(pem.revoked);
  if (revoked.empty() && !pem.revoked.empty()) {
    return Error{Errc::io, "TLS file " + files.revoked + " holds no list of revoked certificates"};
  }
  return ClientRules(files, pem, std::move(revoked));
}

ChainVerdict ClientRules::judge(const Chain& shown, Purpose purpose, std::time_t now) const {
  ChainVerdict verdict = verify_chain(shown, trusted_, purpose, now);
  if (verdict.fault != X509_V_OK) return verdict;
  const auto is_revoked_authority = [&](const auto& each) {
    return X509_cmp(each.get(), shown.front().get()) != 0 && is_listed(*each);
  };
  if (!refuses_in_calls_ || std::ranges::any_of(shown, is_revoked_authority)) {
    verdict.fault = fault_by_rules(shown);
  }
  return verdict;
}

bool ClientRules::is_listed(const x509_st& certificate) const {
  return std::ranges::any_of(revoked_, [&](const auto& list) {
    X509_REVOKED* entry = nullptr;
    return X509_CRL_get0_by_serial(list.get(), &entry, X509_get0_serialNumber(&certificate)) != 0;
  });
}

int ClientRules::fault_by_rules(const Chain& shown) const {
  if (std::ranges::any_of(shown, [this](const auto& each) { return is_listed(*each); })) {
    return X509_V_ERR_CERT_REVOKED;
  }
  const X509& own = *shown.front();
  if (!revocation_of(own).empty()) return X509_V_ERR_CERT_REVOKED;
  const auto is_for_it = [&](const std::string& host) { return is_for_host(own, host); };
  const bool is_of_host = hosts_.empty() || std::ranges::any_of(hosts_, is_for_it);
  return allows_name_of(own) && is_of_host ? X509_V_OK : X509_V_ERR_HOSTNAME_MISMATCH;
}

std::string ClientRules::revocation_of(const x509_st& certificate) const {
  return gate_ == nullptr ? "" : gate_->list()->covering(facts_of(certificate));
}

bool ClientRules::allows_name_of(const x509_st& certificate) const {
  return names_.empty() || std::ranges::count(names_, common_name(certificate)) > 0;
}

std::string ClientRules::explain(const Chain& shown, int fault) const {
  if (shown.empty()) return explain_absence();
  const std::string subject = describe_certificate(*shown.front()) + ", which ";
  if (fault == X509_V_ERR_CERT_REVOKED) {
    const std::string entry = revocation_of(*shown.front());
    if (!entry.empty()) return subject + "is revoked by " + entry;
    return formatted("{}--{} lists as revoked", subject, flags_.revoked);
  }
  if (fault == X509_V_ERR_HOSTNAME_MISMATCH) {
    const char* flag = allows_name_of(*shown.front()) ? flags_.allowed_hosts : flags_.allowed_names;
    return formatted("{}--{} does not allow", subject, flag);
  }
  return formatted("{}fails the check against --{}: {}", subject, flags_.trusted_ca,
                   X509_verify_cert_error_string(fault));
}

std::string ClientRules::explain_absence() const {
  return std::string("no certificate, but --") + flags_.trusted_ca + " requires one";
}

Result<void> ClientRules::check(const std::string& shown) const {
  const Chain chain = certificates_in(shown);
  if (chain.empty()) return Error{Errc::refused, explain_absence()};
  const int fault = fault_by_rules(chain);
  return fault == X509_V_OK ? Result<void>() : Error{Errc::refused, explain(chain, fault)};
}

}  // namespace conclave::tls
