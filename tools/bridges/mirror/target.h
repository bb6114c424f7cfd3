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
  std::shared_ptr<const std::string> value{};  // the new value, or nullptr to delete the key
  std::chrono::seconds ttl{};                  // the TTL of the key's lease, or 0 for no lease
  std::optional<CopiedKey> expected{};  // the key's state in the copy, or nullopt if it is absent
};

struct WriteResult {
  enum class Outcome : std::uint8_t {
    done,
    // The remaining outcomes mean that nothing was written.
    unexpected,  // some keys differ from Change::expected, and `found` lists them
    too_many,    // the batch has more changes than the target accepts
    too_large,   // the batch has more bytes than the target accepts
  };
  Outcome outcome = Outcome::done;
  std::int64_t revision = 0;  // the target's revision after the write, or 0 for a directory
  std::map<std::string, std::optional<CopiedKey>> found{};
};

// The destination of a mirror: a cluster or a directory. It only reads and writes, and the Copier
// makes the decisions.
//
// Every method can fail with io or an error of Cluster::call(). The error refused means that
// another mirror has taken over. The error mismatch means that the copy changed unexpectedly, and
// the caller must call open() again.
class MirrorTarget {
 public:
  virtual ~MirrorTarget() = default;

  // Takes the copy over from earlier mirrors, and returns their state. Fails with refused, and
  // changes nothing, if the target has keys or files that were not copied from `origin`.
  virtual Result<MirrorState> open(const MirrorOrigin& origin) = 0;
  virtual Result<CopiedKeys> list(const Progress& progress) = 0;
  // Returns the target's revision up to which list() saw every write, or 0 if it has no revisions.
  virtual std::int64_t listed_at() const { return 0; }
  // Applies the changes and stores the state, provided that every key matches Change::expected.
  virtual Result<WriteResult> write(std::span<const Change> changes, const MirrorState& state) = 0;
  // Fails if others changed the stored state. If `counts` is true, checks the number of keys too.
  virtual Result<void> check(bool counts) = 0;

  virtual std::size_t changes_max() const = 0;
  virtual bool has_leases() const { return false; }
  // Renews the leases that are due. Stops at the first failure, to block for at most one timeout.
  virtual void renew_leases() {}
  // Fails with refused if other mirrors copy this mirror's writes back to its source.
  virtual Result<void> check_cycle() { return {}; }
  virtual void set_author(const std::string& /*name*/, const CopiedKey& /*copied*/) {}
};

// Returns a target that copies keys to a prefix in another cluster. The mirror's state is stored in
// a separate key, which is updated in the same transaction as the copied keys. So no change is
// repeated or skipped, even if responses are lost. If two mirrors write to the same prefix, only
// the one that started later continues.
//
// Copied keys with the same TTL share one lease. Its id is derived from the prefix and the TTL, so
// a restarted mirror can keep renewing it.
//
// `nonce` must differ for each mirror. `link` and `source` must outlive the target.
std::unique_ptr<MirrorTarget> make_cluster_target(Link& link, Cluster& source,
                                                  const Options& options, std::uint64_t nonce);

// Returns a target that copies each key to a file, with a directory for each "/" in the key. For
// example, app/limits becomes the file limits in the directory app. Files are replaced atomically.
//
// If both "a" and "a/b" exist, the value of "a" is stored in a/%value. A key that is too long for
// the file system is stored in %long/, under the digest of its name. The file %state holds the
// MirrorState. The file %names lists the files that the mirror has written, with the digests of
// their values.
//
// open() refuses a directory to which another mirror is writing. Files that others have added, such
// as an editor's backups, are left alone. If `replaces` is true, a copy of another origin is
// overwritten. `access` sets the owner and mode of new files. If it is empty, new files get those
// of %state, or are private in a new copy. `process` must outlive the target.
std::unique_ptr<MirrorTarget> make_directory_target(Process& process, std::filesystem::path root,
                                                    bool replaces, FileAccess access = {});

}  // namespace conclave::mirror
