#include "conclave/session/queue.h"

#include <algorithm>
#include <utility>

#include <unistd.h>

#include "conclave/base/os/host_identity.h"
#include "conclave/session/fields.h"
#include "conclave/session/holder_pid.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"
#include "conclave/session/wall_clock.h"

namespace conclave {

std::string HolderInfo::encode() const {
  session::Fields fields;
  fields.set("label", label);
  fields.set("host", host);
  fields.set("pid", pid);
  fields.set("since_ms", since_ms);
  if (shared) fields.set("mode", "shared");
  if (detached_ttl_s != 0) fields.set("detached_ttl_s", detached_ttl_s);
  for (std::size_t i = 0; i < names.size(); ++i) fields.set("name." + std::to_string(i), names[i]);
  return fields.encode();
}

std::optional<HolderInfo> HolderInfo::decode(std::string_view value) {
  const std::optional<session::Fields> fields = session::Fields::decode(value);
  if (!fields || !fields->has("host")) return std::nullopt;
  const std::optional<std::int64_t> pid = fields->number("pid");
  const std::optional<std::int64_t> since_ms = fields->number("since_ms");
  if (!pid || !since_ms) return std::nullopt;
  HolderInfo info{fields->text("label"), fields->text("host"), *pid, *since_ms};
  info.shared = fields->text("mode") == "shared";
  info.detached_ttl_s = fields->number("detached_ttl_s").value_or(0);
  for (std::string next = "name.0"; fields->has(next);
       next = "name." + std::to_string(info.names.size())) {
    info.names.push_back(fields->text(next));
  }
  return info;
}

HolderInfo HolderInfo::of_this_process(std::string label) {
  return {.label = std::move(label),
          .host = own_host_name(),
          .pid = session::holder_pid != 0 ? session::holder_pid.load() : getpid(),
          .since_ms = session::wall_clock_ms()};
}

namespace session {

QueueState queue_state(const std::string& name, const GetResult& read) {
  const std::string prefix = queue_prefix(name);
  const std::int64_t now_ms = wall_clock_ms();
  QueueState state;
  state.revision = read.revision;
  for (const KeyValue& kv : read.kvs) {
    if (!is_directly_below(prefix, kv.key)) continue;
    if (!is_contender(prefix, kv.key, kv.lease)) {
      state.strays.push_back(kv.key);
      continue;
    }
    Contender contender;
    contender.position = static_cast<int>(state.contenders.size()) + 1;
    contender.key = kv.key;
    contender.value = kv.value;
    contender.fence = {kv.create_revision};
    contender.mod_revision = kv.mod_revision;
    contender.lease = kv.lease;
    contender.ours = has_our_tag(prefix, kv.key);
    if (contender.ours) contender.info = HolderInfo::decode(kv.value);
    if (contender.info) {
      contender.age =
          std::chrono::milliseconds(std::max<std::int64_t>(0, now_ms - contender.info->since_ms));
    }
    contender.shared = is_reader(prefix, kv);
    contender.broken = is_lock_contender(contender) ? is_broken(kv.value) : is_broken_leader(kv);
    contender.holds =
        state.contenders.empty() ||
        (contender.shared && state.contenders.back().shared && state.contenders.back().holds);
    state.contenders.push_back(std::move(contender));
  }
  return state;
}

}  // namespace session
}  // namespace conclave
