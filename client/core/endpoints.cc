#include "conclave/client/core/endpoints.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "conclave/base/text/text.h"

namespace conclave::client {

Result<std::unique_ptr<Endpoints>> Endpoints::open(ChannelFactory& factory,
                                                   const std::vector<std::string>& names) {
  std::unique_ptr<Endpoints> endpoints(new Endpoints(factory));
  if (const Result<bool> set = endpoints->set_given(names); !set) return set.error();
  return endpoints;
}

Result<bool> Endpoints::set_given(const std::vector<std::string>& names) {
  if (names.empty()) return Error{Errc::invalid_argument, "no endpoint is given"};
  std::vector<Index> given;
  for (const std::string& name : names) {
    Result<Index> opened = find_or_open(name);
    if (!opened) return std::move(opened).error();
    if (std::ranges::count(given, *opened) == 0) given.push_back(*opened);
  }
  if (given == given_) return false;
  given_ = given;
  set_rotation(std::move(given));
  return true;
}

bool Endpoints::set_learned(
    const std::vector<std::string>& names,
    const std::function<std::unique_ptr<Channel>(const std::string& name)>& open) {
  std::vector<Index> rotation = given_;
  for (const std::string& name : names) {
    rotation.push_back(find(name, /*is_learned=*/true));
    if (rotation.back() == index_end()) entries_.push_back({name, open(name), /*is_learned=*/true});
  }
  if (rotation == rotation_) return false;
  set_rotation(std::move(rotation));
  return true;
}

void Endpoints::set_rotation(std::vector<Index> rotation) {
  rotation_ = std::move(rotation);
  if (!is_in_rotation(current_)) current_ = rotation_.front();
  count_proven();
}

bool Endpoints::is_in_rotation(Index index) const {
  return std::ranges::count(rotation_, index) > 0;
}

void Endpoints::note_dial(Index index, bool has_connected) {
  entries_[index].is_unproven = is_learned(index) && !has_connected;
  count_proven();
}

void Endpoints::count_proven() {
  size_ = static_cast<std::size_t>(std::ranges::count_if(
      rotation_, [this](Index index) { return !entries_[index].is_unproven; }));
}

std::vector<std::string> Endpoints::names(const std::vector<Index>& indexes) const {
  const auto name_at = [this](Index index) { return name(index); };
  return indexes | std::views::transform(name_at) | std::ranges::to<std::vector>();
}

std::unique_ptr<Channel> Endpoints::open_spare(const std::string& name) {
  Result<std::unique_ptr<Channel>> channel = factory_->open(name);
  return channel ? *std::move(channel) : nullptr;
}

void Endpoints::failed(Index index) {
  entries_[index].has_failed = true;
  if (index != current_) return;
  const bool has_untried_given = ++moves_in_a_row_ < given_.size() && index == given_.back();
  const auto next = std::find_if(std::ranges::find(rotation_, index) + 1, rotation_.end(),
                                 [this](Index each) { return !is_unproven(each); });
  current_ = next == rotation_.end() || has_untried_given ? rotation_.front() : *next;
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

Endpoints::Index Endpoints::find(std::string_view name, bool is_learned) const {
  const auto found = std::ranges::find_if(entries_, [name, is_learned](const Entry& entry) {
    return entry.name == name && entry.is_learned == is_learned;
  });
  return static_cast<Index>(found - entries_.begin());
}

Result<Endpoints::Index> Endpoints::find_or_open(const std::string& given) {
  const std::string name(trimmed(given));
  if (const Index index = find(name, /*is_learned=*/false); index != index_end()) return index;
  Result<std::unique_ptr<Channel>> channel = factory_->open(name);
  if (!channel) return std::move(channel).error();
  entries_.push_back({name, *std::move(channel)});
  return entries_.size() - 1;
}

}  // namespace conclave::client
