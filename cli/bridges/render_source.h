#pragma once

#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/registry/directory.h"
#include "conclave/render/renderer.h"

namespace conclave::cli {

// The source of the values for `conclave render`: services, keys, or both. While the store
// is away, the last values remain.
class RenderSource {
 public:
  virtual ~RenderSource() = default;

  // Valid until the next wait().
  virtual render::RenderInput input() const = 0;
  // Blocks until the values may have changed, `deadline` has passed or `stop` is requested.
  virtual void wait(const std::stop_token& stop, Instant deadline) = 0;
};

// Finds the host names that have no address. A name is looked up again when its last answer is
// older than 5 s.
class HostLookup final : public render::Resolver {
 public:
  explicit HostLookup(std::stop_token stop);

  // Returns those of `hosts` that have no address. Blocks until the name servers have answered, for
  // 2 s at most. A host whose lookup gets no answer keeps its last result; before the first one it
  // counts as having no address. But until any lookup has been answered, the name servers count as
  // unreachable, and the result is empty.
  std::set<std::string> without_address(const std::set<std::string>& hosts, bool afresh) override;

 private:
  struct Book;
  // Shared with the threads that wait for name servers, which may outlive this object.
  std::shared_ptr<Book> book_;
  std::stop_token stop_;
};

// Blocks until the store has answered: with --once for --command-timeout at most, otherwise until
// `stop` is requested. Errors: those of Directory::open() or of reading the keys.
Result<std::unique_ptr<RenderSource>> open_source(Client& client, const Arguments& arguments,
                                                  render::Template::Data data,
                                                  const std::stop_token& stop);

}  // namespace conclave::cli
