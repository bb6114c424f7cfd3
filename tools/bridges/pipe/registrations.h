#pragma once

#include <map>
#include <memory>
#include <optional>

#include "conclave/pipe/calls.h"
#include "conclave/registry/registry.h"

namespace conclave::pipe_bridge {

// Manages the program's registered instances, each under the id of its `register` request.
class Registrations {
 public:
  explicit Registrations(Calls& calls) : calls_(calls) {}

  // These handle the operations `register`, `set_status`, `step_aside` and `announced`. If they
  // return an error, the caller must send the reply.
  Result<void> announce(Call& call, Request& request);
  Result<void> set_status(Call& call, Request& request);
  Result<void> step_aside(Call& call, Request& request);
  Result<void> look_up(Call& call, Request& request);

  bool has(RequestId id) const { return announced_.contains(id); }
  void withdraw(const Call& call, RequestId id);
  // Sends an event for each registration whose state has changed.
  void report_states();
  // Blocks until all instances are withdrawn. Call it on the main thread, once no request is open.
  void close();

 private:
  struct Announced {
    Registration registration;
    Json reported{};  // the state last sent to the program, or null
    std::unique_ptr<std::stop_callback<Executor::Task>> on_lost{};
  };

  // Returns whether `reported` has changed.
  bool update(Announced& announced);
  void answer_when_stored(const Call& call, RequestId id);

  Calls& calls_;
  std::optional<Registry> registry_;
  std::map<RequestId, Announced> announced_;
};

}  // namespace conclave::pipe_bridge
