conclave_room(client
  SOURCES core/caller.cc core/cluster_check.cc client.cc convert.cc core/core.cc grpc/dialer.cc endpoint.cc core/endpoints.cc core/failure_text.cc grpc/grpc_channel.cc core/reconnecting_stream.cc grpc/loop.cc grpc/process_settings.cc grpc/poller.cc raw.cc core/renewer.cc grpc/tls_files.cc txn.cc grpc/txn_stream.cc core/verdict.cc core/watch_hub.cc
  DEPENDS base api store
  LIBRARIES gRPC::grpc++ OpenSSL::SSL
  PUBLIC_HEADERS call_kind.h client.h executor.h raw.h store.h tls_options.h txn.h types.h)
