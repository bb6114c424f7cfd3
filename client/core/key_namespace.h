#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/client/core/channel.h"
#include "conclave/store/executor.h"

namespace conclave::client {

// Returns the request as the store gets it. nullopt: its method is unknown, or it is malformed.
std::optional<std::string> request_in_namespace(const std::string& prefix, std::string_view method,
                                                std::string_view request);

// Makes channels that put a prefix before the keys of each request, and take it off the keys of
// each reply. Every message of a client passes through a channel, so no call, retry or resumed
// watch can miss the prefix. A client without a namespace does not have this layer.
//
// Threads: the executor's tasks. `inner` must outlive this factory, and the factory its channels.
class NamespaceChannels final : public ChannelFactory {
 public:
  NamespaceChannels(Executor& executor, ChannelFactory& inner, std::string prefix)
      : executor_(&executor), inner_(&inner), prefix_(std::move(prefix)) {}

  Result<std::unique_ptr<Channel>> open(const std::string& endpoint) override;
  const std::string& prefix() const { return prefix_; }

 private:
  Executor* executor_;
  ChannelFactory* inner_;
  std::string prefix_;
};

}  // namespace conclave::client
