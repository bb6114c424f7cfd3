conclave_room(listener
  SOURCES accepted.cc library.cc listener.cc
  DEPENDS base tls
  LIBRARIES gRPC::grpc++)
conclave_optimize_lightly(conclave_listener)
