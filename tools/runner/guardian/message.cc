#include "conclave/runner/guardian/message.h"

#include <csignal>
#include <type_traits>

#include "conclave/base/bytes.h"

namespace conclave {
namespace {

void append_text(std::string& out, std::string_view text) {
  append_le(out, static_cast<std::uint32_t>(text.size()));
  out.append(text);
}

std::optional<std::string> take_text(ByteReader& reader) {
  const auto size = reader.le<std::uint32_t>();
  return size ? std::optional<std::string>(reader.take(*size)) : std::nullopt;
}

}  // namespace

bool asks_for_end(int signal) {
  return signal == SIGINT || signal == SIGTERM || signal == SIGHUP || signal == SIGQUIT;
}

bool asks_for_stop(int signal) {
  return signal == SIGTSTP || signal == SIGTTIN || signal == SIGTTOU;
}

bool is_ignored(int signal) {
  struct sigaction action {};
  ::sigaction(signal, nullptr, &action);
  return action.sa_handler == SIG_IGN;
}

std::string encode(const ToGuardian& message) {
  std::string out;
  append_le(out, static_cast<std::uint8_t>(message.kind));
  append_le(out, static_cast<std::int64_t>(message.valid_until.time_since_epoch().count()));
  append_le(out, static_cast<std::int64_t>(message.ttl.count()));
  append_le(out, static_cast<std::int32_t>(message.signal));
  append_le(out, static_cast<std::uint32_t>(message.environment.size()));
  for (const auto& [name, value] : message.environment) {
    append_text(out, name);
    append_text(out, value);
  }
  return out;
}

// Both ends of a connection are the same program, so the report travels as its bytes.
std::string encode(const CommandEnd& end) {
  static_assert(std::is_trivially_copyable_v<CommandEnd>);
  return {reinterpret_cast<const char*>(&end), sizeof(end)};
}

std::optional<ToGuardian> decode_to_guardian(std::string_view bytes) {
  ByteReader reader(bytes);
  const auto kind = reader.le<std::uint8_t>();
  const auto valid_until = reader.le<std::int64_t>();
  const auto ttl = reader.le<std::int64_t>();
  const auto signal = reader.le<std::int32_t>();
  const auto variables = reader.le<std::uint32_t>();
  if (!kind || !valid_until || !ttl || !signal || !variables) return std::nullopt;
  if (*kind < 1 || *kind > static_cast<std::uint8_t>(ToGuardian::Kind::orphan)) {
    return std::nullopt;
  }
  ToGuardian message;
  message.kind = static_cast<ToGuardian::Kind>(*kind);
  message.valid_until = Instant(Duration(*valid_until));
  message.ttl = Duration(*ttl);
  message.signal = *signal;
  for (std::uint32_t i = 0; i < *variables; ++i) {
    auto name = take_text(reader);
    auto value = take_text(reader);
    if (!name || !value) return std::nullopt;
    message.environment.emplace_back(std::move(*name), std::move(*value));
  }
  return message;
}

std::optional<CommandEnd> decode_command_end(std::string_view bytes) {
  CommandEnd end;
  if (bytes.copy(reinterpret_cast<char*>(&end), sizeof(end)) != sizeof(end)) return std::nullopt;
  return end.cause <= EndCause::overtime ? std::optional(end) : std::nullopt;
}

}  // namespace conclave
