#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/text.h"
#include "conclave/cli/election/elect_flags.h"
#include "conclave/cli/election/election_text.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/verbs/check_flags.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/election/election.h"
#include "conclave/failover/rules/holders.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/http/role_check.h"
#include "conclave/rollout/location/known_hosts.h"
#include "conclave/runner/hooks/hook_folders.h"
#include "conclave/runner/policies/election.h"
#include "conclave/session/key_roots.h"

namespace conclave::cli {
namespace {

// The follow hook from a --hooks folder may have to copy a whole database.
constexpr std::chrono::hours kFollowTimeoutOfFolder(24);
// This timeout is independent of the TTL, so that a short TTL does not fail a busy database.
constexpr std::chrono::milliseconds kCheckTimeoutOfDatabase(7500);

// The flags of `elect`, except for those that supervisor_options() reads.
struct ElectFlags {
  FlagId action{};     // the flag that asks for something other than a campaign, if any
  std::string name{};  // empty only for --list
  bool json = false;   // unused when campaigning or listening
  Result<PrintOptions> printing = PrintOptions();  // used when campaigning or listening
  runner::ElectionRequest request{};               // used only when campaigning
  bool shows_vacancies = false;
  std::string candidate{};  // the VALUE of --hand-over or --forget
  bool force = false;
  std::optional<Instant> deadline{};  // for a hand-over, --pause, --resume or --go-alone
  std::int64_t fence = 0;             // the argument of --break
  BreakOptions breaking{};
};

// The hooks of a candidate, from its folders and its flags.
struct Hooks {
  runner::HookFolders folders{};                            // without the files that flags override
  std::map<std::string, std::string, std::less<>> lines{};  // by hook, except for the checks
  std::vector<runner::HookFile> files{};
};

// A flag such as --on-leader overrides the files of the same name in the --hooks folders.
Result<Hooks> hooks_of(const Arguments& arguments) {
  constexpr std::array kFlags{kOnDemoteFlag,       kOnLeaderFlag,  kOnFollowerFlag,  kOnDetachFlag,
                              kBeforeHandOverFlag, kSetCopiesFlag, kPriorityFromFlag};
  auto folders = runner::HookFolders::read(arguments.get(kHooksFlag), [&](std::string_view hook) {
    const auto* flag = std::ranges::find(kFlags, hook, &TextFlag::name);
    return flag != kFlags.end() ? arguments.has(*flag)
                                : hook == "check" && arguments.has(kCheckFlag);
  });
  if (!folders) return folders.error();
  Hooks hooks{.folders = *std::move(folders)};
  for (const TextFlag flag : kFlags) {
    const std::string name(flag.name);
    for (runner::HookFolder& folder : hooks.folders.folders) {
      if (arguments.has(flag)) folder.files.erase(name);
      if (folder.has(name)) hooks.files.push_back({name, folder.files[name]});
    }
    if (arguments.has(flag) && trimmed(arguments.get(flag)).empty()) {
      return usage_error(dashed(flag) + " takes a shell line");
    }
    const std::string line = arguments.has(flag) ? arguments.get(flag) : hooks.folders.line(name);
    if (!line.empty()) hooks.lines[name] = line;
    const auto program = arguments.has(flag) ? runner::program_of(line) : std::nullopt;
    if (program) hooks.files.push_back({name, *program});
  }
  for (runner::HookFolder& folder : hooks.folders.folders) {
    if (arguments.has(kCheckFlag) && !folder.keeps_check) folder.files.erase("check");
    if (folder.has("check")) hooks.files.push_back({"check", folder.files["check"]});
  }
  if (arguments.has(kPriorityFlag) && hooks.lines.contains("priority-from")) {
    return usage_error("--priority and the file priority-from exclude each other");
  }
  return hooks;
}

// Refuses --check-* flags without a check, as the user would believe that the service is checked.
Result<void> refuse_unused_check_flags(const Arguments& arguments, const Hooks& hooks) {
  if (arguments.has(kCheckFlag) || hooks.folders.first_with("check") != nullptr) return {};
  for (const Flag& flag : kCheckFlags) {
    const bool is_pace = flag == kCheckIntervalFlag || flag == kCheckTimeoutFlag;
    if (arguments.has(flag) && !(is_pace && hooks.lines.contains("priority-from"))) {
      return usage_error(dashed(flag) + " needs --check");
    }
  }
  return {};
}

// Reads --max-lag and --copies, or sets their defaults.
Result<void> read_data_limits(const Arguments& arguments, runner::ElectionRequest& request) {
  election::CandidateConfig& candidate = request.candidate;
  const bool can_detach = !request.hooks.on_detach.empty();
  std::int64_t copies = 1;
  if (arguments.has(kCopiesFlag)) {
    copies = arguments.get(kCopiesFlag);
    candidate.is_asynchronous = copies == 1;
  } else if (!arguments.has(kMaxLagFlag)) {
    // Hooks with on-detach and set-copies, as for PostgreSQL and Redis, imply --copies 2.
    const bool has_default = arguments.has(kHooksFlag) && can_detach &&
                             !request.hooks.set_copies.empty() && !request.priority_from.empty();
    candidate.heir = election::Heir{can_detach, has_default};
    if (has_default) copies = 2;
  }
  if (copies < 1 || copies > election::kCopiesMax) {
    return usage_error(
        formatted("--copies counts the leader too, and is from 1 to {}", election::kCopiesMax));
  }
  if (copies > 1) {
    candidate.copies = copies;
    candidate.max_lag = election::kAnyLag;
  }
  if (arguments.has(kMaxLagFlag)) {
    candidate.max_lag = arguments.get(kMaxLagFlag);
    if (candidate.max_lag < 0) return usage_error("--max-lag must not be negative");
  }
  if (!candidate.heir)
    candidate.heir = {.can_detach = can_detach, .given = {{candidate.copies, candidate.max_lag}}};
  if (candidate.max_lag && request.priority_from.empty()) {
    return usage_error(
        std::string(arguments.has(kMaxLagFlag) ? "--max-lag" : "--copies") +
        " needs a position: give --priority-from, or --hooks with a file priority-from");
  }
  if (copies == 1 || can_detach) return {};
  return usage_error(
      "--copies needs --on-detach or a file on-detach, or a frozen leader could get writes "
      "acknowledged that the next leader lacks; --copies 1 accepts lost writes");
}

Result<runner::ElectionRequest> candidate_flags(const Arguments& arguments, Hooks hooks) {
  auto& lines = hooks.lines;
  const bool has_service = !lines.empty() || arguments.has(kHooksFlag) ||
                           arguments.has(kPriorityFlag) || arguments.get(kPreemptFlag) ||
                           arguments.get(kNeverLeadFlag);
  auto check = check_options(arguments);
  if (!check) return check.error();
  const bool has_folder = arguments.has(kHooksFlag);
  check->prints_errors_once |= has_folder;
  std::vector<std::string> identity = endpoints_of(arguments);
  const Result<std::string> value = with_own_host(arguments.operands.at(1), identity);
  const Result<std::string> failsafe = with_own_host(arguments.get(kFailsafeFlag), identity);
  if (!value || !failsafe) return value ? failsafe.error() : value.error();
  if (*value != arguments.operands[1] && !arguments.get(kQuietFlag))
    say("using the address " + *value);
  std::ranges::sort(identity);
  identity.append_range(std::array{arguments.operands.at(0), *value});
  if (const std::string key_namespace = arguments.get(kNamespaceFlag); !key_namespace.empty())
    identity.push_back(key_namespace);
  runner::ElectionRequest request{.candidate = {.name = arguments.operands.at(0),
                                                .value = *value,
                                                .rank = arguments.get(kPriorityFlag),
                                                .preempts = arguments.get(kPreemptFlag),
                                                .never_leads = arguments.get(kNeverLeadFlag)},
                                  .hooks = {.on_leader = lines["on-leader"],
                                            .on_follower = lines["on-follower"],
                                            .on_demote = lines["on-demote"],
                                            .on_detach = lines["on-detach"],
                                            .before_hand_over = lines["before-hand-over"],
                                            .set_copies = lines["set-copies"],
                                            .identity = joined(identity, "\n")},
                                  .check = *check,
                                  .priority_from = lines["priority-from"],
                                  .hook_files = hooks.files};
  for (const runner::HookFolder& folder : hooks.folders.folders) {
    request.folders.push_back({.name = folder.name,
                               .check = folder.line("check"),
                               .monitor = folder.line("monitor"),
                               .gives_position = folder.has("priority-from")});
  }
  if (const auto limits = read_data_limits(arguments, request); !limits) return limits.error();
  request.candidate.has_no_service = !has_service;
  request.is_fall_given = arguments.has(kFallFlag);
  if (arguments.get(kStayFlag)) request.candidate.lifetime = election::Lifetime::many_terms;
  request.candidate.service.insists_on_clean_up = has_folder || request.candidate.max_lag;
  if (arguments.has(kFailsafeFlag)) request.failsafe_address = *failsafe;
  if (arguments.has(kRegisterFlag)) request.service = arguments.get(kRegisterFlag);
  for (const auto& [flag, timeout] : {std::pair(kHookTimeoutFlag, &request.hook_timeout),
                                      std::pair(kFollowTimeoutFlag, &request.follow_timeout)}) {
    if (!arguments.has(flag)) continue;
    *timeout = arguments.get(flag);
    if (*timeout <= std::chrono::hours(0) || *timeout > std::chrono::hours(8760)) {
      return usage_error(dashed(flag) + " is longer than 0, and at most 8760h");
    }
  }
  if (has_folder && !request.follow_timeout && !request.hook_timeout) {
    request.follow_timeout = kFollowTimeoutOfFolder;
  }
  return request;
}

// Reads the leader's key at `revision` (0 for the newest). If the key cannot be read, or the format
// shows only key and value, builds the response from `leader` instead.
etcdserverpb::RangeResponse leader_reply(Client& client, const ElectFlags& flags,
                                         const Leader& leader, std::int64_t revision) {
  if (flags.printing->format != Format::simple) {
    const auto reply = read_key(client, leader.key, revision);
    if (reply && reply->kvs_size() > 0) return *reply;
  }
  etcdserverpb::RangeResponse known;
  known.mutable_header()->set_revision(leader.mod_revision);
  auto* kv = known.add_kvs();
  kv->set_key(leader.key);
  kv->set_value(leader.value);
  kv->set_create_revision(leader.fence.revision);
  kv->set_mod_revision(leader.mod_revision);
  kv->set_lease(leader.lease);
  return known;
}

int campaign(const Arguments& arguments, const ElectFlags& flags) {
  if (!flags.printing) return fail(flags.printing.error());
  auto options = supervisor_options(arguments);
  if (!options) return fail(options.error());
  // The workers of a crashed server must not delay the failover.
  options->guard.linger_after_failure = KillSchedule::kLinger;
  runner::ElectionRequest request = flags.request;
  if (arguments.has(kElectHttpFlag)) {
    const Result<Url> url = listen_url(arguments, kElectHttpFlag);
    if (!url) return fail(url.error());
    request.serve_http = std::bind_front(http::serve_role_checks, *url);
  }
  if (!options->command.empty()) request.candidate.has_no_service = false;
  // A busy service responds slowly, and a failover would not help it, so allow its check more time.
  if (!arguments.has(kCheckTimeoutFlag)) {
    request.check.timeout =
        std::max<std::chrono::milliseconds>(request.check.timeout, options->ttl / 4);
    if (std::ranges::any_of(request.folders, &runner::FolderWatch::gives_position)) {
      request.check.timeout =
          std::max<std::chrono::milliseconds>(request.check.timeout, kCheckTimeoutOfDatabase);
    }
  }
  const auto print_leader = [&](Client& client, const Leader& leader) {
    return print(formatted(*flags.printing, leader_reply(client, flags, leader, 0)));
  };
  return finish(arguments, runner::run_candidate(*options, request, print_leader));
}

enum class Standing : std::uint8_t { leads, is_unpromoted, does_not_lead };

// Scripts connect to what --leader and --listen print. So in an election with hooks, the first in
// the queue counts only once its service is promoted, and a lock never does.
Standing standing_of(const ElectionStatus& status, const Leader& first) {
  using enum Standing;
  if (status.candidates.empty() || status.candidates.front().contender.key != first.key) {
    const auto term = std::ranges::find(status.history, first.fence, &TermRecord::fence);
    const bool has_led = term != status.history.end() && term->promoted;
    return has_led || status.history.empty() ? leads : does_not_lead;
  }
  if (status.leader_acts || (status.pause && status.pause->leader)) return leads;
  if (status.candidates.front().remembered) return is_unpromoted;
  return status.candidates.front().takes_part ? leads : does_not_lead;
}

int listen_to_election(Client& client, const ElectFlags& flags) {
  if (!flags.printing) return fail(flags.printing.error());
  const bool simple = flags.printing->format == Format::simple;
  // Read once first, so that a wrong endpoint gives an error. The observer would wait for ever for
  // an unreachable store.
  if (const auto reached = Election::leader(client, flags.name); !reached)
    return fail(reached.error());
  Observer observer = Election::observe(client, flags.name);
  Result<LeaderChange> change = LeaderChange();
  Standing standing = Standing::does_not_lead;
  std::int64_t read_at = 0;  // the revision of `standing`
  bool is_vacant = false;
  for (;;) {
    const Result<LeaderChange> next =
        standing == Standing::is_unpromoted
            ? runner::next_unless_promoted(client, observer, flags.name, read_at)
            : observer.next();
    if (!next && next.error().code != Errc::cancelled) return fail(next.error());
    if (next) {
      change = next;
      if (change->gap) std::fputs("conclave: leaders may have been missed here\n", stderr);
      standing = change->leader ? Standing::leads : Standing::does_not_lead;
    }
    if (const auto read = change->leader ? Election::status(client, flags.name) : Error{}) {
      standing = standing_of(*read, change->leader.value());
      read_at = read->revision;
    }
    const bool was_vacant = std::exchange(is_vacant, standing != Standing::leads);
    if (!change->leader || is_vacant) {
      if (!flags.shows_vacancies || was_vacant) continue;
      // Print a response without a key. As text, that is two empty lines instead of key and value.
      etcdserverpb::RangeResponse nobody;
      nobody.mutable_header()->set_revision(change->revision);
      const int status =
          simple ? print(std::string("\n\n")) : print(formatted(*flags.printing, nobody));
      if (status != 0) return status;
      continue;
    }
    auto reply = leader_reply(client, flags, *change->leader, change->leader->mod_revision);
    reply.clear_count();
    if (const int status = print(formatted(*flags.printing, reply)); status != 0) return status;
  }
}

// Prints the present leader's value, for scripts; with --write-out json, everything that is known
// about the leader.
int show_leader(Client& client, const ElectFlags& flags) {
  auto leader = Election::leader(client, flags.name);
  if (!leader) return fail(of_store(leader.error()));
  if (*leader) {
    const auto election = Election::status(client, flags.name);
    if (!election) return fail(of_store(election.error()));
    if (standing_of(*election, **leader) != Standing::leads) leader->reset();
  }
  int status = 0;
  if (flags.json) {
    status = print(leader_json(flags.name, *leader));
  } else if (*leader) {
    status = print((*leader)->value + "\n");
  }
  if (status != 0 || *leader) return status;
  return fail({Errc::not_found, "nobody leads " + name_text(flags.name)});
}

int list_elections(Client& client, const ElectFlags& flags) {
  const auto text_of = flags.action == kTableFlag ? election_table : election_text;
  if (!flags.name.empty()) {
    const auto status = Election::status(client, flags.name);
    if (!status) return fail(of_store(status.error()));
    return print(flags.json ? election_json(*status).line() : text_of(*status));
  }
  const auto all = Election::list_all(client);
  if (!all) return fail(of_store(all.error()));
  const auto finished = Election::list_finished(client);
  if (!finished) return fail(of_store(finished.error()));
  if (flags.json) {
    Json out = Json::object().add("elections", Json::array(*all, election_json));
    if (!finished->empty()) out.add("finished", Json::array(*finished, election_json));
    return print(out.line());
  }
  std::string text;
  for (const ElectionStatus& status : *all) text += text_of(status);
  for (const ElectionStatus& status : *finished) text += text_of(status);
  return print(text);
}

int fail_in_election(const Error& cause) {
  Error error = of_store(cause);
  if (error.code == Errc::would_block) error.code = Errc::refused;
  error.message = printable(error.message);
  return fail(error);
}

int show_history(Client& client, const ElectFlags& flags) {
  const auto terms = Election::history(client, flags.name);
  if (!terms) return fail_in_election(terms.error());
  if (flags.json) return print(history_json(flags.name, *terms).line());
  if (!terms->empty()) return print(history_text(*terms));
  say(name_text(flags.name) +
      " has no history; only candidates with hooks or --priority-from record their terms");
  return 0;
}

int pause_or_resume(Client& client, const ElectFlags& flags) {
  const bool pauses = flags.action == kPauseFlag;
  const PauseOptions options{.force = flags.force, .deadline = flags.deadline};
  const auto done = pauses ? Election::pause(client, flags.name, options)
                           : Election::resume(client, flags.name, options);
  if (!done) return fail_in_election(done.error());
  if (flags.json) {
    Json out = Json::object().add("name", flags.name).add("paused", pauses);
    out.add("changed", done->changed);
    return print(out.add("leader", done->leader ? Json(done->leader->value) : Json()).line());
  }
  std::string text = name_text(flags.name);
  if (pauses) text += done->changed ? " is paused" : " was paused already";
  if (!pauses) text += done->changed ? " is resumed" : " was not paused";
  if (done->leader) text += "; " + name_text(done->leader->value) + " leads";
  return print(text + "\n");
}

int let_leader_go_alone(Client& client, const ElectFlags& flags) {
  const auto done =
      Election::go_alone(client, flags.name, {.force = flags.force, .deadline = flags.deadline});
  if (!done) return fail_in_election(done.error());
  if (flags.json) {
    Json out = Json::object().add("name", flags.name).add("alone", done->is_alone);
    return print(out.add("leader", done->leader.value).line());
  }
  return print(name_text(flags.name) +
               (done->is_alone ? " goes on alone; " : " has enough replicas again; ") +
               name_text(done->leader.value) + " leads\n");
}

// An election knows a candidate only by its value and host name. If the user's name matches
// neither, look it up among the hosts' other names and addresses, and repeat the action.
template <class Action>
auto act_on_candidate(Client& client, const ElectFlags& flags, const Action& action)
    -> decltype(action(flags.candidate)) {
  auto done = action(flags.candidate);
  if (done || done.error().code != Errc::not_found || flags.candidate.empty()) return done;
  const auto hosts = read_hosts(client, election::Keys(flags.name).root);
  if (!hosts) return done;
  const auto id = find_host_id(*hosts, flags.candidate, HostRecord::Kind::candidate, flags.name);
  if (!id && id.error().code != Errc::not_found) return id.error();
  return id && *id != flags.candidate ? action(*id) : done;
}

int forget_candidate(Client& client, const ElectFlags& flags) {
  const Result<int> count = act_on_candidate(client, flags, [&](const std::string& candidate) {
    return flags.force ? Election::force_forget(client, flags.name, candidate)
                       : Election::forget(client, flags.name, candidate);
  });
  if (!count) return fail_in_election(count.error());
  if (flags.json) {
    return print(Json::object().add("name", flags.name).add("forgotten", *count).line());
  }
  return print(name_text(flags.name) + " has forgotten " + name_text(flags.candidate) + "\n");
}

int hand_over_election(Client& client, const ElectFlags& flags) {
  // `rollout run` sets this variable for its COMMAND. No thread changes the environment.
  const char* drained_host =
      std::getenv("CONCLAVE_ROLLOUT_DRAIN_HOST");  // NOLINT(concurrency-mt-unsafe)
  const HandOverOptions options{
      .force = flags.force,
      .deadline = flags.deadline,
      .on_warning = [](const std::string& text) { say("warning: " + printable(text)); },
      .drained_host = drained_host != nullptr ? drained_host : ""};
  const auto done = act_on_candidate(client, flags, [&](const std::string& candidate) {
    return flags.action == kStepDownFlag
               ? Election::step_down(client, flags.name, options)
               : Election::hand_over(options, client, flags.name, candidate);
  });
  if (!done) return fail_in_election(done.error());
  if (flags.json) return print(leader_json(flags.name, done->leader));
  const std::string who = name_text(done->leader.value);
  if (done->former.key == done->leader.key) {
    return print(formatted("{} leads {} already\n", who, name_text(flags.name)));
  }
  const std::string fence = formatted(", fence {}\n", done->leader.fence.revision);
  if (done->former.key.empty()) return print(who + " leads " + name_text(flags.name) + fence);
  return print(formatted("{} handed over from {} to {}{}", name_text(flags.name),
                         name_text(done->former.value), who, fence));
}

int break_leader(Client& client, const ElectFlags& flags) {
  return break_holder(client, flags.name, flags.fence, flags.breaking);
}

// What `elect` does instead of campaigning, and the flag that asks for it.
struct ElectAction {
  FlagId flag{};
  int (*run)(Client&, const ElectFlags&) = nullptr;
  bool may_be_forced = false;
};
constexpr ElectAction kElectActions[] = {{kElectListenFlag, listen_to_election},
                                         {kLeaderFlag, show_leader},
                                         {kListFlag, list_elections},
                                         {kTableFlag, list_elections},
                                         {kHistoryFlag, show_history},
                                         {kPauseFlag, pause_or_resume},
                                         {kElectResumeFlag, pause_or_resume, true},
                                         {kStepDownFlag, hand_over_election, true},
                                         {kHandOverFlag, hand_over_election, true},
                                         {kGoAloneFlag, let_leader_go_alone, true},
                                         {kElectForgetFlag, forget_candidate, true},
                                         {kBreakFlag, break_leader, true}};

// If no flag selects an action, the result has a null `run`, and `elect` campaigns.
Result<ElectAction> elect_action_of(const Arguments& arguments) {
  ElectAction found;
  for (const ElectAction& action : kElectActions) {
    if (!arguments.is_in_effect(action.flag)) continue;
    // --listen already prints the leader, so --leader does not conflict with it.
    if (found.flag == kElectListenFlag && action.flag == kLeaderFlag) continue;
    if (found.run != nullptr) {
      return usage_error(
          formatted("{} and {} exclude each other", dashed(found.flag), dashed(action.flag)));
    }
    found = action;
  }
  return found;
}

Result<ElectFlags> elect_flags(const Arguments& arguments, const ElectAction& action) {
  const auto hooks = hooks_of(arguments);
  if (!hooks) return hooks.error();
  if (const auto used = refuse_unused_check_flags(arguments, *hooks); !used) return used.error();
  ElectFlags flags{.action = action.flag,
                   .printing = print_options(arguments),
                   .shows_vacancies = arguments.get(kVacanciesFlag),
                   .force = arguments.get(kElectForceFlag)};
  if (!arguments.operands.empty()) {
    flags.name = arguments.operands.front();
    if (flags.name.empty()) return usage_error("NAME must not be empty");
  } else if (action.run != list_elections) {
    return usage_error("elect needs a NAME; only --table and --list go without one");
  }
  if (flags.force && !action.may_be_forced) {
    return usage_error(
        "--force needs --hand-over, --step-down, --resume, --forget, --go-alone or --break");
  }
  if (action.run == nullptr) {
    if (arguments.operands.size() < 2) {
      return usage_error(
          "elect needs a VALUE to campaign with, or a flag such as --leader or --table");
    }
    if (const auto good = roots::check_unreserved(flags.name); !good) return good.error();
    const auto request = candidate_flags(arguments, *hooks);
    if (!request) return request.error();
    flags.request = *request;
    for (const std::string& text : hooks->folders.warnings) say("warning: " + printable(text));
  } else if (action.flag == kBreakFlag) {
    flags.fence = arguments.get(kBreakFlag);
    flags.breaking = break_options(arguments, flags.force);
  } else if (action.flag != kElectListenFlag) {
    const Result<bool> json = wants_json(arguments, dashed(action.flag));
    if (!json) return json.error();
    flags.json = *json;
    flags.candidate =
        arguments.get(action.flag == kElectForgetFlag ? kElectForgetFlag : kHandOverFlag);
    if (!arguments.has(kTimeoutFlag)) return flags;
    if (arguments.get(kTimeoutFlag).count() <= 0) {
      return usage_error("--timeout of " + dashed(action.flag) + " must be longer than 0");
    }
    flags.deadline = BootClock::now() + arguments.get(kTimeoutFlag);
  }
  return flags;
}

}  // namespace

int run_elect(const Arguments& arguments) {
  const Result<ElectAction> action = elect_action_of(arguments);
  if (!action) return fail(action.error());
  const auto flags = elect_flags(arguments, *action);
  if (!flags) return fail(flags.error());
  if (action->run == nullptr) return campaign(arguments, *flags);
  auto client = connect(arguments);
  return client ? action->run(*client, *flags) : fail(client.error());
}

}  // namespace conclave::cli
