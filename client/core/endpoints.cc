#include "conclave/client/core/endpoints.h"

#include <utility>

#include "conclave/base/text/text.h"

namespace conclave::client {

Result<std::unique_ptr<Endpoints>> Endpoints::open(ChannelFactory& factory,
                                                   const std::vector<std::string>& names) {
  if (names.empty()) return Error{Errc::invalid_argument, "no endpoint is given"};
  std::unique_ptr<Endpoints> endpoints(new Endpoints(factory));
  for (const std::string& name : names) {
    Result<Index> opened = endpoints->find_or_open(name);
    if (!opened) return std::move(opened).error();
  }
  endpoints->rotation_ = endpoints->entries_.size();
  return endpoints;
}

std::unique_ptr<Channel> Endpoints::open_spare(Index index) {
  Result<std::unique_ptr<Channel>> channel = factory_->open(name(index));
  return channel ? *std::move(channel) : nullptr;
}

void Endpoints::failed(Index index) {
  entries_[index].has_failed = true;
  if (index == current_) current_ = (current_ + 1) % rotation_;
}

void Endpoints::stalled(Index index) {
  failed(index);
  for (const Listener& listener : listeners_) {
    if (!listener.alive.expired()) listener.call(index);
  }
}

void Endpoints::on_stalled(std::weak_ptr<bool> alive, std::function<void(Index)> listener) {
  if (listeners_.size() >= listeners_max_) {
    std::erase_if(listeners_, [](const Listener& each) { return each.alive.expired(); });
    listeners_max_ = 2 * listeners_.size() + 16;
  }
  listeners_.push_back({std::move(alive), std::move(listener)});
}

Result<Endpoints::Index> Endpoints::find_or_open(const std::string& given) {
  const std::string name(trimmed(given));
  for (Index index = 0; index < entries_.size(); ++index) {
    if (entries_[index].name == name) return index;
  }
  Result<std::unique_ptr<Channel>> channel = factory_->open(name);
  if (!channel) return std::move(channel).error();
  entries_.push_back({name, *std::move(channel)});
  return entries_.size() - 1;
}

}  // namespace conclave::client
