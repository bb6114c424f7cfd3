#pragma once

#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::server {

enum class LogLevel { debug, info, warn, error };
enum class LogFormat { console, json };

struct LogOptions {
  LogLevel level = LogLevel::info;
  LogFormat format = LogFormat::console;
  std::vector<std::string> outputs{"stderr"};  // stderr, stdout, or files to append to
};

struct LogField {
  std::string_view key;
  std::string value;
};

// A structured log: each line has a fixed message, and the variable parts as fields.
//
//   log.info("serving", {{"client_url", "http://127.0.0.1:2379"}});
//   2026-01-31T09:05:07.123Z info  serving client_url=http://127.0.0.1:2379
//   {"level":"info","ts":"2026-01-31T09:05:07.123Z","msg":"serving","client_url":"http://…"}
//
// If the only output is systemd's journal, lines carry their level in the journal's form
// (`journalctl -p warning` finds them) and no time, which the journal adds.
//
// Thread-safe. No call waits for the output, which may be blocked, as a file on a frozen file
// system is. Lines wait in memory, and beyond 10,000 they are dropped. The destructor waits until
// all are written.
// Errors of the output are ignored: a full disk must not stop a server because of its log.
class Log {
 public:
  using Fields = std::initializer_list<LogField>;

  // Errors: Errc::io if the file cannot be opened.
  static Result<std::unique_ptr<Log>> open(const LogOptions& options);
  ~Log();
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  void debug(std::string_view text, Fields fields = {}) { write(LogLevel::debug, text, fields); }
  void info(std::string_view text, Fields fields = {}) { write(LogLevel::info, text, fields); }
  void warn(std::string_view text, Fields fields = {}) { write(LogLevel::warn, text, fields); }
  void error(std::string_view text, Fields fields = {}) { write(LogLevel::error, text, fields); }

 private:
  struct Output;
  explicit Log(std::unique_ptr<Output> output);
  void write(LogLevel level, std::string_view message, Fields fields);

  const std::unique_ptr<Output> output_;
};

// Waits until all logs have written their lines, for a second at most. Async-signal-safe.
void flush_logs();
// Makes the process call flush_logs() before a crash or an uncaught exception ends it.
void flush_logs_at_crash();

// Writes the messages of gRPC and protobuf to `log` as debug lines, instead of to stderr. This
// applies to the whole process; `log` must live until the process ends or this is called with
// nullptr.
void take_grpc_log(Log* log);

// Formats one line as Log writes it, without the newline. `timestamp` is copied unchanged.
std::string format_log_line(LogFormat format, std::string_view timestamp, LogLevel level,
                            std::string_view message, Log::Fields fields);

// The same for systemd's journal.
std::string format_journal_line(LogFormat format, std::string_view timestamp, LogLevel level,
                                std::string_view message, Log::Fields fields);

// Whether systemd's journal reads what is written to `descriptor`. `journal_stream` is the value of
// JOURNAL_STREAM, which systemd sets for its services.
bool is_journal(int descriptor, std::string_view journal_stream);

}  // namespace conclave::server
