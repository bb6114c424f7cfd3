#pragma once

#include <string>
#include <string_view>

#include <google/protobuf/descriptor.h>

// A process can have each protobuf name only once, and an application may have etcd's messages
// already. So ours are in packages such as conclave.etcdserverpb, while the wire has etcd's names.
namespace conclave::api {

// `name` is as on the wire: "etcdserverpb.KV.Range". Null: the program has no such method.
const google::protobuf::MethodDescriptor* find_method(std::string_view name);

// "/etcdserverpb.KV/Range"
std::string path_of(const google::protobuf::MethodDescriptor& method);

// Whether the field is one that etcd lacks; see rpc.proto.
inline bool is_own_field(const google::protobuf::FieldDescriptor& field) {
  return field.number() >= 1000;
}

}  // namespace conclave::api
