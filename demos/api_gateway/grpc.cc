#include "conclave/api_gateway/grpc.h"

#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include "conclave/api_gateway/roles.h"
#include "conclave/play/report.h"

namespace api_gateway {

conclave::Result<GrpcServer> GrpcServer::listen() {
  struct Running {
    grpc::CallbackGenericService other_methods;
    std::unique_ptr<grpc::Server> server;
  };
  auto running = std::make_shared<Running>();
  grpc::EnableDefaultHealthCheckService(true);
  int port = 0;
  running->server = grpc::ServerBuilder()
                        .AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port)
                        .RegisterCallbackGenericService(&running->other_methods)
                        .BuildAndStart();
  if (!running->server) return conclave::Error{conclave::Errc::io, "gRPC cannot listen"};
  return GrpcServer{"127.0.0.1:" + std::to_string(port), std::move(running)};
}

// Nothing here knows of Conclave: the scheme xds and $GRPC_XDS_BOOTSTRAP are all that it takes.
int run_grpc_client() {
  grpc::GenericStub stub(grpc::CreateChannel(std::string("xds:///") + kGrpcService,
                                             grpc::InsecureChannelCredentials()));
  const grpc::Slice nothing;
  const grpc::ByteBuffer request(&nothing, 1);
  for (;;) {  // the director ends this process
    grpc::ClientContext call;
    grpc::ByteBuffer reply;
    std::promise<grpc::Status> outcome;
    stub.UnaryCall(&call, "/grpc.health.v1.Health/Check", {}, &request, &reply,
                   [&outcome](const grpc::Status& status) { outcome.set_value(status); });
    if (const grpc::Status status = outcome.get_future().get(); status.ok()) {
      const std::string peer = call.peer();  // as ipv4:127.0.0.1:80
      play::report("answered", peer.substr(peer.find(':') + 1));
    } else {
      play::report("fails:", status.error_message());
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

}  // namespace api_gateway
