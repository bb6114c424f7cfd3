#include "conclave/render/renderer.h"

#include <chrono>
#include <utility>

#include "conclave/base/text/format.h"

namespace conclave::render {
namespace {

// Retry on a timer, because a command may succeed or a name may resolve without a store change. The
// first retry comes soon, because the check may have failed on a name that just vanished.
constexpr Duration kFirstRetry = std::chrono::seconds(1);
constexpr Duration kRetry = std::chrono::seconds(10);
constexpr Duration kIdle = std::chrono::hours(1);

Record record_of(const Filled& filled) {
  Record record{.digests = {digest_of(filled.text)},
                .present_keys = filled.present_keys,
                .lists = filled.lists};
  for (const auto& [name, missing] : filled.missing_keys) record.missing_keys.insert(name);
  return record;
}

}  // namespace

Renderer::Renderer(Template text, OutputFile& file, Resolver& resolver, RendererOptions options)
    : template_(std::move(text)),
      file_(file),
      resolver_(resolver),
      options_(std::move(options)),
      last_instances_(options_.min),
      reload_{.may_be_late = file.has_reload_mark()} {}

Round Renderer::round(RenderInput input, Instant now) {
  warnings_.clear();
  found_.reset();
  is_new_ = false;
  Round round{.outcome = update(std::move(input))};
  const bool is_written = round.outcome.has_value();
  if (is_written) {
    round.outcome = load(now);
  } else if (round.outcome.error().code != Errc::cancelled && !options_.once) {
    load_earlier_file(now);
  }
  if (!round.outcome && !options_.once) {
    warnings_.insert(options_.path + (is_written ? " is new, but " : " stays as it is: ") +
                     round.outcome.error().message);
  }
  for (const std::string& line : warnings_) {
    if (!reported_.contains(line)) round.lines.push_back(line);
  }
  reported_ = warnings_;
  if (round.outcome && (is_new_ || failures_ > 0) && !options_.quiet && !options_.once) {
    round.lines.push_back(options_.path + (is_new_ ? " is new" : " is up to date again"));
  }
  failures_ = round.outcome ? 0 : failures_ + 1;
  round.next_within = warnings_.empty() ? kIdle : kRetry;
  round.repeats_reload = round.outcome && !reload_.is_done;
  if (failures_ == 1 || round.repeats_reload) round.next_within = kFirstRetry;
  return round;
}

Result<void> Renderer::update(RenderInput input) {
  input.values = options_.values;
  if (Result<void> good = finish_check(); !good) return good;
  Result<std::optional<std::string>> old = file_.read();
  if (!old) return old.error();
  if (!input.view) {
    if (Result<void> enough = check_enough(input, options_.min); !enough) return enough;
  }
  const Result<Filled> filled =
      input.view ? fill_with_services(std::move(input), *old) : template_.fill(input, &fragments_);
  if (!filled) return filled.error();
  Result<void> written = write(*filled, *old);
  if (written && found_) last_instances_.written(*found_);
  return written;
}

// Some gateways reject the whole configuration if one host name does not resolve. So a new file
// never contains an unresolvable name, even if --min would keep the instance.
Result<Filled> Renderer::fill_with_services(RenderInput input,
                                            const std::optional<std::string>& old) {
  const std::set<std::string> announced = named_hosts(input);
  std::set<std::string> hosts = last_instances_.named_hosts(input.services);
  hosts.insert(announced.begin(), announced.end());
  const std::set<std::string> dead = resolver_.without_address(hosts, failures_ > 0);
  const auto adopt = [&](AdjustedView adjusted) {
    warnings_.insert(adjusted.notes.begin(), adjusted.notes.end());
    input.view = std::move(adjusted.view);
  };
  adopt(without_hosts(input.view, dead));
  found_ = input.view;
  adopt(last_instances_.add_to(input.view));
  if (Result<void> enough = check_enough(input, options_.min); !enough) return enough.error();
  if (input.view == found_ || dead.empty()) return template_.fill(input, &fragments_);
  // If an instance is still registered, the name servers may be at fault, and the gateway still has
  // its address. So do not rewrite the file only to remove that instance.
  std::set<std::string> gone = dead;
  std::erase_if(gone, [&announced](const std::string& host) { return announced.contains(host); });
  adopt(without_hosts(input.view, gone));
  Result<Filled> filled = template_.fill(input, &fragments_);
  if (!filled || old == filled->text) return filled;
  adopt(without_hosts(input.view, dead));
  return template_.fill(input, &fragments_);
}

Result<void> Renderer::write(const Filled& filled, const std::optional<std::string>& old) {
  Record record = Record::decode(file_.read_record());
  if (!options_.allows_missing) {
    if (Result<void> safe = check_values(filled, old, record); !safe) return safe;
    if (Result<void> safe = check_lists(filled, old, record); !safe) return safe;
  }
  if (old == filled.text) {
    const Record fresh = record_of(filled);
    const bool is_recorded = record.digests.contains(*fresh.digests.begin()) &&
                             record.present_keys == fresh.present_keys &&
                             record.lists == fresh.lists;
    // Ignore a failure: without the record, we only make one unnecessary backup.
    if (!is_recorded) static_cast<void>(file_.write_record(fresh.encode()));
    return {};
  }
  if (Result<void> good = file_.prepare(filled.text, true); !good) return good;
  // Somebody may have written to the file while --check ran.
  const Result<std::optional<std::string>> present = file_.read();
  if (!present) {
    file_.discard();
    return present.error();
  }
  if (*present != old) record = Record::decode(file_.read_record());
  return replace(filled, *present, record);
}

Result<void> Renderer::replace(const Filled& filled, const std::optional<std::string>& old,
                               const Record& record) {
  Record next = record_of(filled);
  Result<void> good;
  if (old && needs_backup(filled.text, old, record)) {
    good = save(*old);
  } else if (old) {
    next.digests.insert(digest_of(*old));
  }
  if (good) good = file_.write_fallback(old.value_or(""));
  if (good) good = file_.write_record(next.encode());
  if (!good) {
    file_.discard();
    return good;
  }
  if (good = file_.install(); !good) {
    static_cast<void>(file_.write_record(record.encode()));
    return good;
  }
  if (good = file_.check_installed(); !good) {
    if (const Result<void> back = roll_back(filled.text, old, record); !back) {
      warnings_.insert(back.error().message);
    }
    return good;
  }
  file_.remove_fallback();
  for (const auto& [name, missing] : filled.missing_keys) {
    if (record.missing_keys.contains(name)) continue;
    warnings_.insert(formatted("value.{} in line {} of the template has no key, and is empty in {}",
                               name, missing.template_line, options_.path));
  }
  for (const auto& [name, has_items] : filled.lists) {
    if (!has_items && !record.lists.contains(name))
      warnings_.insert("there is no " + name + " yet");
  }
  is_new_ = true;
  back_off_.has_new_file = true;
  reload_.is_done = false;
  return {};
}

Result<void> Renderer::save(const std::string& text) {
  const Result<std::string> copy = file_.save(text);
  if (!copy) return copy.error();
  warnings_.insert(options_.path + " had a text that render has no record of; a copy is in " +
                   *copy);
  return {};
}

// Completes an interrupted --check-installed. A process that was killed or ran out of disk space
// may have left a file in place with which the gateway cannot start.
Result<void> Renderer::finish_check() {
  const std::optional<std::string> fallback = file_.read_fallback();
  if (!fallback) return {};
  const Result<std::optional<std::string>> present = file_.read();
  if (!present) return present.error();
  const std::string text = present->value_or(*fallback);
  const Record record = Record::decode(file_.read_record());
  const bool is_unchecked = text != *fallback && record.digests.contains(digest_of(text));
  Result<void> good = is_unchecked ? file_.check_installed() : Result<void>();
  if (good) {
    file_.remove_fallback();
    return {};
  }
  if (good.error().code == Errc::cancelled) return good;
  if (Result<void> back = roll_back(text, fallback, record); !back) return back;
  warnings_.insert(options_.path + " has its earlier text again: " + good.error().message);
  return {};
}

Result<void> Renderer::roll_back(const std::string& refused, const std::optional<std::string>& old,
                                 const Record& record) {
  Result<void> good;
  // Somebody may have written to the file while --check-installed ran.
  const Result<std::optional<std::string>> present = file_.read();
  const std::string text = present ? present->value_or("") : "";
  if (!text.empty() && text != refused && text != old) good = save(text);
  if (good) good = old ? file_.prepare(*old, false) : file_.remove();
  if (good && old) good = file_.install();
  if (!good) {
    reload_.is_done = false;
    return Error{good.error().code, formatted("the old {} cannot be put back: {}", options_.path,
                                              good.error().message)};
  }
  static_cast<void>(file_.write_record(record.encode()));
  file_.remove_fallback();
  return {};
}

Result<void> Renderer::load(Instant now) {
  if (reload_.is_done) return {};
  const Error refusal{Errc::refused, "the gateway has refused the reload (--exec's status " +
                                         std::to_string(kReloadRefusedStatus) +
                                         "); SIGHUP ends the back-off"};
  if (back_off_.waits(now)) return refusal;
  // Check an old file again, because an earlier process may have died during the check.
  Result<void> good = is_new_ ? Result<void>() : file_.check_installed();
  if (!good) return good;
  file_.mark_reload(true);
  good = file_.exec();
  reload_ = after_exec(reload_, good);
  file_.mark_reload(reload_.may_be_late);
  const bool is_refused = !good && good.error().code == Errc::would_block;
  back_off_ = is_refused ? back_off_.after_refusal(now) : BackOff();
  if (good || good.error().code == Errc::cancelled) return good;
  // Return `refused`: the exit statuses for timed_out and would_block would blame the store.
  return is_refused && !options_.once ? refusal : Error{Errc::refused, good.error().message};
}

// Loads the last file that was written, because writing a new one may keep failing for days.
void Renderer::load_earlier_file(Instant now) {
  if (reload_.is_done) return;
  const Result<std::optional<std::string>> present = file_.read();
  const Digest digest = digest_of(present ? present->value_or("") : "");
  // Do not load a file that somebody else wrote, because it may be half finished.
  if (!Record::decode(file_.read_record()).digests.contains(digest)) return;
  if (const Result<void> good = load(now); !good) {
    warnings_.insert(options_.path + " is not loaded: " + good.error().message);
  }
}

}  // namespace conclave::render
