#include "conclave/bench/workloads/costly_client.h"

#include <chrono>
#include <string>
#include <string_view>

namespace conclave::bench {
namespace {

constexpr std::chrono::milliseconds kStopCheck(10);

}  // namespace

CostlyClient::CostlyClient(std::uint16_t port, const CostlyRequest& request)
    : request_(request), thread_([this, port](const std::stop_token& stop) {
        if (request_.manner == CostlyRequest::Manner::http1) return speak_http1(port, stop);
        speak_grpc(port, stop);
      }) {}

bool CostlyClient::is_done() const {
  return request_.manner != CostlyRequest::Manner::read || ended_ == request_.times;
}

void CostlyClient::on_end(const Status& status) {
  if (status.code != 0) ++refusals_;
  ++ended_;
}

void CostlyClient::speak_grpc(std::uint16_t port, const std::stop_token& stop) {
  EventLoop loop;
  const auto opened = Connection::open(loop, port);
  has_failed_to_connect_ = !opened;
  if (!opened) return;
  Connection& connection = **opened;
  // Until it has read the server's settings, a client may send little.
  loop.run([] { return false; }, 10 * kStopCheck);
  if (request_.manner != CostlyRequest::Manner::read) connection.stop_reading();
  if (request_.manner == CostlyRequest::Manner::stream) {
    Connection::Stream* stream = connection.stream(request_.path, *this);
    for (int i = 0; i < request_.times; ++i) connection.send(stream, request_.bytes);
  } else {
    for (int i = 0; i < request_.times; ++i) connection.unary(request_.path, request_.bytes, *this);
  }
  while (!stop.stop_requested() && !is_interrupted()) loop.run([] { return false; }, kStopCheck);
}

void CostlyClient::speak_http1(std::uint16_t port, const std::stop_token& stop) {
  const auto socket = connect_to(port, /*has_tls=*/false);
  has_failed_to_connect_ = !socket;
  if (!socket) return;
  std::string requests;
  for (int i = 0; i < request_.times; ++i) requests += request_.bytes;
  for (std::string_view unsent = requests; !stop.stop_requested();) {
    // The server may close the connection: that is a refusal, too.
    unsent.remove_prefix((*socket)->send(unsent).value_or(unsent.size()));
    std::this_thread::sleep_for(kStopCheck);
  }
}

}  // namespace conclave::bench
