conclave_test(front_test
  SOURCES broken_bytes_test.cc fields_test.cc grpc_frame_test.cc grpc_head_test.cc http1_session_test.cc http2_faults_test.cc
          http2_session_test.cc inflate_test.cc json_test.cc
          keep_alive_test.cc liveness_test.cc outgoing_body_test.cc pacer_test.cc protections_test.cc session_fixture.cc shutdown_test.cc
          tls_test.cc unary_test.cc watch_test.cc web_test.cc client_memory_test.cc memory_budget_test.cc renewal_rounds_test.cc
          txn_batch_test.cc txn_stream_test.cc
  LINKS conclave_front conclave_client conclave_api_grpc)
