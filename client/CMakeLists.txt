conclave_room(client
  SOURCES caller.cc client.cc convert.cc core.cc dialer.cc endpoint.cc endpoints.cc grpc_channel.cc loop.cc raw.cc renewer.cc tls_files.cc txn.cc verdict.cc watch_hub.cc
  DEPENDS base api store
  LIBRARIES gRPC::grpc++ OpenSSL::SSL
  PUBLIC_HEADERS call_kind.h client.h executor.h raw.h store.h tls_options.h txn.h types.h)
