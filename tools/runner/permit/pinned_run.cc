#include "conclave/runner/permit/pinned_run.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/text/split.h"
#include "conclave/session/fields.h"

namespace conclave::runner {
namespace {

std::string pinned_file_prefix(const PinnedRun& run) {
  return hex(crc32c(run.name + "\n" + run.holder.id)) + "-";
}

bool share_an_endpoint(const std::string& some, const std::string& others) {
  const std::vector<std::string_view> list = split_at(some, ',');
  return !some.empty() && std::ranges::find_first_of(list, split_at(others, ',')) != list.end();
}

}  // namespace

PermitFiles PinnedRun::files(Disk& disk) const {
  return {disk, pinned_file_prefix(*this) + session::encode_part(holder.pin.token)};
}

Result<std::optional<PinnedRun>> PinnedRun::find_on(Disk& disk) const {
  const Result<std::vector<std::string>> names = disk.list();
  if (!names) return names.error();
  std::optional<PinnedRun> by_token;
  for (const std::string& file : *names) {
    if (!file.ends_with(".run") || !file.starts_with(pinned_file_prefix(*this))) continue;
    auto loaded = PermitFiles(disk, file.substr(0, file.rfind('.'))).load<PinnedRun>();
    if (!loaded) return loaded;
    const std::optional<PinnedRun>& run = *loaded;
    if (!run || run->name != name || run->holder.id != holder.id) continue;
    if (!is_same_but_for_host_name(run->holder.pin.machine, holder.pin.machine)) continue;
    if (share_an_endpoint(run->endpoints, endpoints)) return run;
    if (run->holder.pin.token == holder.pin.token) by_token = run;
  }
  return by_token;
}

std::string PinnedRun::encode() const {
  session::Fields fields;
  fields.set("semaphore", name);
  fields.set("key", holder.key);
  fields.set("holder", holder.encode());
  fields.set("limit", limit);
  fields.set("endpoints", endpoints);
  if (result) {
    fields.set("failure", result->failure);
    fields.set("frees", result->frees ? 1 : 0);
  }
  return with_checksum(fields);
}

std::optional<PinnedRun> PinnedRun::decode(std::string_view text) {
  const std::optional<session::Fields> fields = verified_fields(text);
  if (!fields) return std::nullopt;
  PinnedRun run{.name = fields->text("semaphore"),
                .limit = fields->text("limit"),
                .endpoints = fields->text("endpoints")};
  std::optional<semaphore::Holder> holder = semaphore::Holder::decode(
      semaphore::Keys(run.name), {.key = fields->text("key"), .value = fields->text("holder")});
  if (!holder || holder->pin.token.empty()) return std::nullopt;
  run.holder = *std::move(holder);
  if (fields->has("frees")) {
    run.result = {.failure = fields->text("failure"), .frees = fields->text("frees") == "1"};
  }
  return run;
}

}  // namespace conclave::runner
