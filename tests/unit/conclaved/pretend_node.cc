// A replacement of the node for tests of main.cc. The name of the data directory chooses what it
// does.

#include <thread>

#include "conclave/node/data_directory.h"
#include "conclave/node/node.h"

#include "tests/support/pretend_handler.h"

namespace conclave::server {
namespace {

// The pretend handler answers every call; only starting and ending are implemented here.
class PretendNode final : public Node {
 public:
  explicit PretendNode(OnFailure on_failure, bool fails) {
    if (fails) {
      failing_ = std::thread([on_failure = std::move(on_failure)] {
        on_failure(Error{Errc::io, "cannot sync the log: Input/output error"});
      });
    }
  }
  ~PretendNode() override { PretendNode::stop(); }

  void begin_stop() override {}
  void stop() override {
    if (failing_.joinable()) failing_.join();
  }
  bool is_ready() const override { return true; }
  // The node has no work between requests.
  void attach(Host /*host*/) override {}
  std::chrono::steady_clock::time_point drive() override {
    return std::chrono::steady_clock::now() + std::chrono::hours(1);
  }
  void detach() override {}

  void submit(const api::AnyCall& call, Done done) override {
    handler_.submit(call, std::move(done));
  }
  void snapshot(const api::Credentials* credentials,
                std::function<void(std::shared_ptr<SnapshotPieces>)> opened) override {
    handler_.snapshot(credentials, std::move(opened));
  }
  std::unique_ptr<WatchStream> open_watch(std::shared_ptr<WatchSink> sink) override {
    return handler_.open_watch(std::move(sink));
  }

 private:
  test::PretendHandler handler_;
  std::thread failing_;
};

}  // namespace

// The pretend node writes no files.
AsDataOwner::AsDataOwner(const std::string& /*path*/, bool /*is_repair*/) {}
AsDataOwner::~AsDataOwner() = default;

Result<std::unique_ptr<Node>> Node::start(NodeOptions options, OnFailure on_failure) {
  if (options.data_dir == "locked") {
    return Error{Errc::refused, "locked: another process has it open"};
  }
  return std::unique_ptr<Node>(
      std::make_unique<PretendNode>(std::move(on_failure), options.data_dir == "failing"));
}

}  // namespace conclave::server
