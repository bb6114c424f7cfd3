conclave_room(http
  SOURCES directory_source.cc message.cc monitoring.cc refusal_log.cc request_reader.cc role_check.cc server.cc thread_pool.cc
  DEPENDS base tls registry failover
  LIBRARIES nlohmann_json::nlohmann_json)
conclave_optimize_lightly(conclave_http)
