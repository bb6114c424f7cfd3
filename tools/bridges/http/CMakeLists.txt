conclave_room(http
  SOURCES directory_source.cc message.cc monitoring.cc refusal_log.cc request_reader.cc server.cc thread_pool.cc
  DEPENDS base tls registry
  LIBRARIES nlohmann_json::nlohmann_json)
conclave_optimize_lightly(conclave_http)
