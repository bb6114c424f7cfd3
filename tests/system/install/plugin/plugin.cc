#include <memory>

#include <conclave/client/raw.h>
#include <conclave/lock/mutex.h>
#include <google/protobuf/text_format.h>

// Sends the application's own message, which it finds by its name, through Conclave's client.
extern "C" int put_under_lock(const char* endpoint) {
  namespace pb = google::protobuf;
  const auto* type =
      pb::DescriptorPool::generated_pool()->FindMessageTypeByName("etcdserverpb.PutRequest");
  if (type == nullptr || type->file()->name() != "own.proto") return 1;
  const std::unique_ptr<pb::Message> put(
      pb::MessageFactory::generated_factory()->GetPrototype(type)->New());
  if (!pb::TextFormat::ParseFromString("key: 'plugin' value: 'was here'", put.get())) return 2;

  auto client = conclave::Client::connect({.endpoints = {endpoint}}).value();
  auto session = conclave::Session::open(client).value();
  const auto lock = conclave::Mutex(session, "deploy").acquire().value();
  const auto reply = conclave::RawClient(client).call(
      "/etcdserverpb.KV/Put", put->SerializeAsString(), conclave::CallKind::write);
  return reply ? 0 : 3;
}
