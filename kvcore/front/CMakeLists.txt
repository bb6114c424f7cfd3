conclave_room(front
  SOURCES admission.cc calls.cc connection.cc connections.cc credentials.cc exchange.cc front.cc front_counts.cc grpc_call.cc grpc_frame.cc grpc_head.cc
          grpc_routes.cc handshakes.cc head_rules.cc health_call.cc health_page.cc http1_session.cc http2_memory.cc http2_session.cc
          inflate.cc json_call.cc json_message.cc json_values.cc keep_alive_call.cc liveness.cc loop.cc mailbox.cc metrics_page.cc
          observe_call.cc pacer.cc range_stream_call.cc router.cc snapshot_call.cc watch_call.cc web_answer.cc web_routes.cc
          evictions.cc json_request.cc json_responses.cc memory_account.cc packed_ranges.cc request_cost.cc
          response_bounds.cc response_space.cc unary_call.cc web_access.cc
  DEPENDS base api tls
  LIBRARIES PkgConfig::NGHTTP2 ZLIB::ZLIB $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
