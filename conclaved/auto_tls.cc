#include "conclave/conclaved/auto_tls.h"

#include <string>
#include <vector>

#include "conclave/base/text/url.h"
#include "conclave/tls/self_signed.h"

namespace conclave::server {
namespace {

Result<void> make(const std::string& directory, const std::vector<std::string>& urls,
                  std::chrono::hours validity, tls::Files& files) {
  std::vector<std::string> hosts;
  for (const std::string& text : urls) {
    const Result<Url> url = parse_client_url(text);
    if (url && !url->is_local() && !is_wildcard_host(url->host)) hosts.push_back(url->host);
  }
  const Result<tls::SelfSigned> made = tls::self_signed_in(directory, hosts, validity);
  if (!made) return made.error();
  files.certificate = made->certificate;
  files.private_key = made->private_key;
  return {};
}

}  // namespace

Result<void> make_own_certificates(Config& config) {
  const std::string directory = config.node.data_dir + "/tls";
  if (config.auto_tls) {
    const Result<void> made = make(directory + "/clients", config.node.client_urls,
                                   config.certificate_validity, config.front.tls);
    if (!made) return made;
  }
  if (!config.peer_auto_tls) return {};
  // Each member signs its own certificate. The others cannot check that, so they accept any
  // certificate.
  config.node.peer_tls.trusts_any = true;
  return make(directory + "/members", config.node.peer_urls, config.certificate_validity,
              config.node.peer_tls);
}

}  // namespace conclave::server
