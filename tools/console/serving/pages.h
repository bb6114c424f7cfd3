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

// Builds the JSON from which the browser renders the pages. It contains timestamps rather than
// ages, so it changes only when the state changes. All functions except key_versions() are pure.

struct PageQuery {
  enum class Page : std::uint8_t { of_section, rollout, service, host };
  Section section = Section::cluster;  // the section of the model that the page is built from
  Page page = Page::of_section;
  std::string name{};    // the name of the item to show or, in the key browser, of the folder
  std::string filter{};  // the text that a name must contain to be shown
  std::string chosen{};  // the host, instance or key that the visitor has selected, if any
  std::size_t limit = 0;

  // Parses the request's parameters. Returns nullopt if they name no valid page.
  static std::optional<PageQuery> of(const http::Request& request);
  friend auto operator<=>(const PageQuery&, const PageQuery&) = default;
};

struct Frame {
  std::string title{};
  std::string color{};
  std::string user{};
  std::string refusal{};  // why the visitor may not perform actions, or empty
  std::string key_namespace{};
};

// Returns a version string that changes whenever the page's content may have changed. This call is
// much cheaper than page_json().
std::string page_version(const Model& model, const PageQuery& query);
std::string page_json(const Model& model, const PageQuery& query, const Frame& frame);

// Reads up to ten versions of a key, going back from `revision`. The call blocks. Compaction ends
// the list; any other store error is returned.
Result<std::string> key_versions(Client& client, const std::string& key, std::int64_t revision,
                                 const std::stop_token& stop);

}  // namespace conclave::console
