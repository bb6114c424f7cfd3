#include "conclave/front/grpc/grpc_routes.h"

#include <algorithm>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include <google/protobuf/descriptor.h>

#include "conclave/api/txn_batch.h"
#include "conclave/api/txn_stream.h"
#include "conclave/api/wire_names.h"
#include "conclave/base/check.h"
#include "conclave/front/calls/streams.h"
#include "conclave/front/calls/unary_call.h"
#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {
namespace {

using CallsPointer = std::shared_ptr<Calls>;

template <class ApiCall>
std::shared_ptr<GrpcCall> make_unary(CallsPointer calls, const Fields& head) {
  return std::make_shared<UnaryCall>(std::move(calls), head, UnaryCall::traits_of<ApiCall>());
}

template <class Paths, class ApiCall>
void add_if_unary(Paths& paths) {
  if constexpr (requires { ApiCall::kPath; }) paths[ApiCall::kPath].make = make_unary<ApiCall>;
}

template <class Paths, class... ApiCalls>
void add_unary(Paths& paths, std::type_identity<std::variant<ApiCalls...>>) {
  (add_if_unary<Paths, ApiCalls>(paths), ...);
}

struct MethodName {
  std::string service;
  std::string name;
};

MethodName name_of(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  return {std::string(path.substr(1, slash - 1)), std::string(path.substr(slash + 1))};
}

std::string_view type_of(const MethodName& method) {
  const auto* found = api::find_method(method.service + "." + method.name);
  CONCLAVE_CHECK(found != nullptr, "a path without a method");
  if (found->client_streaming()) return "bidi_stream";
  return found->server_streaming() ? "server_stream" : "unary";
}

// Refuses a gRPC request that no method can take.
class RefusedCall final : public GrpcCall {
 public:
  RefusedCall(CallsPointer calls, const Fields& head, api::Outcome status)
      : GrpcCall(std::move(calls), head, Kind::answered_once), status_(std::move(status)) {}

  void give_up(api::Refusal) override {}

 private:
  void on_open() override { end(status_); }
  void on_message(std::string_view) override {}
  void on_last_message() override {}

  const api::Outcome status_;
};

// The texts are those of etcd's server.
std::string unknown_method(std::string_view path) {
  if (path.starts_with('/')) path.remove_prefix(1);
  const std::size_t slash = path.rfind('/');
  if (slash == std::string_view::npos) return "malformed method name: " + std::string(path);
  return "unknown method " + std::string(path.substr(slash + 1)) + " for service " +
         std::string(path.substr(0, slash));
}

}  // namespace

GrpcRoutes::GrpcRoutes() {
  add_unary(routes_, std::type_identity<api::AnyCall>());
  // etcd's Hash covers the whole file of its store, which differs between any two servers. Here it
  // covers the same as HashKV. Fields that both messages have bear the same numbers in them.
  routes_["/etcdserverpb.Maintenance/Hash"].make = make_unary<api::HashKvCall>;
  routes_["/etcdserverpb.Maintenance/Snapshot"].make = make_snapshot_call;
  routes_["/etcdserverpb.Lease/LeaseKeepAlive"].make = make_keep_alive_call;
  routes_["/etcdserverpb.Watch/Watch"].make = make_watch_call;
  routes_["/etcdserverpb.KV/RangeStream"].make = make_range_stream_call;
  routes_["/v3electionpb.Election/Observe"].make = make_observe_call;
  routes_["/grpc.health.v1.Health/Check"].make = make_health_check_call;
  routes_["/grpc.health.v1.Health/Watch"].make = make_health_watch_call;
  for (auto& [path, route] : routes_) route.type = type_of(name_of(path));
}

// Clients supply the version names, so cap their number and length to keep the metrics bounded.
GrpcRoutes::Version& GrpcRoutes::version_of(const Fields& head) {
  constexpr std::size_t kVersionsMax = 20;
  constexpr std::size_t kNameMax = 20;
  std::string_view name = head.find("client-api-version");
  if (name.empty()) name = "unknown";
  const auto is_odd = [](char each) { return each < ' ' || each > '~'; };
  if (name.size() > kNameMax || std::ranges::any_of(name, is_odd)) name = "other";
  const auto find = [&] { return std::ranges::find(versions_, name, &Version::name); };
  auto found = find();
  if (found == versions_.end() && versions_.size() >= kVersionsMax) {
    name = "other";
    found = find();
  }
  return found != versions_.end() ? *found : versions_.emplace_back(Version{std::string(name)});
}

std::shared_ptr<GrpcCall> GrpcRoutes::open(const std::shared_ptr<Calls>& calls, const Fields& head,
                                           std::string_view path) {
  if (head.is_too_long()) {
    return std::make_shared<RefusedCall>(
        calls, head,
        api::Outcome{api::StatusCode::resource_exhausted, "grpc: the call's metadata is too long"});
  }
  const auto found = routes_.find(path);
  if (found != routes_.end()) {
    std::shared_ptr<GrpcCall> call = found->second.make(calls, head);
    call->count_in(found->second.counts);
    Version& version = version_of(head);
    ++(found->second.type == "unary" ? version.unary : version.streams);
    return call;
  }
  // These are no routes, since the metrics count each of their transactions as a call.
  if (path == api::kTxnStreamPath || path == api::kTxnBatchPath) {
    const auto make = path == api::kTxnBatchPath ? make_txn_batch_call : make_txn_stream_call;
    return make(calls, head,
                [this, calls](const Fields& fields) { return open(calls, fields, api::kTxnPath); });
  }
  return std::make_shared<RefusedCall>(
      calls, head, api::Outcome{api::StatusCode::unimplemented, unknown_method(path)});
}

void GrpcRoutes::write_metrics(MetricsText& text, bool with_times) const {
  struct Method {
    MethodName name;
    std::string_view type;
    const MethodCounts* counts;
  };
  std::vector<Method> methods;
  for (const auto& [path, route] : routes_) {
    methods.push_back({name_of(path), route.type, &route.counts});
  }
  const auto write = [&](std::string_view name, std::string_view help, auto count) {
    text.begin(name, "counter", help);
    for (const Method& method : methods) {
      text.add({{"grpc_method", method.name.name},
                {"grpc_service", method.name.service},
                {"grpc_type", method.type}},
               static_cast<double>(method.counts->*count));
    }
  };
  write("grpc_server_started_total", "Calls that clients began.", &MethodCounts::started);
  write("grpc_server_msg_received_total", "Messages from clients.", &MethodCounts::received);
  write("grpc_server_msg_sent_total", "Messages to clients.", &MethodCounts::sent);
  text.begin("grpc_server_handled_total", "counter", "Calls that ended, by their status.");
  for (const Method& method : methods) {
    // Codes that never occurred are written too: Prometheus misses the first error otherwise.
    for (std::size_t code = 0; code < api::kStatusCodeNames.size(); ++code) {
      text.add({{"grpc_code", api::kStatusCodeNames[code]},
                {"grpc_method", method.name.name},
                {"grpc_service", method.name.service},
                {"grpc_type", method.type}},
               static_cast<double>(method.counts->handled[code]));
    }
  }
  if (with_times) {
    text.begin("grpc_server_handling_seconds", "histogram", "How long calls took.");
    for (const Method& method : methods) {
      text.add({{"grpc_method", method.name.name},
                {"grpc_service", method.name.service},
                {"grpc_type", method.type}},
               method.counts->handling);
    }
  }
  const auto sum = [&](auto count) {
    std::uint64_t all = 0;
    for (const Method& method : methods) all += method.counts->*count;
    return static_cast<double>(all);
  };
  text.counter("etcd_network_client_grpc_received_bytes_total", "Bytes of clients' requests.",
               sum(&MethodCounts::received_bytes));
  text.counter("etcd_network_client_grpc_sent_bytes_total", "Bytes of the responses to them.",
               sum(&MethodCounts::sent_bytes));
  write_versions(text);
}

void GrpcRoutes::write_versions(MetricsText& text) const {
  text.begin("etcd_server_client_requests_total", "counter",
             "Calls, by the version of the API that the client names.");
  for (const Version& version : versions_) {
    text.add({{"type", "unary"}, {"client_api_version", version.name}},
             static_cast<double>(version.unary));
    text.add({{"type", "stream"}, {"client_api_version", version.name}},
             static_cast<double>(version.streams));
  }
}

}  // namespace conclave::front
