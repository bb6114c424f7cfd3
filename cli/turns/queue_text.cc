#include "conclave/cli/turns/queue_text.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

// Explains a key without a lease: it never expires, so it blocks the queue until it is deleted.
std::string stray_text(const std::string& key) {
  const std::string name = printable(key);
  // The keys of semaphores, jobs and services begin with "+".
  if (key.starts_with('+')) {
    return "  " + name +
           " is no contender, but belongs to Conclave: names of locks and elections " +
           "cannot begin like this one";
  }
  return "  " + name + " is no contender: it has no lease. etcdctl and Go wait for it for ever; " +
         "free them with: conclave del " + name;
}

}  // namespace

std::string ordinal(int number) {
  const int tens = number % 100;
  const char* ending = "th";
  if (tens < 11 || tens > 13) {
    if (number % 10 == 1) ending = "st";
    if (number % 10 == 2) ending = "nd";
    if (number % 10 == 3) ending = "rd";
  }
  return std::to_string(number) + ending;
}

std::string process_text(const HolderInfo& info) {
  std::string text = info.host + ":" + std::to_string(info.pid);
  if (!info.label.empty()) text += " (" + info.label + ")";
  return printable(std::move(text));
}

std::string name_text(const std::string& name) {
  constexpr std::size_t kMost = 80;
  if (name.size() <= kMost) return printable(name);
  std::size_t end = kMost;
  // Does not cut within a UTF-8 sequence.
  while (end > 0 && (static_cast<unsigned char>(name[end]) & 0xc0) == 0x80) --end;
  return printable(name.substr(0, end)) + "…";
}

std::string age_text(std::chrono::milliseconds age) {
  const std::int64_t seconds = std::max<std::int64_t>(0, age.count() / 1000);
  if (seconds < 60) return std::to_string(seconds) + " s";
  if (seconds < 3600) return std::to_string(seconds / 60) + " min";
  if (seconds < 86'400) return std::to_string(seconds / 3600) + " h";
  return std::to_string(seconds / 86'400) + " d";
}

std::string contender_text(const Contender& contender) {
  if (!contender.info) {
    if (contender.lease != 0 && !contender.value.empty()) return name_text(contender.value);
    return "lease " + hex(static_cast<std::uint64_t>(contender.lease));
  }
  return process_text(*contender.info);
}

std::string holder_text(const Contender& holder) {
  std::string text = "held by " + contender_text(holder);
  if (holder.age) text += ", " + age_text(*holder.age);
  return text;
}

std::string waiting_text(const std::string& name, const WaitStatus& status) {
  std::string text = "waiting for " + name_text(name) + ": ";
  if (status.holder) text += holder_text(*status.holder) + "; ";
  text += status.position <= 0 ? "joining the queue" : "you are " + ordinal(status.position);
  for (const std::string& key : status.strays) text += "\n" + stray_text(key);
  return text;
}

std::string queue_text(const std::string& name, const QueueState& queue) {
  std::string strays;
  for (const std::string& key : queue.strays) strays += stray_text(key) + "\n";
  if (queue.contenders.empty()) return name + ": free\n" + strays;
  std::vector<std::string> who;
  std::size_t width = 0;
  for (const Contender& contender : queue.contenders) {
    who.push_back(contender_text(contender));
    width = std::max(width, who.back().size());
  }
  std::string out = name + ": held, " + std::to_string(queue.contenders.size() - 1) + " waiting\n";
  for (std::size_t i = 0; i < who.size(); ++i) {
    const Contender& contender = queue.contenders[i];
    std::string line = "  " + ordinal(contender.position) + "  ";
    line += contender.position == 1 ? "holds    " : "waits    ";
    line += who[i] + std::string(width - who[i].size() + 2, ' ');
    std::string age = contender.age ? age_text(*contender.age) : "-";
    age.resize(std::max<std::size_t>(age.size(), 8), ' ');
    out += line + age + "fence " + std::to_string(contender.fence.revision) + "  " +
           printable(contender.key) + "\n";
  }
  return out + strays;
}

std::string queue_json(const std::string& name, const QueueState& queue) {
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
    return out;
  };
  Json out = Json::object().add("name", name).add("revision", queue.revision);
  out.add("contenders", Json::array(queue.contenders, contender_json));
  return out.add("strays", Json::array(queue.strays)).line();
}

std::string leader_json(const std::string& name, const std::optional<Leader>& leader) {
  Json shown;
  if (leader) {
    shown = Json::object().add("value", leader->value).add("key", leader->key);
    shown.add("fence", leader->fence.revision).add("lease", lease_text(leader->lease));
    shown.add("mod_revision", leader->mod_revision);
  }
  return Json::object().add("name", name).add("leader", std::move(shown)).line();
}

}  // namespace conclave::cli
