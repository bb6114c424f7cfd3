#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "conclave/base/os/file_access.h"
#include "conclave/base/result.h"
#include "conclave/mirror/cluster.h"
#include "conclave/mirror/keys.h"
#include "conclave/mirror/state.h"

namespace conclave::mirror {

struct Change {
  std::string name{};
  std::shared_ptr<const std::string> value{};  // nullptr: delete the key
  std::chrono::seconds ttl{};                  // of its lease; 0: it has none
  std::optional<CopiedKey> expected{};         // what the copy must have; nullopt: nothing
};

struct WriteResult {
  enum class Outcome : std::uint8_t {
    done,
    // After the following, nothing was changed.
    unexpected,  // `found` has the keys that are not as expected
    too_many,    // the target takes fewer changes at a time
    too_large,   // or fewer bytes
  };
  Outcome outcome = Outcome::done;
  std::int64_t revision = 0;  // for CopiedKey::revision
  std::map<std::string, std::optional<CopiedKey>> found{};
};

// The destination of a mirror. It decides nothing about keys.
//
// Errors of all functions: mismatch: the copy is not as the mirror has left it, and open() has to
// be called again; refused: another mirror has taken over; those of Cluster::call(), or io.
class MirrorTarget {
 public:
  virtual ~MirrorTarget() = default;

  // Takes the copy over from earlier mirrors, and returns their state. Errors: refused: the target
  // has keys or files that are no copy of the same origin; it is left unchanged.
  virtual Result<MirrorState> open(const MirrorOrigin& origin) = 0;
  virtual Result<CopiedKeys> list(const Progress& progress) = 0;
  // list() has seen every write up to this CopiedKey::revision; 0: the target has no revisions.
  virtual std::int64_t listed_at() const { return 0; }
  // Makes the changes, if all keys are as expected, and stores the state.
  virtual Result<WriteResult> write(std::span<const Change> changes, const MirrorState& state) = 0;
  // Looks whether the state is still there and, if `counts`, as many keys as there should be.
  virtual Result<void> check(bool counts) = 0;

  // How many changes write() is given at a time.
  virtual std::size_t changes_max() const = 0;
  virtual bool has_leases() const { return false; }
  // Renews those that are due. Waits for one timeout at most.
  virtual void renew_leases() {}
  // Errors: refused: what the mirror writes comes back to its source.
  virtual Result<void> check_cycle() { return {}; }
  // Tells the target who has written a key whose author it did not know.
  virtual void set_author(const std::string& /*name*/, const CopiedKey& /*copied*/) {}
};

// Copies keys to a prefix in another cluster. A key of its own has the state, and changes in the
// same transaction as the copied keys. So no change is written twice or left out, even if answers
// are lost, and of two mirrors to the same prefix only the later one continues.
//
// Keys with a lease share one lease for each TTL. Its id follows from the prefix and the TTL, so
// the next mirror knows it, too.
//
// `nonce` must differ for each mirror. `link` and `source` must outlive the target.
std::unique_ptr<MirrorTarget> make_cluster_target(Link& link, Cluster& source,
                                                  const Options& options, std::uint64_t nonce);

// Copies each key to a file, with a directory for each "/" in the key: app/limits becomes the file
// limits in the directory app. Files are replaced atomically.
//
// If there are both "a" and "a/b", the value of "a" is in a/%value. A key that is too long for the
// file system is in %long/, under the digest of its name. The file %state has the MirrorState, and
// %names the files that the mirror has written, with the digests of their values.
//
// Its open() also refuses a directory to which another mirror is writing. Files that others have
// added to a copy, such as an editor's, stay. `replaces`: also replace the copy of another origin.
// `access` is for new files; if it is empty, they take after %state, or are private in a new copy.
// `process` must outlive the target.
std::unique_ptr<MirrorTarget> make_directory_target(Process& process, std::filesystem::path root,
                                                    bool replaces, FileAccess access = {});

}  // namespace conclave::mirror
