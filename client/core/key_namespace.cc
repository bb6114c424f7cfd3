#include "conclave/client/core/key_namespace.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string_view>

#include <google/protobuf/arena.h>

#include "conclave/api/election.pb.h"
#include "conclave/api/errors.h"
#include "conclave/api/lock.pb.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/api/wire_names.h"
#include "conclave/base/bytes.h"

namespace conclave::client {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::MethodDescriptor;

constexpr std::string_view kZeroByte("\0", 1);

bool is_of_service_with_keys(std::string_view path) {
  constexpr std::string_view kServices[] = {".KV/", ".Watch/", ".Lease/", ".Lock/", ".Election/"};
  return std::ranges::any_of(kServices,
                             [path](std::string_view service) { return path.contains(service); });
}

// Null: the method is unknown.
const MethodDescriptor* method_at(std::string_view path) {
  static const auto& methods = *[] {
    // Never destroyed, since a client may still run while the process exits.
    auto* all = new std::map<std::string, const MethodDescriptor*, std::less<>>();
    for (const auto* file : {etcdserverpb::RangeRequest::descriptor()->file(),
                             v3lockpb::LockRequest::descriptor()->file(),
                             v3electionpb::LeaderKey::descriptor()->file()}) {
      for (int i = 0; i < file->service_count(); ++i) {
        for (int k = 0; k < file->service(i)->method_count(); ++k) {
          all->emplace(api::path_of(*file->service(i)->method(k)), file->service(i)->method(k));
        }
      }
    }
    return all;
  }();
  const auto found = methods.find(path);
  return found != methods.end() ? found->second : nullptr;
}

// In these services, the fields that hold keys have the same few names in every message.
using FieldChange = void (*)(Message& message, const FieldDescriptor* field,
                             const std::string& prefix);

void add_prefix(Message& message, const FieldDescriptor* field, const std::string& prefix) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  if (field->name() == "name") {
    return fields.SetString(&message, field, prefix + fields.GetString(message, field));
  }
  if (field->name() != "key") return;
  std::string key = fields.GetString(message, field);
  // A watch takes an empty key as the first key. Other calls refuse it, so leave it empty.
  if (key.empty() && field->containing_type()->name() == "WatchCreateRequest") key = kZeroByte;
  if (!key.empty()) fields.SetString(&message, field, prefix + key);
  const FieldDescriptor* end_field = field->containing_type()->FindFieldByName("range_end");
  if (end_field == nullptr) return;
  const std::string end = fields.GetString(message, end_field);
  if (key.empty() || end.empty()) return fields.ClearField(&message, end_field);
  fields.SetString(&message, end_field, end == kZeroByte ? prefix_end(prefix) : prefix + end);
}

void remove_prefix(Message& message, const FieldDescriptor* field, const std::string& prefix) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  if (field->name() == "key" || field->name() == "name") {
    const std::string key = fields.GetString(message, field);
    if (key.starts_with(prefix)) fields.SetString(&message, field, key.substr(prefix.size()));
  } else if (field->name() == "keys") {
    // A lease may also have keys outside the namespace.
    auto& lease = static_cast<etcdserverpb::LeaseTimeToLiveResponse&>(message);
    google::protobuf::RepeatedPtrField<std::string> all;
    all.Swap(lease.mutable_keys());
    for (const std::string& key : all) {
      if (key.starts_with(prefix) && key != prefix) lease.add_keys(key.substr(prefix.size()));
    }
  }
}

void change_keys(Message& message, FieldChange change, const std::string& prefix) {
  const google::protobuf::Reflection& fields = *message.GetReflection();
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor* field = type.field(i);
    if (field->type() == FieldDescriptor::TYPE_BYTES) change(message, field, prefix);
    if (field->type() != FieldDescriptor::TYPE_MESSAGE) continue;
    if (field->is_repeated()) {
      for (int k = 0; k < fields.FieldSize(message, field); ++k) {
        change_keys(*fields.MutableRepeatedMessage(&message, field, k), change, prefix);
      }
    } else if (fields.HasField(message, field)) {
      change_keys(*fields.MutableMessage(&message, field), change, prefix);
    }
  }
}

// Translates the messages of one method.
struct Translation {
  const MethodDescriptor* method;  // null for an unknown method, which is never sent
  const std::string* prefix;

  std::optional<std::string> request(std::string_view bytes) const {
    return method != nullptr ? changed(method->input_type(), bytes, add_prefix) : std::nullopt;
  }
  // A malformed response is passed on unchanged, so that the code which parses it rejects it.
  std::string reply(std::string_view bytes) const {
    std::optional<std::string> inside = changed(method->output_type(), bytes, remove_prefix);
    return inside ? *std::move(inside) : std::string(bytes);
  }
  std::optional<std::string> changed(const google::protobuf::Descriptor* type,
                                     std::string_view bytes, FieldChange change) const {
    google::protobuf::Arena arena;
    Message& message =
        *google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New(&arena);
    if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return std::nullopt;
    change_keys(message, change, *prefix);
    return message.SerializeAsString();
  }
};

CallStatus untranslatable() {
  return {static_cast<int>(api::StatusCode::invalid_argument),
          "the request was not sent: its method is unknown or it is malformed, so the client "
          "cannot put its keys into the namespace"};
}

class NamespaceStream final : public Stream {
 public:
  NamespaceStream(Executor& executor, Translation translation, std::unique_ptr<Stream> inner,
                  std::function<void(const CallStatus&)> closed)
      : executor_(&executor),
        translation_(translation),
        inner_(std::move(inner)),
        closed_(std::make_shared<decltype(closed)>(std::move(closed))) {}

  void send(std::string request) override {
    if (!inner_) return;
    std::optional<std::string> outside = translation_.request(request);
    if (outside) return inner_->send(*std::move(outside));
    inner_.reset();
    executor_->post([closed = std::weak_ptr(closed_)] {
      if (const auto tell = closed.lock()) (*tell)(untranslatable());
    });
  }
  void finish_sending() override {
    if (inner_) inner_->finish_sending();
  }
  void pause() override {
    if (inner_) inner_->pause();
  }
  void resume() override {
    if (inner_) inner_->resume();
  }

 private:
  Executor* executor_;
  Translation translation_;
  std::unique_ptr<Stream> inner_;  // null: a request was refused
  std::shared_ptr<std::function<void(const CallStatus&)>> closed_;
};

class NamespaceChannel final : public Channel {
 public:
  NamespaceChannel(Executor& executor, std::unique_ptr<Channel> inner, const std::string& prefix)
      : executor_(&executor), inner_(std::move(inner)), prefix_(&prefix) {}

  bool connected() const override { return inner_->connected(); }
  void connect(ConnectDone done) override { inner_->connect(std::move(done)); }
  void abandon_connection() override { inner_->abandon_connection(); }
  void close_connection() override { inner_->close_connection(); }
  bool lacks_batches() const override { return inner_->lacks_batches(); }

  void unary(std::string_view method, std::string request, std::string_view auth_token,
             Instant deadline, UnaryDone done) override {
    if (!is_of_service_with_keys(method)) {
      return inner_->unary(method, std::move(request), auth_token, deadline, std::move(done));
    }
    const Translation translation{method_at(method), prefix_};
    std::optional<std::string> outside = translation.request(request);
    if (!outside) {
      return executor_->post([alive = std::weak_ptr(alive_), done = std::move(done)] {
        if (!alive.expired()) done(untranslatable(), {});
      });
    }
    inner_->unary(
        method, *std::move(outside), auth_token, deadline,
        [translation, done = std::move(done)](const CallStatus& status, std::string_view reply) {
          done(status, translation.reply(reply));
        });
  }

  std::unique_ptr<Stream> open(std::string_view method, std::string_view auth_token,
                               StreamSink sink) override {
    if (!is_of_service_with_keys(method)) return inner_->open(method, auth_token, std::move(sink));
    const Translation translation{method_at(method), prefix_};
    sink.message = [translation, message = std::move(sink.message)](std::string_view reply) {
      if (translation.method != nullptr) message(translation.reply(reply));
    };
    return std::make_unique<NamespaceStream>(*executor_, translation,
                                             inner_->open(method, auth_token, sink), sink.closed);
  }

 private:
  Executor* executor_;
  std::unique_ptr<Channel> inner_;
  const std::string* prefix_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace

std::optional<std::string> request_in_namespace(const std::string& prefix, std::string_view method,
                                                std::string_view request) {
  return Translation{method_at(method), &prefix}.request(request);
}

Result<std::unique_ptr<Channel>> NamespaceChannels::open(const std::string& endpoint) {
  Result<std::unique_ptr<Channel>> inner = inner_->open(endpoint);
  if (!inner) return inner;
  return std::unique_ptr<Channel>(
      std::make_unique<NamespaceChannel>(*executor_, *std::move(inner), prefix_));
}

}  // namespace conclave::client
