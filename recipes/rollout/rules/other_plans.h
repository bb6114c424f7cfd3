#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/rollout/rules/groups.h"

// Keeps one rollout from rebooting a host while another rollout works on it. Does no I/O.
//
// A host that waits for another plan has no permit of its own plan, so two plans cannot wait for
// each other. The exception is a nested run, which an outer run's command has started. The caller
// leaves the outer run out of GroupSurvey::own_runs.
namespace conclave::rollout {

// Adds another rollout to the survey for `request`. `kvs` are its keys below Keys::shared.
void add_other_plan(const Keys& keys, const std::vector<KeyValue>& kvs,
                    const RolloutRequest& request, GroupSurvey& survey);

// Whether a permit of another rollout is for the machine that makes `request`.
bool is_for_same_host(const Holder& permit, const RolloutRequest& request);

// Returns why the host must wait for its machine's run under another plan, or for the repair of an
// upgrade that has failed there, or nullopt. The snapshot must have a plan.
std::optional<RolloutRefusal> host_obstacle(const Snapshot& snapshot, const GroupSurvey& survey,
                                            std::int64_t now_ms);

// Whether another rollout is rebooting this host, at any stage from drain to health check. A
// recheck needs no permit, but must wait, because it would fail during the reboot.
bool is_rebooting(const GroupSurvey& survey, std::int64_t now_ms);

}  // namespace conclave::rollout
