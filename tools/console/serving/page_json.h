#pragma once

// Include this header only where pages are built, because the JSON library is slow to compile.

#include <algorithm>
#include <cctype>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "conclave/console/acting/action.h"
#include "conclave/console/reading/model.h"
#include "conclave/console/serving/page_text.h"
#include "conclave/console/serving/pages.h"

namespace conclave::console {

using Json = nlohmann::ordered_json;

// Returns at most the first 400 bytes of a text, for display only.
inline std::string label_text(std::string_view bytes) {
  constexpr std::size_t kBytesMax = 400;
  if (bytes.size() <= kBytesMax) return page_text(bytes);
  std::size_t size = kBytesMax;
  while (size > kBytesMax - 3 && (bytes[size] & 0xc0) == 0x80) --size;  // do not split a character
  return page_text(bytes.substr(0, size)) + "…";
}

// Returns true if `text` contains `filter`, ignoring the case of ASCII letters.
inline bool matches(std::string_view text, std::string_view filter) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
  return filter.empty() || !std::ranges::search(text, filter, {}, lower, lower).empty();
}

template <class Items, class ToJson>
Json first_of(const Items& items, std::size_t limit, const ToJson& to_json) {
  Json list = Json::array();
  for (const auto& item : items) {
    if (list.size() == limit) break;
    list.push_back(to_json(item));
  }
  return list;
}

// Encodes Action::seen for the page, which sends it back with an action. It is a string because
// JavaScript's numbers cannot hold all digits of a 64-bit integer.
Json seen_json(const std::vector<std::int64_t>& seen);
bool may_do(const Model& model, const Action& action);
Json findings_json(const Model& model, Section section, const std::string& name);

Json task_queue_json(const TaskQueueRecord& queue, std::size_t rows);
Json rollout_summary(const RolloutRecord& rollout);
Json rollout_page(const Model& model, const PageQuery& query);
Json service_summary(const ServiceRecord& service);
// Returns the operators' overrides, such as drains, for instances that are not registered.
Json absent_instances(const Model& model, const PageQuery& query);
Json service_page(const Model& model, const PageQuery& query);
Json host_page(const Model& model, const PageQuery& query);
Json keys_page(const Model& model, const PageQuery& query);

}  // namespace conclave::console
