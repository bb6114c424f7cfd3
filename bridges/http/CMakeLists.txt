conclave_room(http
  SOURCES loop.cc message.cc monitoring.cc request_reader.cc server.cc thread_pool.cc
  DEPENDS base tls
  LIBRARIES nlohmann_json::nlohmann_json)
conclave_optimize_lightly(conclave_http)
