conclave_room(front
  SOURCES memory/admission.cc calls/calls.cc connections/connection.cc connections/connections.cc http/exchange.cc front.cc pages/front_counts.cc grpc/grpc_call.cc grpc/grpc_frame.cc grpc/grpc_head.cc
          grpc/grpc_routes.cc connections/handshakes.cc http/head_rules.cc calls/health_call.cc pages/health_page.cc http/http1_session.cc http/http2_memory.cc http/http2_session.cc
          grpc/inflate.cc json/json_call.cc json/json_message.cc json/json_values.cc calls/keep_alive_call.cc connections/liveness.cc connections/loop.cc connections/mailbox.cc pages/metrics_page.cc
          calls/observe_call.cc calls/pacer.cc calls/range_stream_call.cc http/router.cc calls/snapshot_call.cc calls/watch_call.cc pages/web_answer.cc pages/web_routes.cc
          memory/evictions.cc json/json_request.cc json/json_responses.cc memory/memory_budget.cc grpc/packed_ranges.cc memory/request_cost.cc
          memory/response_bounds.cc memory/call_room.cc calls/unary_call.cc http/web_access.cc calls/renewal_rounds.cc calls/txn_batch_call.cc calls/txn_stream_call.cc
          connections/cut_log.cc http/idle_stream_filter.cc
  DEPENDS base api tls
  LIBRARIES PkgConfig::NGHTTP2 ZLIB::ZLIB $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)

# Every call passes through this room. Its batch is so large that gcc would stop inlining halfway, even comparisons of
# header names. A precompiled header would bring gcc's default limit back.
target_compile_options(conclave_front PRIVATE $<$<CXX_COMPILER_ID:GNU>:--param=inline-unit-growth=100>)
set_target_properties(conclave_front PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
