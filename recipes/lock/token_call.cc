#include "conclave/lock/token_call.h"

#include <memory>
#include <utility>

#include "conclave/machine/driver.h"
#include "conclave/session/await.h"

namespace conclave::locks {
namespace {

class TokenCall final : public machine::Driver<TokenCall> {
 public:
  TokenCall(Store& store, TokenRequest request, Handler<Instant> done)
      : Driver(store), machine_(std::move(request)), done_(std::move(done)) {}

  void start() {
    until_done_ = shared_from_this();
    machine_.start(executor().now());
    run();
  }

 private:
  friend Driver;
  TokenMachine& machine() { return machine_; }
  void report(TokenDone done) {
    stop();
    until_done_.reset();
    done_(std::move(done.outcome));
  }

  TokenMachine machine_;
  Handler<Instant> done_;
  std::shared_ptr<TokenCall> until_done_;  // requests hold their host only weakly
};

}  // namespace

void start_token_call(Store& store, TokenRequest request, Handler<Instant> done) {
  std::make_shared<TokenCall>(store, std::move(request), std::move(done))->start();
}

Result<Instant> token_call(Store& store, TokenRequest request, Timeout timeout) {
  request.deadline = timeout.deadline_from(store.executor().now());
  return session::await<Result<Instant>>(
      store.executor(), [&store, request = std::move(request)](Handler<Instant> done) {
        start_token_call(store, request, std::move(done));
      });
}

}  // namespace conclave::locks
