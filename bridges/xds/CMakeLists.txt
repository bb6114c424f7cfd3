set(XDS_OUT ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${XDS_OUT})
set(envoy ${XDS_OUT}/conclave/xds/envoy)
add_custom_command(
  OUTPUT ${envoy}.pb.cc ${envoy}.pb.h
  COMMAND protobuf::protoc --cpp_out=${XDS_OUT} -I ${CONCLAVE_INCLUDE_DIR} conclave/xds/envoy.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/envoy.proto
  COMMENT "protoc envoy.proto")

# These have heavy headers that the others do without.
set_source_files_properties(bootstrap.cc messages.cc server.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
conclave_room(xds
  SOURCES ${envoy}.pb.cc ${envoy}.pb.h ads.cc assignments.cc bootstrap.cc clusters.cc messages.cc
          peer_sockets.cc server.cc unfinished_requests.cc
  DEPENDS base registry tls listener http
  LIBRARIES protobuf::libprotobuf nlohmann_json::nlohmann_json)
target_include_directories(conclave_xds SYSTEM PUBLIC $<BUILD_INTERFACE:${XDS_OUT}>)
