
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/console/serving/page_json.h"

namespace conclave::console {
namespace {

constexpr std::size_t kVersionsInResponse = 10;
constexpr std::size_t kShownValueBytes = std::size_t{64} << 10;

// Lists the folder's direct children: its keys, and its subfolders with their key counts.
Json folder_json(const KeyNames& names, const std::string& folder, std::size_t limit) {
  Json entries = Json::array();
  std::size_t total = 0;
  const auto end = names.mod_revisions.end();
  for (auto each = names.mod_revisions.lower_bound(folder);
       each != end && each->first.starts_with(folder);) {
    const std::string_view key = each->first;
    const std::size_t slash = key.find('/', folder.size());
    const bool is_folder = slash != std::string_view::npos;
    const std::string_view path = is_folder ? key.substr(0, slash + 1) : key;
    std::size_t count = 1;
    for (++each; is_folder && each != end && each->first.starts_with(path); ++each) ++count;
    if (++total > limit) continue;
    entries.push_back({{"path", page_text(path)}, {"keys", is_folder ? count : 0}});
  }
  return {{"folder", page_text(folder)}, {"total", total}, {"entries", std::move(entries)}};
}

Json search_json(const KeyNames& names, const PageQuery& query) {
  Json entries = Json::array();
  std::size_t total = 0;
  for (const auto& [key, revision] : names.mod_revisions) {
    if (!matches(key, query.filter) || ++total > query.limit) continue;
    entries.push_back({{"path", page_text(key)}, {"keys", 0}});
  }
  return {{"folder", ""}, {"total", total}, {"entries", std::move(entries)}};
}

Json version_json(const KeyValue& kv) {
  return {{"version", kv.version},
          {"revision", std::to_string(kv.mod_revision)},
          {"created", std::to_string(kv.create_revision)},
          {"lease", kv.lease == 0 ? "" : hex(static_cast<std::uint64_t>(kv.lease))},
          {"bytes", kv.value.size()},
          {"cut", kv.value.size() > kShownValueBytes},
          {"value", page_text(std::string_view(kv.value).substr(0, kShownValueBytes))}};
}

}  // namespace

Json keys_page(const Model& model, const PageQuery& query) {
  constexpr std::size_t kOpenFoldersMax = 64;
  const KeyNames& names = model.names;
  const auto chosen = names.mod_revisions.find(query.chosen);
  // During an outage the names are not read at all, so show the model's error instead.
  const std::string& error = model.error() ? model.error().value().message : names.error;
  Json out = {
      {"all", names.mod_revisions.size()},
      {"error", names.is_loaded() ? "" : label_text(error)},
      {"revision", chosen == names.mod_revisions.end() ? "" : std::to_string(chosen->second)}};
  Json& levels = out["levels"] = Json::array();
  if (!query.filter.empty()) {
    levels.push_back(search_json(names, query));
    return out;
  }
  // The folders from the root down to the one that is open.
  for (std::size_t size = 0; levels.size() < kOpenFoldersMax;) {
    levels.push_back(folder_json(names, query.name.substr(0, size), query.limit));
    const std::size_t slash = query.name.find('/', size);
    if (slash == std::string::npos) break;
    size = slash + 1;
  }
  return out;
}

Result<std::string> key_versions(Client& client, const std::string& key, std::int64_t revision,
                                 const std::stop_token& stop) {
  Json versions = Json::array();
  const char* end = "more";
  while (versions.size() < kVersionsInResponse) {
    const Result<GetResult> read = client.get({.key = key, .revision = revision}, {.stop = stop});
    if (!read && read.error().code != Errc::compacted) return read.error();
    if (!read || read->kvs.empty()) {
      end = read ? "first" : "compacted";
      break;
    }
    const KeyValue& kv = read->kvs.front();
    versions.push_back(version_json(kv));
    revision = kv.mod_revision - 1;
    if (kv.version == 1) {
      end = "first";
      break;
    }
  }
  return Json{{"versions", std::move(versions)}, {"end", end}, {"next", std::to_string(revision)}}
      .dump();
}

}  // namespace conclave::console
