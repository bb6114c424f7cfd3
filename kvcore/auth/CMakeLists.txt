set(AUTH_OUT ${PROJECT_BINARY_DIR}/generated/conclave/auth)
file(MAKE_DIRECTORY ${AUTH_OUT})
add_custom_command(
  OUTPUT ${AUTH_OUT}/record.pb.cc ${AUTH_OUT}/record.pb.h
  COMMAND ${CONCLAVE_PROTOC} --cpp_out=${PROJECT_BINARY_DIR}/generated -I ${CONCLAVE_INCLUDE_DIR}
          conclave/auth/record.proto
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/record.proto ${PROJECT_SOURCE_DIR}/common/api/permission.proto
  COMMENT "protoc record.proto")

conclave_room(auth
  SOURCES accounts.cc key_spans.cc needs.cc tokens.cc
          ${AUTH_OUT}/record.pb.cc ${AUTH_OUT}/record.pb.h
  DEPENDS base api lease)
