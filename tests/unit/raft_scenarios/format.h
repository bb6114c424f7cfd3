#pragma once

#include <string>

#include "conclave/raft/node.h"

namespace conclave::scenarios {

// The text forms that scenario files use. Forms of several lines end without a newline.
std::string format(const raft::Entry& entry);
std::string format(const raft::Message& message);
std::string format(const raft::SnapshotMetadata& snapshot);
// `messages` are the messages to print with the Ready.
std::string format(const raft::Ready& ready, const std::vector<raft::Message>& messages);
std::string format(raft::NodeId id, const raft::ProgressView& view, std::size_t window);
std::string format(raft::Role role);

}  // namespace conclave::scenarios
