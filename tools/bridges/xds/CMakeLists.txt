set(XDS_OUT ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${XDS_OUT})
set(envoy ${XDS_OUT}/conclave/xds/envoy)
add_custom_command(
  OUTPUT ${envoy}.pb.cc ${envoy}.pb.h
  COMMAND ${CONCLAVE_PROTOC} --cpp_out=${XDS_OUT} -I ${CONCLAVE_INCLUDE_DIR} conclave/xds/envoy.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/envoy.proto
  COMMENT "protoc envoy.proto")

# The generated accessors and the bootstrap files take long to optimize, and gain little from it.
conclave_room(xds_formats
  SOURCES ${envoy}.pb.cc ${envoy}.pb.h bootstrap.cc
  DEPENDS base registry
  LIBRARIES protobuf::libprotobuf nlohmann_json::nlohmann_json)
target_include_directories(conclave_xds_formats SYSTEM PUBLIC $<BUILD_INTERFACE:${XDS_OUT}>)
conclave_optimize_lightly(conclave_xds_formats)

conclave_room(xds
  SOURCES ads.cc assignments.cc clusters.cc messages.cc server.cc unfinished_requests.cc
  DEPENDS base registry tls listener transport http xds_formats)
