#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/cli/mirror/patience.h"
#include "conclave/mirror/state.h"
#include "conclave/mirror/target.h"
#include "conclave/client/client.h"

namespace conclave::cli {

// Each mirror has a key below this prefix, in the cluster to which it writes.
inline constexpr char kMirrorStates[] = "+mirror/";

struct ClusterTargetOptions {
  std::string prefix{};  // of the copied keys
  MirrorOrigin origin{};
  bool replaces = false;    // remove also keys that are no copy of this origin
  Patience patience{};      // how long to repeat a request that gets no answer
  std::uint64_t nonce = 0;  // different for each mirror
};

// Copies keys to a prefix in another cluster. A key of its own records the revision that the copy
// has, and changes in the same transaction as the copied keys. So no change is written twice or
// left out, even if answers are lost, and of two mirrors to the same prefix only the later one
// continues.
class ClusterTarget final : public MirrorTarget {
 public:
  // `source` must outlive the target.
  ClusterTarget(Client client, Client& source, ClusterTargetOptions options);

  Result<std::optional<MirrorPoint>> begin(const std::stop_token& stop) override;
  Result<void> take(const MirrorStep& step, const std::stop_token& stop) override;

 private:
  // Refuses to remove keys that are no copy of the same origin.
  Result<void> check_present(const std::stop_token& stop);
  // Refuses a target within the source: the copies would be copied again without end.
  Result<void> check_source(const std::stop_token& stop);
  Result<void> replace(const MirrorStep& step, const std::stop_token& stop);
  // Writes the changes and, in the same transaction, that the target has `revision` of
  // `cluster_id`.
  Result<void> commit(std::vector<Op> changes, std::uint64_t cluster_id, std::int64_t revision,
                      const std::stop_token& stop);
  Result<GetResult> read(Get get, const std::stop_token& stop);
  // Without the mirrors' own keys.
  Result<std::int64_t> count_copied(const std::stop_token& stop);
  Result<std::int64_t> count(Get range, const std::stop_token& stop);
  Get whole_range() const;
  Op change(const std::string& name, const std::optional<std::string>& value) const;

  Client client_;
  Client& source_;
  const ClusterTargetOptions options_;
  const std::string state_key_;
  const std::string writer_;
  std::int64_t written_ = 0;  // transactions
  std::optional<std::string> state_;
};

}  // namespace conclave::cli
