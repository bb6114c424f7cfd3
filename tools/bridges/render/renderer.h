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

// The file, and the programs that read it. The command implements this port with real ones, the
// simulation in memory. The process may die between any two calls. Errors: io; refused: a shell
// line has failed; cancelled.
class OutputFile {
 public:
  virtual ~OutputFile() = default;

  // nullopt: there is no file.
  virtual Result<std::optional<std::string>> read() = 0;
  // Empty: there is none.
  virtual std::string read_record() = 0;
  virtual Result<void> write_record(const std::string& text) = 0;
  // Keeps a copy of `text` that nothing overwrites, and returns its path.
  virtual Result<std::string> save(const std::string& text) = 0;

  // The text to go back to, for as long as --check-installed has not accepted its successor.
  // Without that flag, none needs to be kept.
  virtual std::optional<std::string> read_fallback() = 0;
  virtual Result<void> write_fallback(const std::string& text) = 0;
  virtual void remove_fallback() = 0;

  // Makes a new file, without touching the present one; with `checks`, --check has to accept it.
  virtual Result<void> prepare(const std::string& text, bool checks) = 0;
  // One of these two follows each prepare() that succeeds.
  virtual Result<void> install() = 0;
  virtual void discard() = 0;
  virtual Result<void> remove() = 0;

  virtual Result<void> check_installed() = 0;
  // Also timed_out: the line was ended, and may have asked for a reload that is still to come.
  // would_block: the line says that the running gateway has refused the reload.
  virtual Result<void> exec() = 0;
  // Tells the next process that a reload may still come: while --exec runs, and for as long as
  // Reload::may_be_late. If the mark cannot be made, --exec runs all the same.
  virtual void mark_reload(bool is_open) = 0;
  virtual bool has_reload_mark() = 0;
};

class Resolver {
 public:
  virtual ~Resolver() = default;

  // Returns those of `hosts` that have no address. `afresh`: without using earlier answers.
  virtual std::set<std::string> without_address(const std::set<std::string>& hosts,
                                                bool afresh) = 0;
};

struct RendererOptions {
  std::string path{};  // in messages
  std::int64_t min = 0;
  Values values{};  // of --set
  bool once = false;
  bool quiet = false;
  bool allows_missing = false;  // skips check_values() and check_lists()
};

struct Round {
  Result<void> outcome{};            // an error: the file is not up to date, or not loaded
  std::vector<std::string> lines{};  // for the operator; with `once`, without the outcome
  Duration next_within{};            // the next round is due then, even if nothing changes
  bool repeats_reload = false;       // the next round is needed, even with `once`
};

// Keeps a file up to date, by the rules of rules.h. It touches the world only through its ports.
class Renderer {
 public:
  // The ports must outlive it.
  Renderer(Template text, OutputFile& file, Resolver& resolver, RendererOptions options);

  void set_template(Template text) {
    template_ = std::move(text);
    fragments_ = {};
  }
  void end_back_off() { back_off_ = {}; }
  // Call this at the start, and whenever the data or the template may have changed.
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
  // Not done at first: an earlier process may have ended after it changed the file and before it
  // ran --exec.
  Reload reload_;
  BackOff back_off_;
  int failures_ = 0;                  // rounds in a row
  std::set<std::string> reported_{};  // the last round's warnings

  // Of the present round.
  std::set<std::string> warnings_{};
  std::shared_ptr<const DirectoryView> found_{};  // without what --min has added
  bool is_new_ = false;
};

}  // namespace conclave::render
