conclave_room(client
  SOURCES api_call.cc client.cc convert.cc endpoint.cc raw.cc
          core/caller.cc core/client_monitor.cc core/cluster_check.cc core/connections.cc core/core.cc core/dialer.cc
          core/endpoint_probe.cc core/endpoints.cc core/failure_text.cc core/key_namespace.cc core/learned_channel.cc core/member_sync.cc
          core/reconnecting_stream.cc core/renewer.cc core/settings_check.cc core/txn_batcher.cc core/verdict.cc core/watch_hub.cc
          grpc/grpc_channel.cc grpc/loop.cc grpc/poller.cc grpc/process_settings.cc
          grpc/tls_curves.cc grpc/tls_files.cc grpc/txn_stream.cc
          environment.cc settings/assignments.cc settings/duration_text.cc settings/variables.cc
  DEPENDS base api store
  LIBRARIES gRPC::grpc++ OpenSSL::SSL
  PUBLIC_HEADERS call_kind.h client.h environment.h raw.h tls_options.h txn.h)
