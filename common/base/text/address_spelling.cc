#include "conclave/base/text/address_spelling.h"

#include <array>
#include <set>

#include <arpa/inet.h>

#include "conclave/base/text/letter_case.h"

namespace conclave {

std::string normalized_host(std::string_view host) {
  in6_addr bytes{};
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (::inet_pton(AF_INET6, std::string(host).c_str(), &bytes) != 1) return lower_cased(host);
  return ::inet_ntop(AF_INET6, &bytes, text.data(), text.size());
}

std::string normalized_address(std::string_view address) {
  std::string text = lower_cased(address);
  const std::size_t open = text.find('[');
  const std::size_t close = text.find(']', open);
  if (close == std::string::npos) return text;
  const std::size_t length = close - open - 1;
  return text.replace(open + 1, length, normalized_host(address.substr(open + 1, length)));
}

bool are_same_addresses(const std::vector<std::string>& some,
                        const std::vector<std::string>& others) {
  const auto normalized = [](const std::vector<std::string>& addresses) {
    std::set<std::string> all;
    for (const std::string& address : addresses) all.insert(normalized_address(address));
    return all;
  };
  return normalized(some) == normalized(others);
}

}  // namespace conclave
