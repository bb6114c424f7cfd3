set(TRANSPORT_OUT ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${TRANSPORT_OUT})

set(peer ${TRANSPORT_OUT}/conclave/transport/peer)
add_custom_command(
  OUTPUT ${peer}.pb.cc ${peer}.pb.h ${peer}.grpc.pb.cc ${peer}.grpc.pb.h
  COMMAND ${CONCLAVE_PROTOC} --cpp_out=${TRANSPORT_OUT} --grpc_out=${TRANSPORT_OUT}
          --plugin=protoc-gen-grpc=${PROTOC_GRPC_PLUGIN} -I ${CONCLAVE_INCLUDE_DIR}
          conclave/transport/peer.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/peer.proto
  COMMENT "protoc peer.proto")

# The stubs are a target of their own, so that the room's warnings are not held against generated code.
add_library(conclave_transport_grpc STATIC ${peer}.pb.cc ${peer}.pb.h ${peer}.grpc.pb.cc ${peer}.grpc.pb.h)
target_include_directories(conclave_transport_grpc SYSTEM PUBLIC $<BUILD_INTERFACE:${TRANSPORT_OUT}>)
target_link_libraries(conclave_transport_grpc PUBLIC protobuf::libprotobuf gRPC::grpc++)
target_compile_options(conclave_transport_grpc PRIVATE -Wno-cpp)  # see CONCLAVE_WARNINGS

# The simulation links this file without the rest.
set_source_files_properties(copies.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
conclave_room(transport
  SOURCES channels.cc copies.cc describe.cc event_loop.cc handshake.cc incoming_link.cc snapshots/incoming_snapshot.cc links.cc
          outgoing_lane.cc snapshots/outgoing_snapshot.cc peer_certificate.cc peer_links.cc prober.cc snapshots/snapshot_fetch.cc
          snapshots/snapshot_offers.cc unary_calls.cc
          direct/direct_connection.cc direct/direct_hub.cc direct/direct_switch.cc direct/opening.cc
  DEPENDS base listener tls
  LIBRARIES conclave_transport_grpc)
conclave_optimize_lightly(conclave_transport conclave_transport_grpc)
