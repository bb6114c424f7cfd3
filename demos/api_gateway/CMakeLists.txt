# The part that decides, as a library for unit tests: the outcome of each request.
conclave_room(api_gateway
  SOURCES traffic.cc
  DEPENDS base)

conclave_program(api_gateway
  SOURCES main.cc backend.cc director.cc gateway.cc grpc.cc http.cc load.cc
  LINKS conclave_api_gateway conclave_play conclave_registry conclave_client conclave_base gRPC::grpc++)
conclave_optimize_lightly(conclave_api_gateway api_gateway)
