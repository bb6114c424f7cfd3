#include "conclave/xds/clusters.h"

#include <algorithm>

#include "conclave/base/text/letter_case.h"
#include "conclave/registry/other_forms.h"

namespace conclave::xds {
namespace {

bool speaks_http2(const InstancePointer& known) {
  const auto found = known->instance.metadata.find("protocol");
  if (found == known->instance.metadata.end()) return false;
  const std::string protocol = lower_cased(found->second);
  return protocol == "grpc" || protocol == "http2";
}

// A name that cannot be a host, such as "shop/cart", is spelled as `conclave dns` spells it.
std::string host_of_service(const std::string& service) {
  std::string host = lower_cased(service);
  const bool is_plain =
      host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") == std::string::npos;
  return is_plain ? host : registry::dns_label(service);
}

}  // namespace

bool Clusters::show(const std::string& service, const ServiceView& view) {
  const auto voters = view.available().empty() ? view.instances() : view.available();
  if (voters.empty()) {
    if (clusters_.erase(service) == 0) return false;
  } else {
    const auto votes = static_cast<std::size_t>(std::ranges::count_if(voters, speaks_http2));
    const bool is_http2 = 2 * votes > voters.size();
    const bool is_mixed = votes > 0 && votes < voters.size();
    const auto [at, is_new] = clusters_.try_emplace(service);
    Cluster& cluster = at->second;
    const bool has_changed = std::exchange(cluster.is_http2, is_http2) != is_http2 || is_new;
    const bool was_mixed = std::exchange(cluster.is_mixed, is_mixed);
    if (is_mixed && (has_changed || !was_mixed)) {
      warnings_.push_back("the instances of " + service +
                          " differ in --meta protocol; Envoy speaks " +
                          (is_http2 ? "HTTP/2" : "HTTP/1.1") + " to all of them");
    }
    if (!has_changed) return false;
    cluster.encoded = Encoded::of(encode_envoy_cluster(service, is_http2));
  }
  all_.reset();
  host_routes_.reset();
  return true;
}

const Encoded& Clusters::all() {
  if (all_) return *all_;
  Encoded& all = all_.emplace();
  for (const auto& [service, cluster] : clusters_) {
    all.bytes += cluster.encoded.bytes;
    all.digest += cluster.encoded.digest;
  }
  return all;
}

const Encoded& Clusters::host_routes() {
  if (host_routes_) return *host_routes_;
  std::map<std::string, std::string> services;  // by host name; "" if services share the name
  for (const auto& [service, cluster] : clusters_) {
    const auto [at, is_new] = services.emplace(host_of_service(service), service);
    if (!is_new) at->second.clear();
  }
  std::erase_if(services, [](const auto& one) { return one.second.empty(); });
  return host_routes_.emplace(Encoded::of(encode_host_routes(services)));
}

}  // namespace conclave::xds
