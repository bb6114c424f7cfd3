#include "conclave/cli/args/unread_variables.h"

#include <optional>
#include <string_view>

#include "conclave/base/text/text.h"

namespace conclave::cli {
namespace {

// Whether `text`, the value of etcdctl's variable for `flag`, equals the value that we use.
bool equals_used_value(const Arguments& arguments, TextFlag flag, std::string text) {
  const std::string used = arguments.get(flag);
  if (text == used || flag != kEndpointsFlag) return text == used;
  if (text.starts_with("http://")) text.erase(0, std::string_view("http://").size());
  if (text.ends_with('/')) text.pop_back();
  if (text.starts_with("localhost:")) text.replace(0, text.find(':'), "127.0.0.1");
  return text == used;
}

}  // namespace

std::string unread_variables(const Arguments& arguments, const Environment& environment) {
  std::string theirs;
  std::string ours;
  int count = 0;
  // Only these choose a cluster or a user. A warning about the others would just be noise.
  for (const TextFlag flag :
       {kEndpointsFlag, kCacertFlag, kCertFlag, kKeyFlag, kUserFlag, kPasswordFlag}) {
    const std::string own = variable_of(flag);
    const std::string other = "ETCDCTL" + own.substr(own.find('_'));
    const std::string text(trimmed(environment(other).value_or("")));
    const bool is_replaced = flag != kEndpointsFlag && arguments.has(flag);
    if (text.empty() || is_replaced || equals_used_value(arguments, flag, text)) continue;
    theirs.append(count == 0 ? "" : ", ").append(other);
    ours.append(count++ == 0 ? "" : ", ").append(own);
  }
  if (count == 0) return {};
  return theirs + (count == 1 ? " is" : " are") + " set but ignored: conclave reads " + ours;
}

}  // namespace conclave::cli
