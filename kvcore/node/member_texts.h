#pragma once

#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/base/text/utf8.h"
#include "conclave/node/node.h"

namespace conclave::server {

// Checks the names and URLs that go into the log and the store: no member could read an entry with
// a text that is not UTF-8. Errors: Errc::invalid_argument, with the text.
inline Result<void> check_member_texts(const NodeOptions& options) {
  std::vector<std::string> texts{options.name};
  const auto add = [&texts](const std::vector<std::string>& urls) {
    texts.insert(texts.end(), urls.begin(), urls.end());
  };
  add(options.client_urls);
  add(options.peer_urls);
  for (const NodeOptions::InitialMember& member : options.initial_cluster) {
    texts.push_back(member.name);
    add(member.peer_urls);
  }
  for (const std::string& text : texts) {
    if (is_utf8(text)) continue;
    return Error{Errc::invalid_argument,
                 "a member's name or URL is not UTF-8: \"" + as_utf8(text) + "\""};
  }
  return {};
}

}  // namespace conclave::server
