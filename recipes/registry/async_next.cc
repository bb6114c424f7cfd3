#include <utility>

#include "conclave/registry/directory.h"
#include "conclave/registry/following/directory_core.h"

namespace conclave {

void Directory::async_next(std::shared_ptr<const DirectoryView> seen, AsyncOptions options,
                           Handler<std::shared_ptr<const DirectoryView>> done) const {
  if (!core_->executor().runs_here()) return done(forked_child_error());
  machine::ChangeWait wait{.stop = std::move(options.stop), .deadline = options.deadline};
  // The core keeps the wait, so a plain pointer to it is enough.
  wait.attempt = [core = core_.get(), seen = std::move(seen), done] {
    std::shared_ptr<const DirectoryView> newest = core->view();
    if (newest == seen) return false;
    done(std::move(newest));
    return true;
  };
  wait.fail = std::move(done);
  core_->executor().post(
      [core = core_, wait = std::move(wait)]() mutable { core->add_wait(std::move(wait)); });
}

}  // namespace conclave
