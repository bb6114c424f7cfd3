// Calls gRPC's health service with libnghttp2. gRPC's own client has threads, a resolver and
// reconnect delays, which a check's timeout could not bound.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <nghttp2/nghttp2.h>

#include "conclave/api/health.pb.h"
#include "conclave/base/bytes.h"
#include "conclave/runner/health/probe_connection.h"

namespace conclave {
namespace {

constexpr std::size_t kGrpcPrefixBytes = 5;  // whether it is compressed, and the length
constexpr std::size_t kGrpcResponseBytesMax = 4096;

struct HealthCall {
  std::string unsent{};
  std::string message{};
  std::string http_status{};
  std::string grpc_status{};
  std::string grpc_message{};
  bool has_ended = false;
};

std::string_view as_chars(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

std::string framed_health_request(const std::string& service) {
  grpc::health::v1::HealthCheckRequest request;
  request.set_service(service);
  const std::string bytes = request.SerializeAsString();
  std::string frame(1, '\0');
  append_be(frame, static_cast<std::uint32_t>(bytes.size()));
  return frame + bytes;
}

std::shared_ptr<nghttp2_session> health_session(HealthCall& call) {
  nghttp2_session_callbacks* callbacks = nullptr;
  CONCLAVE_CHECK(nghttp2_session_callbacks_new(&callbacks) == 0, "no memory");
  nghttp2_session_callbacks_set_on_header_callback(
      callbacks,
      [](nghttp2_session*, const nghttp2_frame*, const std::uint8_t* name, std::size_t name_size,
         const std::uint8_t* value, std::size_t value_size, std::uint8_t, void* user) {
        auto& own = *static_cast<HealthCall*>(user);
        const std::string_view field = as_chars(name, name_size);
        if (field == ":status") own.http_status = as_chars(value, value_size);
        if (field == "grpc-status") own.grpc_status = as_chars(value, value_size);
        if (field == "grpc-message") own.grpc_message = as_chars(value, value_size);
        return 0;
      });
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
      callbacks, [](nghttp2_session*, std::uint8_t, std::int32_t, const std::uint8_t* bytes,
                    std::size_t size, void* user) {
        auto& own = *static_cast<HealthCall*>(user);
        if (own.message.size() < kGrpcResponseBytesMax) own.message += as_chars(bytes, size);
        return 0;
      });
  nghttp2_session_callbacks_set_on_stream_close_callback(
      callbacks, [](nghttp2_session*, std::int32_t, std::uint32_t, void* user) {
        static_cast<HealthCall*>(user)->has_ended = true;
        return 0;
      });
  nghttp2_session* session = nullptr;
  CONCLAVE_CHECK(nghttp2_session_client_new(&session, callbacks, &call) == 0, "no memory");
  nghttp2_session_callbacks_del(callbacks);
  return {session, nghttp2_session_del};
}

void submit_health_request(nghttp2_session* session, const ProbeTarget& target) {
  std::vector<std::pair<std::string, std::string>> fields = {
      {":method", "POST"},
      {":scheme", target.has_tls ? "https" : "http"},
      {":path", "/grpc.health.v1.Health/Check"},
      {":authority", target.authority()},
      {"content-type", "application/grpc"},
      {"te", "trailers"}};
  std::ranges::copy_if(target.headers, std::back_inserter(fields),
                       [](const auto& header) { return header.first != "host"; });
  std::vector<nghttp2_nv> head;
  head.reserve(fields.size());
  for (auto& [name, value] : fields) {
    head.push_back({reinterpret_cast<std::uint8_t*>(name.data()),
                    reinterpret_cast<std::uint8_t*>(value.data()), name.size(), value.size(), 0});
  }
  nghttp2_data_provider body{};
  body.read_callback = [](nghttp2_session*, std::int32_t, std::uint8_t* into, std::size_t room,
                          std::uint32_t* flags, nghttp2_data_source*, void* user) {
    std::string& unsent = static_cast<HealthCall*>(user)->unsent;
    const std::size_t size = unsent.copy(reinterpret_cast<char*>(into), room);
    if (unsent.erase(0, size).empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(size);
  };
  const nghttp2_settings_entry no_push{NGHTTP2_SETTINGS_ENABLE_PUSH, 0};
  nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, &no_push, 1);
  nghttp2_submit_request(session, nullptr, head.data(), head.size(), &body, nullptr);
}

Result<void> verdict_on_health_call(const HealthCall& call) {
  using Answer = grpc::health::v1::HealthCheckResponse;
  if (call.http_status.empty()) return Error{Errc::io, "the call was ended without an answer"};
  if (call.grpc_status.empty()) {
    return Error{Errc::io, "the answer is no gRPC: HTTP status " + call.http_status};
  }
  if (call.grpc_status == "5") return Error{Errc::io, "it does not know this service"};
  if (call.grpc_status == "12") return Error{Errc::io, "it has no health service"};
  if (call.grpc_status != "0") {
    return Error{Errc::io, "it answers gRPC status " + call.grpc_status + " " + call.grpc_message};
  }
  Answer response;
  if (call.message.size() < kGrpcPrefixBytes || call.message.front() != '\0' ||
      !response.ParseFromString(call.message.substr(kGrpcPrefixBytes))) {
    return Error{Errc::io, "the answer cannot be read"};
  }
  if (response.status() == Answer::SERVING) return {};
  return Error{Errc::io, "it answers " + Answer::ServingStatus_Name(response.status())};
}

}  // namespace

Result<void> ask_by_grpc(ProbeConnection& connection, const ProbeTarget& target) {
  HealthCall call{.unsent = framed_health_request(target.path)};
  const auto session = health_session(call);
  submit_health_request(session.get(), target);
  while (!call.has_ended) {
    std::string output;
    const std::uint8_t* bytes = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session.get(), &bytes)) > 0;) {
      output += as_chars(bytes, static_cast<std::size_t>(size));
    }
    if (Result<void> sent = connection.send(output); !sent) return sent;
    if (call.has_ended) break;
    const Error no_http2{Errc::io, "the answer is no HTTP/2"};
    if (nghttp2_session_want_read(session.get()) == 0) return no_http2;
    std::string input;
    const Result<bool> more = connection.receive(input);
    if (!more) return more.error();
    if (!*more) return Error{Errc::io, "the connection was closed within the answer"};
    const auto* received = reinterpret_cast<const std::uint8_t*>(input.data());
    if (nghttp2_session_mem_recv(session.get(), received, input.size()) < 0) return no_http2;
  }
  return verdict_on_health_call(call);
}

}  // namespace conclave
