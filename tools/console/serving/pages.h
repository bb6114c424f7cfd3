#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/client/client.h"
#include "conclave/console/reading/model.h"
#include "conclave/http/message.h"

namespace conclave::console {

// The JSON from which the scripts draw the pages. It has times and no ages, so it stays the same
// while nothing happens. Pure, but for key_versions().

struct PageQuery {
  enum class Page : std::uint8_t { of_section, rollout, service, host };
  Section section = Section::cluster;  // whose changes the page shows
  Page page = Page::of_section;
  std::string name{};    // of the one item to show; of keys, the folder
  std::string filter{};  // a part of the names to show
  std::string chosen{};  // a rollout's host, or a key
  std::size_t limit = 0;

  // nullopt: there is no such view.
  static std::optional<PageQuery> of(const http::Request& request);
  friend auto operator<=>(const PageQuery&, const PageQuery&) = default;
};

// What stands around every page.
struct Frame {
  std::string title{};
  std::string color{};
  std::string user{};
  std::string refusal{};  // why the visitor may not act
  std::string key_namespace{};
};

// Cheap. While it is the same, so is the page.
std::string page_version(const Model& model, const PageQuery& query);
std::string page_json(const Model& model, const PageQuery& query, const Frame& frame);

// Up to ten versions of a key from the store, the newest first, beginning at `revision`. Blocks.
// Errors: those of a read.
Result<std::string> key_versions(Client& client, const std::string& key, std::int64_t revision,
                                 const std::stop_token& stop);

}  // namespace conclave::console
