#include "conclave/runner/supervisor/queue_text.h"

#include <cstdint>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/lock/mutex.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::runner {

std::string stray_text(const std::string& key) {
  const std::string name = printable(key);
  // The keys of semaphores, jobs and services begin with "+".
  if (key.starts_with('+')) {
    return "  " + name +
           " is not a holder or waiter, but a key of Conclave: names of locks and elections " +
           "cannot begin like this one";
  }
  return "  " + name +
         " is not a holder or waiter: it has no lease. etcdctl and Go wait for it for ever; " +
         "free them with: " + advised_command("del", {name});
}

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
  constexpr std::size_t kBytesMax = 80;
  if (name.size() <= kBytesMax) return printable(name);
  std::size_t end = kBytesMax;
  // Does not cut within a UTF-8 sequence.
  while (end > 0 && (static_cast<unsigned char>(name[end]) & 0xc0) == 0x80) --end;
  return printable(name.substr(0, end)) + "…";
}

std::string contender_text(const Contender& contender) {
  if (!contender.info) {
    if (contender.lease != 0 && !contender.value.empty() && !session::is_broken(contender.value))
      return name_text(contender.value);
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
  std::string text = "waiting for " + name_text(status.name.empty() ? name : status.name) + ": ";
  if (status.holder) text += holder_text(*status.holder) + "; ";
  text += status.position <= 0 ? "joining the queue" : "you are " + ordinal(status.position);
  for (const std::string& key : status.strays) text += "\n" + stray_text(key);
  return text;
}

std::string obstacle_in_queue(Store& store, const std::string& name, const std::string& what) {
  const auto queue = Mutex::list(store, name);
  if (!queue || queue->contenders.empty()) return {};
  return what + " is " + holder_text(queue->contenders.front()) +
         printable(session::note_of_attached_key(name + "/", queue->contenders));
}

}  // namespace conclave::runner
