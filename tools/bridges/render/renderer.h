#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/render/render_text.h"
#include "conclave/render/rules.h"
#include "conclave/render/template.h"

namespace conclave::render {

// The Renderer's interface to the output file and to the commands that check and load it. The
// simulation has an in-memory implementation. The process may die between any two calls. Errors:
// io; cancelled; refused if a shell command fails.
class OutputFile {
 public:
  virtual ~OutputFile() = default;

  virtual Result<std::optional<std::string>> read() = 0;
  // Returns the encoded Record (rules.h), or an empty string if there is none.
  virtual std::string read_record() = 0;
  virtual Result<void> write_record(const std::string& text) = 0;
  // Saves `text` as a backup that is never overwritten, and returns the backup's path.
  virtual Result<std::string> save(const std::string& text) = 0;

  // The fallback is the file's previous content, which is restored if --check-installed rejects the
  // new content. Without --check-installed, an implementation need not keep a fallback.
  virtual std::optional<std::string> read_fallback() = 0;
  virtual Result<void> write_fallback(const std::string& text) = 0;
  virtual void remove_fallback() = 0;

  // Writes `text` to a temporary file. If `checks` is true, --check must accept that file.
  virtual Result<void> prepare(const std::string& text, bool checks) = 0;
  // After each successful prepare(), call either install() or discard().
  virtual Result<void> install() = 0;
  virtual void discard() = 0;
  virtual Result<void> remove() = 0;

  virtual Result<void> check_installed() = 0;
  // Runs --exec. The error timed_out means that the command was terminated, but its reload may
  // still happen. The error would_block means that the running gateway refused the reload.
  virtual Result<void> exec() = 0;
  // Sets or clears a mark that tells a restarted `render` that a reload may be pending. The mark is
  // set while --exec runs or Reload::may_be_late is true. A failure to write the mark is ignored.
  virtual void mark_reload(bool is_open) = 0;
  virtual bool has_reload_mark() = 0;
};

class Resolver {
 public:
  virtual ~Resolver() = default;

  // Returns the names in `hosts` that do not resolve. If `afresh` is true, the cache is bypassed.
  virtual std::set<std::string> without_address(const std::set<std::string>& hosts,
                                                bool afresh) = 0;
};

struct RendererOptions {
  std::string path{};  // the file's path, used only in messages
  std::int64_t min = 0;
  Values values{};  // the values given with --set
  bool once = false;
  bool quiet = false;
  bool allows_missing = false;  // if true, write the file even if a key or service seems mistyped
};

struct Round {
  Result<void> outcome{};            // success, or why the file is out of date or not loaded
  std::vector<std::string> lines{};  // the messages to log; with --once, they omit the error
  Duration next_within{};            // the longest time to wait before the next round
  bool repeats_reload = false;       // true if --exec must run again, even with --once
};

// Keeps a file up to date according to rules.h. All I/O goes through OutputFile and Resolver.
class Renderer {
 public:
  // `file` and `resolver` must outlive the Renderer.
  Renderer(Template text, OutputFile& file, Resolver& resolver, RendererOptions options);

  void set_template(Template text) {
    template_ = std::move(text);
    fragments_ = {};
  }
  void end_back_off() { back_off_ = {}; }
  // Renders and reloads the file if needed. Call this at startup and after every possible change.
  Round round(RenderInput input, Instant now);

 private:
  Result<void> update(RenderInput input);
  Result<Filled> fill_with_services(RenderInput input, const std::optional<std::string>& old);
  Result<void> write(const Filled& filled, const std::optional<std::string>& old);
  Result<void> replace(const Filled& filled, const std::optional<std::string>& old,
                       const Record& record);
  Result<void> save(const std::string& text);
  Result<void> finish_check();
  Result<void> roll_back(const std::string& refused, const std::optional<std::string>& old,
                         const Record& record);
  Result<void> load(Instant now);
  void load_earlier_file(Instant now);

  Template template_;
  Template::Fragments fragments_;
  OutputFile& file_;
  Resolver& resolver_;
  const RendererOptions options_;
  LastInstances last_instances_;
  // The reload starts as not done, because an earlier process may have died between writing the
  // file and running --exec.
  Reload reload_;
  BackOff back_off_;
  int failures_ = 0;                  // the number of consecutive failed rounds
  std::set<std::string> reported_{};  // the last round's warnings

  // The remaining members describe the current round.
  std::set<std::string> warnings_{};
  std::shared_ptr<const DirectoryView> found_{};  // the registry's view, without retained instances
  bool is_new_ = false;
};

}  // namespace conclave::render
