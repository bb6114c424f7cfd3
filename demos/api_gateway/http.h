#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"

namespace api_gateway {

// Just enough HTTP for the demo: one request for each connection, without a body. A real program
// has a library for it.

class HttpServer {
 public:
  // `at` is IP:PORT. With the port 0, the system chooses one.
  static conclave::Result<HttpServer> listen(const std::string& at = "127.0.0.1:0");

  const std::string& address() const { return address_; }

  // Responds to each request with the result of `answer`, on several threads. Blocks until stop()
  // has been called and the accepted requests have their responses.
  void serve(const std::function<std::string()>& answer) const;
  // From any thread.
  void stop() const;

 private:
  HttpServer(conclave::UniqueFd listener, std::string address)
      : listener_(std::move(listener)), address_(std::move(address)) {}

  conclave::UniqueFd listener_;
  std::string address_;
};

struct HttpAnswer {
  int status = 0;  // 0: there was none
  // The servers to which nginx has passed the request, the last of which gave the answer.
  std::vector<std::string> tried{};
};

// Sends "POST /". Blocks for `timeout` at most.
HttpAnswer post(const std::string& address, std::chrono::milliseconds timeout);

}  // namespace api_gateway
