# Messages (conclave_api) and gRPC stubs (conclave_api_grpc) are two targets: server and client speak the wire's messages
# without the stubs, which are for tests.
set(API_OUT ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${API_OUT})

set(API_PROTOS kv rpc permission auth health lock election)
foreach(proto IN LISTS API_PROTOS)
  set(stem ${API_OUT}/conclave/api/${proto})
  add_custom_command(
    OUTPUT ${stem}.pb.cc ${stem}.pb.h ${stem}.grpc.pb.cc ${stem}.grpc.pb.h
    COMMAND ${CONCLAVE_PROTOC} --cpp_out=${API_OUT} --grpc_out=${API_OUT}
            --plugin=protoc-gen-grpc=${PROTOC_GRPC_PLUGIN} -I ${CONCLAVE_INCLUDE_DIR}
            conclave/api/${proto}.proto
    COMMAND ${CMAKE_COMMAND} -DSTEM=${stem} -P ${CMAKE_CURRENT_SOURCE_DIR}/wire_names.cmake
    DEPENDS wire_names.cmake ${CMAKE_CURRENT_SOURCE_DIR}/${proto}.proto ${CMAKE_CURRENT_SOURCE_DIR}/kv.proto
            ${CMAKE_CURRENT_SOURCE_DIR}/rpc.proto ${CMAKE_CURRENT_SOURCE_DIR}/permission.proto
    COMMENT "protoc ${proto}.proto")
  list(APPEND API_MESSAGE_SOURCES ${stem}.pb.cc ${stem}.pb.h)
  list(APPEND API_STUB_SOURCES ${stem}.grpc.pb.cc ${stem}.grpc.pb.h)
endforeach()
# The precompiled headers wait for this.
add_custom_target(conclave_api_sources DEPENDS ${API_MESSAGE_SOURCES})

set_source_files_properties(server_name.cc PROPERTIES
  SKIP_UNITY_BUILD_INCLUSION ON COMPILE_DEFINITIONS CONCLAVE_VERSION="${PROJECT_VERSION}")
conclave_room(api
  SOURCES ${API_MESSAGE_SOURCES} calls.cc errors.cc server_name.cc txn_kind.cc watch_message.cc wire_names.cc
  DEPENDS base
  LIBRARIES protobuf::libprotobuf)
add_dependencies(conclave_api conclave_api_sources)
# Protobuf, gRPC and OpenSSL keep pointers into this code, so dlclose() must not unload a plugin that has it.
target_link_options(conclave_api PUBLIC LINKER:-z,nodelete)
target_include_directories(conclave_api SYSTEM PUBLIC $<BUILD_INTERFACE:${API_OUT}>)

# These two files declare no service.
list(FILTER API_STUB_SOURCES EXCLUDE REGEX "/(kv|permission)\\.grpc")
add_library(conclave_api_grpc STATIC EXCLUDE_FROM_ALL ${API_STUB_SOURCES})
target_link_libraries(conclave_api_grpc PUBLIC conclave_api gRPC::grpc++)
target_compile_options(conclave_api_grpc PRIVATE -Wno-cpp)  # see CONCLAVE_WARNINGS
conclave_optimize_lightly(conclave_api_grpc)
