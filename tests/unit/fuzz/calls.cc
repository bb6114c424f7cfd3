#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/front/http/http1_session.h"
#include "conclave/front/http/router.h"

#include "tests/unit/fuzz/parsers.h"

namespace conclave::fuzz {
namespace {

using front::Fields;

// A node that does nothing, and says so in its next turn, as a real one does.
class IdleNode final : public front::RequestHandler {
 public:
  void submit(const api::AnyCall&, Done done) override {
    soon([done = std::move(done)] { done({}); });
  }
  void snapshot(const api::Credentials*,
                std::function<void(std::shared_ptr<front::SnapshotPieces>)> opened) override {
    soon([opened = std::move(opened)] { opened(nullptr); });
  }
  std::unique_ptr<front::WatchStream> open_watch(std::shared_ptr<front::WatchSink> sink) override {
    return std::make_unique<Watch>(*this, std::move(sink));
  }

  bool take_turn() {
    for (const auto& work : std::exchange(waiting_, {})) work();
    return !waiting_.empty();
  }

 private:
  // Answers each request with an empty response.
  class Watch final : public front::WatchStream {
   public:
    Watch(IdleNode& node, std::shared_ptr<front::WatchSink> sink)
        : node_(node), sink_(std::move(sink)) {}
    void create(etcdserverpb::WatchCreateRequest request) override { answer(request.watch_id()); }
    void cancel(std::int64_t watch_id) override { answer(watch_id); }
    void request_progress() override { answer(-1); }
    void acknowledge() override {}

   private:
    void answer(std::int64_t watch_id) {
      node_.soon([sink = sink_, watch_id] {
        sink->deliver({{{watch_id, std::make_shared<const std::string>()}}, 1});
      });
    }

    IdleNode& node_;
    const std::shared_ptr<front::WatchSink> sink_;
  };

  void soon(std::function<void()> work) { waiting_.push_back(std::move(work)); }

  std::deque<std::function<void()>> waiting_;
};

// The loop of a front, for one connection.
class Server final : public front::Session::Host {
 public:
  Server() { mailbox_->adopt(); }
  ~Server() { mailbox_->close(); }
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // What a client gets that sends this in such pieces, and then waits.
  std::string answer(std::string_view request, std::size_t piece_bytes, bool is_endless) {
    std::string answer;
    front::Http1Session session({}, *this);
    while (!request.empty()) {
      const std::string_view piece = request.substr(0, piece_bytes);
      session.receive(piece);
      request.remove_prefix(piece.size());
    }
    while (true) {
      mailbox_->run_posted();
      const bool has_admitted = calls_->admission.begin_turn();
      const bool is_busy = node_.take_turn() || has_admitted;
      const std::size_t before = answer.size();
      session.write(answer, answer.size() + kWriteBytes);
      if (session.is_over()) return answer;
      if (is_busy || answer.size() > before) continue;
      if (is_endless) return answer;
      await_work();
    }
  }

 private:
  static constexpr std::size_t kWriteBytes = 64 << 10;
  static constexpr std::size_t kMessageBytesMax = 100'000;

  std::shared_ptr<front::Exchange> open(const Fields& head) override {
    static front::Router router{front::WebAccess()};
    return router.open({}, calls_, head);
  }
  void output_is_due() override {}
  void on_ping() override {}
  void on_reset() override {}
  void on_pong() override {}

  // JSON is translated on another thread.
  void await_work() {
    std::unique_lock lock(mutex_);
    const bool has_come = changed_.wait_for(lock, std::chrono::seconds(30),
                                            [this] { return std::exchange(has_work_, false); });
    CONCLAVE_CHECK(has_come, "a request without an answer");
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  bool has_work_ = false;  // protected by mutex_

  IdleNode node_;
  front::Timers timers_;
  const std::shared_ptr<front::Mailbox> mailbox_ = std::make_shared<front::Mailbox>([this] {
    const std::lock_guard lock(mutex_);
    has_work_ = true;
    changed_.notify_one();
  });
  const std::shared_ptr<front::Calls> calls_ = std::make_shared<front::Calls>(
      node_, mailbox_, timers_, front::CallLimits{.message_bytes_max = kMessageBytesMax});
};

// Without the bytes for which a session would refuse the whole head: it has a function of its own.
std::string take_line(std::string_view& bytes) {
  std::string line(bytes.substr(0, bytes.find('\n')));
  bytes.remove_prefix(std::min(bytes.size(), line.size() + 1));
  std::erase_if(line, [](char byte) { return byte <= ' ' || byte > '~'; });
  return line;
}

std::string request_line(std::string_view method, std::string_view path) {
  return std::string(method) + " /" + std::string(path) +
         " HTTP/1.1\r\nHost: h\r\nConnection: close\r\n";
}

std::string with_body(const std::string& head, std::string_view body) {
  return head + "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + std::string(body);
}

// Watches of keys and of the server's health go on until the client leaves.
bool is_endless(std::string_view path) {
  return path.find("atch") != std::string_view::npos;
}

}  // namespace

void try_grpc(std::string_view bytes) {
  const std::string path = take_line(bytes);
  std::string head = request_line("POST", path) + "Content-Type: application/grpc\r\n";
  head += "grpc-encoding: " + take_line(bytes) + "\r\n";
  head += "grpc-timeout: " + take_line(bytes) + "\r\n";
  const std::string request = with_body(head, bytes);
  const std::string answer = Server().answer(request, SIZE_MAX, is_endless(path));
  CONCLAVE_CHECK(is_endless(path) || answer.find("grpc-status: ") != std::string::npos,
                 "a call without a status");
  CONCLAVE_CHECK(Server().answer(request, 1, is_endless(path)) == answer,
                 "the answer depends on the pieces");
}

void try_web(std::string_view bytes) {
  const std::string path = take_line(bytes);
  const std::string request = with_body(request_line(bytes.empty() ? "GET" : "POST", path), bytes);
  const std::string answer = Server().answer(request, SIZE_MAX, is_endless(path));
  if (is_endless(path)) return;
  CONCLAVE_CHECK(answer.starts_with("HTTP/1.1 "), "no answer");
  // An error ends a stream, whatever else is under way. The metrics tell of the clock.
  if (path.find("keepalive") != std::string_view::npos || path.starts_with("metrics")) return;
  CONCLAVE_CHECK(Server().answer(request, 1, false) == answer, "the answer depends on the pieces");
}

}  // namespace conclave::fuzz
