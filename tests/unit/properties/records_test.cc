// Any client can write to a recipe's keys, so a record must survive any value.

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "conclave/failover/failsafe/roster.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/once/entries.h"
#include "conclave/registry/entries.h"
#include "conclave/render/rules.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/semaphore/entries.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"
#include "conclave/session/queue.h"
#include "conclave/tasks/entries.h"

#include "tests/unit/properties/generator.h"

namespace conclave::properties {
namespace {

// Fields that the recipes know, with values of any kind.
std::string stored_value(Generator& make) {
  session::Fields fields;
  for (const char* name :
       {"address",        "attempts",    "began_ms",   "blackouts", "canaries", "copies",
        "count",          "deadline_ms", "dead_slots", "digest.1",  "ended_ms", "failed",
        "failure_budget", "fence",       "fleet",      "format",    "groups",   "had.1",
        "history",        "host",        "hosts",      "id",        "kind",     "label",
        "leader",         "lease",       "limit",      "max_lag",   "mode",     "order",
        "outcome",        "pid",         "place",      "position",  "priority", "reason",
        "retries",        "round",       "since_ms",   "state",     "status",   "term",
        "ttl_ms",         "version",     "waves",      "weight",    "windows",  "zone",
        "zone_limit"}) {
    if (make.below(4) == 0) continue;
    fields.set(name, make.below(4) != 0
                         ? "1"
                         : make.text_of({"0", "1", "-1", "9223372036854775807", "%", ",", " ", "\n",
                                         "\\", "h:1", "up", "done", "failed"},
                                        2));
  }
  return make.coin() ? fields.encode() : make.damaged(fields.encode(), {"\n", "=", "\\", "."});
}

// `rewrite` reads a value and writes it again, or gives nullopt if it refuses the value. What
// Conclave has written itself must be accepted, and must not change any more.
template <class Rewrite>
void expect_stable(const std::string& value, std::string_view kind, const Rewrite& rewrite) {
  const std::optional<std::string> written = rewrite(value);
  if (!written) return;
  EXPECT_EQ(rewrite(*written), written) << kind;
}

template <class Decoded>
std::optional<std::string> encoded(const Decoded& record) {
  return record ? std::optional(record->encode()) : std::nullopt;
}

TEST(StoredRecord, KeepsAnyBytes) {
  for_each_seed([](Generator& make) {
    std::map<std::string, std::string> written;
    session::Fields fields;
    for (std::size_t left = make.below(5); left > 0; --left) {
      const std::string text = make.damaged("", {"\n", "\\", "n", "=", "%", "/", "+", "2f"});
      fields.set("f" + std::to_string(left), text);
      written["f" + std::to_string(left)] = text;
      EXPECT_EQ(session::decode_part(session::encode_part(text)), text);
    }
    EXPECT_EQ(session::Fields::of(fields.encode()).below(""), written);
  });
}

TEST(StoredRecord, OfAnyValueIsRefusedOrStable) {
  using Text = const std::string&;
  for_each_seed([](Generator& make) {
    const std::string value = stored_value(make);
    expect_stable(value, "holder", [](Text v) { return encoded(HolderInfo::decode(v)); });
    expect_stable(value, "candidate", [](Text v) { return encoded(election::Entry::decode(v)); });
    expect_stable(value, "signal", [](Text v) { return encoded(election::Signal::decode(v)); });
    expect_stable(value, "roster", [](Text v) { return encoded(election::Roster::decode(v)); });
    expect_stable(value, "plan", [](Text v) { return encoded(rollout::StoredPlan::decode(v)); });
    expect_stable(value, "host", [](Text v) { return rollout::Record::decode(v, 1).encode(1); });
    expect_stable(value, "tally", [](Text v) { return rollout::Tally::decode(v, 1).encode(1); });
    expect_stable(value, "failures",
                  [](Text v) { return rollout::Failures::decode(v, 1).encode(1); });
    expect_stable(value, "permit",
                  [](Text v) { return rollout::Holder::decode("h", v, 1).encode(); });
    expect_stable(value, "limit",
                  [](Text v) { return encoded(semaphore::StoredLimit::decode({.value = v})); });
    expect_stable(value, "skipped", [](Text v) { return once::encode(once::decode_skipped(v)); });
    expect_stable(value, "task",
                  [](Text v) { return session::encode_record(tasks::Record::of({.value = v})); });
    expect_stable(value, "file", [](Text v) { return render::Record::decode(v).encode(); });
    expect_stable(value, "instance", [](Text v) {
      const auto instance = registry::decode_instance({.service = "s", .id = "i"}, {.value = v});
      return instance ? std::optional(registry::encode(*instance, {})) : std::nullopt;
    });
  });
}

}  // namespace
}  // namespace conclave::properties
