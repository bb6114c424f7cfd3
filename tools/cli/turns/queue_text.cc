#include "conclave/cli/turns/queue_text.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {

std::string queue_text(const std::string& name, const QueueState& queue) {
  std::string strays;
  for (const std::string& key : queue.strays) strays += runner::stray_text(key) + "\n";
  if (queue.contenders.empty()) return name + ": free\n" + strays;
  std::vector<std::string> who;
  std::size_t width = 0;
  for (const Contender& contender : queue.contenders) {
    who.push_back(contender_text(contender));
    width = std::max(width, who.back().size());
  }
  const auto holds = [](const Contender& one) { return one.position == 1 || one.holds; };
  const std::int64_t holders = std::ranges::count_if(queue.contenders, holds);
  const std::int64_t waiters = std::ssize(queue.contenders) - holders;
  std::string out = name + ": held";
  if (queue.contenders.front().shared) out += formatted(" shared by {}", holders);
  out += formatted(", {} waiting\n", waiters);
  for (std::size_t i = 0; i < who.size(); ++i) {
    const Contender& contender = queue.contenders[i];
    std::string line = "  " + ordinal(contender.position) + "  ";
    line += holds(contender) ? "holds    " : "waits    ";
    line += who[i] + std::string(width - who[i].size() + 2, ' ');
    std::string age = contender.age ? age_text(*contender.age) : "-";
    age.resize(std::max<std::size_t>(age.size(), 8), ' ');
    out += formatted("{}{}fence {}  {}", line, age, contender.fence.revision,
                     printable(contender.key));
    if (contender.shared) out += "  shared";
    if (contender.info && contender.info->detached_ttl_s != 0) out += "  detached";
    if (contender.broken) out += "  being broken";
    out += "\n";
  }
  return out + strays;
}

Json queue_object(const std::string& name, const QueueState& queue) {
  const auto contender_json = [](const Contender& contender) {
    Json out = Json::object().add("position", contender.position).add("key", contender.key);
    out.add("fence", contender.fence.revision).add("lease", lease_text(contender.lease));
    if (contender.info) {
      out.add("host", contender.info->host).add("pid", contender.info->pid);
      out.add("label", contender.info->label);
    } else {
      out.add("value", contender.value);
    }
    if (contender.age) out.add("age_ms", contender.age->count());
    if (contender.shared) out.add("shared", true).add("holds", contender.holds);
    if (contender.broken) out.add("broken", true);
    if (contender.info && contender.info->detached_ttl_s != 0) {
      out.add("detached_ttl_s", contender.info->detached_ttl_s);
    }
    return out;
  };
  Json out = Json::object().add("name", name).add("revision", queue.revision);
  out.add("contenders", Json::array(queue.contenders, contender_json));
  return std::move(out).add("strays", Json::array(queue.strays));
}

std::string queue_json(const std::string& name, const QueueState& queue) {
  return queue_object(name, queue).line();
}

std::string leader_json(const std::string& name, const std::optional<Leader>& leader) {
  Json shown;
  if (leader) {
    shown = Json::object().add("value", leader->value).add("key", leader->key);
    shown.add("fence", leader->fence.revision).add("lease", lease_text(leader->lease));
    shown.add("mod_revision", leader->mod_revision);
  }
  return Json::object().add("name", name).add("leader", shown).line();
}

}  // namespace conclave::cli
