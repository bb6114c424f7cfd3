#include "conclave/runner/pinned_run.h"

#include <utility>

#include "conclave/base/crc32c.h"
#include "conclave/session/fields.h"

namespace conclave::runner {

using session::Fields;

std::string PinnedRun::encode() const {
  Fields fields;
  fields.set("semaphore", name);
  fields.set("key", holder.key);
  fields.set("holder", holder.encode());
  fields.set("limit", limit);
  fields.set("endpoints", endpoints);
  if (result) {
    fields.set("failure", result->failure);
    fields.set("frees", result->frees ? 1 : 0);
  }
  const std::string text = fields.encode();
  return "crc32c=" + std::to_string(crc32c(text)) + "\n" + text;
}

std::optional<PinnedRun> PinnedRun::decode(std::string_view text) {
  const std::optional<Fields> fields = Fields::decode(text);
  // What stands here goes into the store, so a part of it must not pass for the whole.
  if (!fields || fields->number("crc32c", -1) != crc32c(text.substr(text.find('\n') + 1))) {
    return std::nullopt;
  }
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
