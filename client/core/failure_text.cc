#include "conclave/client/core/failure_text.h"

namespace conclave::client {
namespace {

constexpr std::string_view kNoServer = "no server answers at ";

// Returns the part of `text` after the first `mark`, or the whole text if it has no `mark`.
std::string_view text_behind(std::string_view text, std::string_view mark) {
  const std::size_t at = text.find(mark);
  return at == std::string_view::npos ? text : text.substr(at + mark.size());
}

}  // namespace

std::string failure_text(std::string_view endpoint, std::string_view text) {
  const auto sentence = [endpoint](std::string_view beginning, std::string_view cause) {
    return std::string(beginning).append(endpoint).append(": ").append(cause);
  };
  if (text.starts_with("DNS resolution failed")) {
    const std::string_view cause = text.substr(text.rfind(": ") + 1);
    return sentence(kNoServer, "its name cannot be resolved,").append(cause);
  }
  constexpr std::string_view kNoConnection = "failed to connect to all addresses; last error: ";
  if (!text.starts_with(kNoConnection)) return sentence("", text);
  // What follows is "CODE: ipv4:127.0.0.1:2379: cause". Some releases of gRPC omit the address.
  std::string_view cause = text_behind(text.substr(kNoConnection.size()), ": ");
  for (const std::string_view family : {"ipv4:", "ipv6:", "unix:"}) {
    if (cause.starts_with(family)) cause = text_behind(cause, ": ");
  }
  constexpr std::string_view kNotAccepted = "Failed to connect to remote host: ";
  if (cause.starts_with(kNotAccepted)) {
    cause.remove_prefix(kNotAccepted.size());
    return sentence(kNoServer, cause == "FD Shutdown" ? "Connection timed out" : cause);
  }
  // If the server does not use TLS, OpenSSL misreads its first bytes as a TLS version.
  if (cause.ends_with("wrong version number") || cause.ends_with("WRONG_VERSION_NUMBER")) {
    cause =
        "the server does not use TLS; write http:// and give no TLS files, or turn on TLS there";
  }
  const bool fails_at_once = cause.starts_with("No such file") ||
                             cause.starts_with("Connection refused") ||
                             cause.starts_with("Network is unreachable");
  return sentence(fails_at_once ? kNoServer : "cannot connect to ", cause);
}

bool tells_of_no_server(std::string_view message) {
  return message.contains(kNoServer);
}

}  // namespace conclave::client
