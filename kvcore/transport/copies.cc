#include "conclave/transport/copies.h"

#include <algorithm>

namespace conclave::transport {

Copies::Verdict Copies::judge(const LinkEnd& caller, std::span<const LinkEnd> open,
                              std::uint64_t now) {
  const auto any = [open](auto fits) { return std::ranges::any_of(open, fits); };
  if (!any(&LinkEnd::is_dialled)) return Verdict::member;
  if (!any([&](const LinkEnd& end) { return end.is_dialled && end.run == caller.run; })) {
    const std::uint64_t first_call = first_calls_.try_emplace(caller.run, now).first->second;
    return has_echoed(first_call) ? Verdict::copy : Verdict::other_process;
  }
  // Behind NAT, even the real peer calls from a different host than this member dials.
  const bool is_second = any([&](const LinkEnd& end) {
    return !end.is_dialled && end.lane == caller.lane && end.host != caller.host;
  });
  const bool is_home =
      any([&](const LinkEnd& end) { return end.is_dialled && end.host == caller.host; });
  return is_second && !is_home ? Verdict::other_host : Verdict::member;
}

void Copies::echoed(std::uint64_t asked_at) {
  alive_at_ = std::max(alive_at_, asked_at);
}

}  // namespace conclave::transport
