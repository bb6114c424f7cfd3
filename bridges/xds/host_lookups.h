#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/xds/assignments.h"

namespace conclave::xds {

// Looks up host names on a few threads, so that a name server that hangs holds up nothing else.
// Thread-safe; nothing blocks, the destructor neither.
class HostLookups {
 public:
  // The host, and its lowest address; one of IPv4 if it has any. Errors: those of resolve_host().
  using Answer = std::pair<std::string, Result<std::string>>;

  HostLookups();
  ~HostLookups();
  HostLookups(const HostLookups&) = delete;
  HostLookups& operator=(const HostLookups&) = delete;

  void ask(Lookup lookup);
  std::vector<Answer> take_answers();
  // Whether a lookup waits or runs, or an answer has not been taken.
  bool is_busy() const;

 private:
  struct Shared;
  std::shared_ptr<Shared> shared_;  // with the threads, which may outlive this object
};

}  // namespace conclave::xds
