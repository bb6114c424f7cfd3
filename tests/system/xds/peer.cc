// Both ends of a gRPC service, with the gRPC library that Conclave is built with.
//
//   xds_peer backend NAME ADDRESS   answers every call with NAME
//   xds_peer client TARGET          calls for ever, and prints "ok NAME" or "failed WHY" for each

#include <chrono>
#include <future>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

namespace {

using namespace std::chrono_literals;

// A protobuf message with one short text, as field 1.
grpc::ByteBuffer message_with(const std::string& text) {
  const grpc::Slice bytes(std::string{'\n', static_cast<char>(text.size())} + text);
  return {&bytes, 1};
}

class NameReply final : public grpc::ServerGenericBidiReactor {
 public:
  explicit NameReply(const std::string& name) : reply_(message_with(name)) {
    StartWriteAndFinish(&reply_, {}, grpc::Status::OK);
  }
  void OnDone() override { delete this; }

 private:
  grpc::ByteBuffer reply_;
};

struct NameService final : grpc::CallbackGenericService {
  grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext*) override {
    return new NameReply(name);
  }
  std::string name;
};

int serve(const std::string& name, const std::string& address) {
  NameService service;
  service.name = name;
  grpc::ServerBuilder builder;
  builder.AddListeningPort(address, grpc::InsecureServerCredentials());
  builder.RegisterCallbackGenericService(&service);
  const auto server = builder.BuildAndStart();
  if (server) server->Wait();
  return 1;
}

int call(const std::string& target) {
  grpc::GenericStub stub(grpc::CreateChannel(target, grpc::InsecureChannelCredentials()));
  const grpc::ByteBuffer request = message_with("x");
  while (std::cout) {
    grpc::ClientContext context;
    grpc::ByteBuffer reply;
    std::promise<grpc::Status> ended;
    stub.UnaryCall(&context, "/test.Backend/Name", {}, &request, &reply,
                   [&ended](const grpc::Status& status) { ended.set_value(status); });
    const grpc::Status status = ended.get_future().get();
    grpc::Slice bytes;
    if (status.ok() && reply.DumpToSingleSlice(&bytes).ok()) {
      std::cout << "ok " << std::string(bytes.begin() + 2, bytes.end()) << '\n' << std::flush;
    } else {
      std::cout << "failed " << status.error_message() << '\n' << std::flush;
    }
    std::this_thread::sleep_for(2ms);
  }
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  return words.size() == 3 ? serve(words.at(1), words.at(2)) : call(words.at(1));
}
