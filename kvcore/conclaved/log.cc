#include "conclave/conclaved/log.h"

#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <filesystem>

#include <absl/time/time.h>
#include <fcntl.h>
#include <google/protobuf/message_lite.h>
#include <grpc/support/log.h>
#include <sys/stat.h>
#include <unistd.h>
#ifdef CONCLAVE_GRPC_LOGS_TO_ABSEIL
#include <absl/log/globals.h>
#include <absl/log/initialize.h>
#include <absl/log/log_sink_registry.h>
#endif

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/os/work_thread.h"
#include "conclave/base/os/write_all.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/utf8.h"
#include "conclave/front/json/json_message.h"

namespace conclave::server {
namespace {

struct LevelNames {
  std::string_view name;
  int syslog_priority;
};

const LevelNames& names_of(LogLevel level) {
  // In the order of LogLevel.
  static constexpr std::array<LevelNames, 4> kLevels{
      {{"debug", 7}, {"info", 6}, {"warn", 4}, {"error", 3}}};
  return kLevels.at(static_cast<std::size_t>(level));
}

bool needs_quotes(std::string_view value) {
  if (value.empty() || !is_utf8(value)) return true;
  for (const char c : value) {
    if (static_cast<unsigned char>(c) <= ' ' || c == '"' || c == '=' || c == '\\' || c == '\x7f') {
      return true;
    }
  }
  return false;
}

std::string timestamp_now() {
  const absl::Time now = absl::FromChrono(std::chrono::system_clock::now());
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", now, absl::UTCTimeZone());
}

std::atomic<int> unwritten_lines{0};  // of all logs
std::atomic<Log*> grpc_log{nullptr};

#ifdef CONCLAVE_GRPC_LOGS_TO_ABSEIL
// It gets protobuf's lines too.
class AbseilSink final : public absl::LogSink {
  void Send(const absl::LogEntry& entry) override {
    if (Log* log = grpc_log.load(std::memory_order_acquire)) {
      log->debug("grpc", {{"severity", absl::LogSeverityName(entry.log_severity())},
                          {"said", std::string(entry.text_message())}});
    }
  }
};

void redirect_grpc_log(bool redirects) {
  [[maybe_unused]] static const bool is_added = [] {
    absl::InitializeLog();
    absl::AddLogSink(new AbseilSink);
    return true;
  }();
  absl::SetStderrThreshold(redirects ? absl::LogSeverity::kFatal : absl::LogSeverity::kError);
}
#else
void on_grpc_log(gpr_log_func_args* args) {
  if (Log* log = grpc_log.load(std::memory_order_acquire)) {
    log->debug("grpc",
               {{"severity", gpr_log_severity_string(args->severity)}, {"said", args->message}});
  }
}

void redirect_grpc_log(bool redirects) {
  gpr_set_log_function(redirects ? on_grpc_log : nullptr);
}
#endif

// Later releases of protobuf have no such handler.
#if GOOGLE_PROTOBUF_VERSION < 4022000
// Protobuf writes a line for each request with a text that is not UTF-8, which anybody can send.
void on_protobuf_log(google::protobuf::LogLevel level, const char*, int, const std::string& said) {
  if (Log* log = grpc_log.load(std::memory_order_acquire)) {
    const bool is_fatal = level == google::protobuf::LOGLEVEL_FATAL;
    is_fatal ? log->error("protobuf", {{"said", said}}) : log->debug("protobuf", {{"said", said}});
  }
}

void take_protobuf_log(bool takes) {
  static auto* const usual = google::protobuf::SetLogHandler(on_protobuf_log);
  google::protobuf::SetLogHandler(takes ? on_protobuf_log : usual);
}
#else
void take_protobuf_log(bool) {}
#endif

std::string console_text(std::string_view message, Log::Fields fields) {
  // A message may hold what another member has sent, which must not begin a line of its own.
  std::string text;
  for (const char c : as_utf8(message)) {
    text += is_ascii_control(c) ? formatted("\\x{:02x}", static_cast<int>(c)) : std::string(1, c);
  }
  for (const LogField& field : fields) {
    text += formatted(" {}={}", field.key,
                      needs_quotes(field.value) ? front::quoted_json(field.value) : field.value);
  }
  return text;
}

Result<UniqueFd> open_file(const std::string& path) {
  std::error_code refused;
  const auto parent = std::filesystem::absolute(path, refused).parent_path();
  if (!std::filesystem::is_directory(parent, refused)) {
    return Error{Errc::io, "cannot log: " + parent.string() + " is not a directory"};
  }
  UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666));
  if (file) return file;
  return Error{Errc::io, formatted("cannot log: Failed opening file {} for writing: {}", path,
                                   std::strerror(errno))};
}

}  // namespace

struct Log::Output {
  Output(const LogOptions& options, bool is_journal)
      : level(options.level), format(options.format), is_journal(is_journal) {}

  std::vector<UniqueFd> files;
  std::vector<int> descriptors;  // of `files` and of the standard streams
  const LogLevel level;
  const LogFormat format;
  const bool is_journal;
  WorkThread writer;  // last, since it uses the other members until it ends
};

Log::Log(std::unique_ptr<Output> output) : output_(std::move(output)) {}
Log::~Log() {
  Log* self = this;
  grpc_log.compare_exchange_strong(self, nullptr);
}

Result<std::unique_ptr<Log>> Log::open(const LogOptions& options) {
  const char* stream = std::getenv("JOURNAL_STREAM");
  const bool journal = options.outputs.size() == 1 && stream != nullptr &&
                       ((options.outputs[0] == "stderr" && is_journal(STDERR_FILENO, stream)) ||
                        (options.outputs[0] == "stdout" && is_journal(STDOUT_FILENO, stream)));
  auto output = std::make_unique<Output>(options, journal);
  for (const std::string& name : options.outputs) {
    if (name == "stderr" || name == "stdout") {
      output->descriptors.push_back(name == "stderr" ? STDERR_FILENO : STDOUT_FILENO);
      continue;
    }
    Result<UniqueFd> file = open_file(name);
    if (!file) return file.error();
    output->descriptors.push_back(output->files.emplace_back(*std::move(file)).get());
  }
  return std::unique_ptr<Log>(new Log(std::move(output)));
}

void Log::write(LogLevel level, std::string_view message, Fields fields) {
  constexpr int kUnwrittenMax = 10'000;
  Output& output = *output_;
  if (level < output.level || unwritten_lines >= kUnwrittenMax) return;
  const auto format = output.is_journal ? format_journal_line : format_log_line;
  std::string line = format(output.format, timestamp_now(), level, message, fields) + '\n';
  ++unwritten_lines;
  output.writer.run_soon([&output, line = std::move(line)] {
    for (const int descriptor : output.descriptors) write_all(descriptor, line);
    --unwritten_lines;
  });
}

void flush_logs() {
  constexpr timespec kPause{.tv_sec = 0, .tv_nsec = 1'000'000};
  for (int i = 0; i < 1000 && unwritten_lines > 0; ++i) ::nanosleep(&kPause, nullptr);
}

void flush_logs_at_crash() {
  static const std::terminate_handler former = std::set_terminate([] {
    flush_logs();
    former();
  });
  struct sigaction on_crash {};
  on_crash.sa_flags = SA_RESETHAND;
  on_crash.sa_handler = [](int signal) {
    flush_logs();
    ::raise(signal);
  };
  for (const int signal : {SIGABRT, SIGBUS, SIGSEGV}) {
    struct sigaction present {};
    ::sigaction(signal, nullptr, &present);
    // A sanitizer's handler stays, for its report.
    if (present.sa_handler == SIG_DFL) ::sigaction(signal, &on_crash, nullptr);
  }
}

void take_grpc_log(Log* log) {
  grpc_log.store(log, std::memory_order_release);
  redirect_grpc_log(log != nullptr);
  take_protobuf_log(log != nullptr);
}

std::string format_log_line(LogFormat format, std::string_view timestamp, LogLevel level,
                            std::string_view message, Log::Fields fields) {
  if (format == LogFormat::json) {
    std::string line = R"({"level":)" + front::quoted_json(names_of(level).name) + R"(,"ts":)" +
                       front::quoted_json(timestamp) + R"(,"msg":)" + front::quoted_json(message);
    for (const LogField& field : fields) {
      line += "," + front::quoted_json(field.key) + ":" + front::quoted_json(field.value);
    }
    return line + "}";
  }
  return formatted("{} {:<5} {}", timestamp, names_of(level).name, console_text(message, fields));
}

std::string format_journal_line(LogFormat format, std::string_view timestamp, LogLevel level,
                                std::string_view message, Log::Fields fields) {
  const std::string text = format == LogFormat::json
                               ? format_log_line(format, timestamp, level, message, fields)
                               : console_text(message, fields);
  return formatted("<{}>{}", names_of(level).syslog_priority, text);
}

bool is_journal(int descriptor, std::string_view journal_stream) {
  struct stat status {};
  if (fstat(descriptor, &status) != 0) return false;
  return journal_stream == formatted("{}:{}", status.st_dev, status.st_ino);
}

}  // namespace conclave::server
