#include "conclave/cli/args/unread_variables.h"

#include "conclave/base/text/text.h"

namespace conclave::cli {

std::string unread_variables(const Arguments& arguments, const Environment& environment) {
  std::string theirs;
  std::string ours;
  int count = 0;
  for (const TextFlag flag : {kEndpointsFlag, kCacertFlag, kCertFlag, kKeyFlag, kUserFlag}) {
    const std::string own = variable_of(flag);
    const std::string other = "ETCDCTL" + own.substr(own.find('_'));
    const std::string text(trimmed(environment(other).value_or("")));
    const bool is_replaced = flag != kEndpointsFlag && arguments.has(flag);
    if (text.empty() || is_replaced || text == arguments.get(flag)) continue;
    const std::string_view comma = count++ == 0 ? "" : ", ";
    theirs.append(comma).append(other);
    ours.append(comma).append(own);
  }
  // The singular is the usual typing error, since most people have one address.
  if (count == 0 && !arguments.has(kEndpointsFlag) && environment("CONCLAVE_ENDPOINT")) {
    theirs = "CONCLAVE_ENDPOINT";
    ours = variable_of(kEndpointsFlag);
    count = 1;
  }
  if (count == 0) return {};
  return theirs + (count == 1 ? " is" : " are") + " set but ignored: conclave reads " + ours;
}

}  // namespace conclave::cli
