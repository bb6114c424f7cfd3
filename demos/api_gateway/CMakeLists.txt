# nginx, the requests that go through it, and the outcome of each. The demo os_upgrade uses them too.
conclave_room(api_gateway
  SOURCES gateway.cc gateway_director.cc http.cc load.cc traffic.cc
  DEPENDS play base)

conclave_program(api_gateway
  SOURCES main.cc backend.cc director.cc grpc.cc
  LINKS conclave_api_gateway conclave_play conclave_registry conclave_client conclave_base gRPC::grpc++)
conclave_optimize_barely(conclave_api_gateway api_gateway)
