#include "conclave/cli/verbs/recipe_permissions.h"

#include <algorithm>
#include <exception>
#include <optional>
#include <utility>

#include <boost/program_options/parsers.hpp>

#include "conclave/base/bytes.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/split.h"
#include "conclave/cli/args/requests.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/other_forms.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/summary.h"
#include "conclave/setup/authority.h"

namespace conclave::cli {
namespace {

using setup::Permission;

// A placeholder for an operand that is omitted from a command line given with --for.
constexpr char kOmittedOperand[] = "OMITTED:1";

// Collects the permissions that one command needs.
struct Needs {
  const Arguments& command;
  std::vector<Permission> permissions{};
  bool lacks_name = false;

  std::string name() {
    lacks_name = command.operands.empty() || command.operands.front().empty() ||
                 command.operands.front() == kOmittedOperand;
    return lacks_name ? "" : command.operands.front();
  }
  bool has(FlagId flag) const { return command.takes(flag) && command.is_in_effect(flag); }
  bool only_looks() const {
    return has(kListFlag) || has(kTableFlag) || has(kStatusFlag) || has(kWatchFlag) ||
           has(kHistoryFlag);
  }

  void prefix(const std::string& key, bool reads, bool writes) {
    add_permission(permissions,
                   {reads, writes, key.empty() ? std::string(1, '\0') : key, prefix_end(key)});
  }
  void read(const std::string& key) { prefix(key, true, false); }
  void use(const std::string& key) { prefix(key, true, true); }
  void item(const std::string& item_name, bool writes) {
    for (const std::string& key : command.verb->recipe->prefixes_of(item_name))
      prefix(key, true, writes);
  }
};

void needs_of_item(Needs& needs) {
  needs.item(needs.name(), !needs.only_looks());
}

void needs_of_reader(Needs& needs) {
  if (needs.command.operands.empty())
    return needs.read(std::string(needs.command.verb->recipe->root));
  needs.item(needs.name(), false);
}

void needs_of_lock(Needs& needs) {
  needs_of_item(needs);
  for (const std::string& other : needs.command.list(kAlsoFlag)) needs.item(other, true);
}

// An observer may read who is promoted, but not the peer list, which holds the failsafe secret.
void needs_of_election(Needs& needs) {
  if (needs.has(kLeaderFlag) || needs.has(kElectListenFlag)) {
    const election::Keys keys(needs.name());
    needs.read(keys.queue);
    add_permission(needs.permissions, {true, false, keys.root, keys.roster});
    return;
  }
  needs_of_item(needs);
  if (!needs.has(kRegisterFlag)) return;
  for (const char* suffix : {"", "-replica"})
    needs.use(registry::service_prefix(needs.command.get(kRegisterFlag) + suffix));
}

// A host may not write the plan, because the plan sets the version that all hosts install. A host
// reads the services for --keep-up and --drain. For draining, it uses the permissions that it was
// granted for `register` and `elect`.
void needs_of_host(Needs& needs, const std::string& plan) {
  const rollout::Keys keys(plan);
  needs.read(keys.root);
  for (const auto& [first, end] : keys.host_ranges())
    add_permission(needs.permissions, {false, true, first, end});
  needs.read(registry::registry_prefix());
}

void needs_of_fleetlock(Needs& needs) {
  for (const std::string& group : needs.command.list(kGroupsFlag)) needs_of_host(needs, group);
  needs.lacks_name = needs.permissions.empty();
}

void needs_of_instance(Needs& needs) {
  const Instance instance{.service = needs.name(), .id = "id", .address = "host:1"};
  needs.use(registry::service_prefix(instance.service));
  const OtherForms forms{needs.command.get(kGoNamingFlag), needs.command.get(kSkydnsFlag)};
  for (const registry::OtherForm& form : registry::other_forms(instance, forms)) {
    needs.use(form.key.substr(0, form.key.rfind('/') + 1));
  }
}

void needs_of_override(Needs& needs) {
  if (needs.has(kOverrideHostFlag)) needs.read(std::string(roots::kMissing));
  needs.use(needs.has(kOverrideHostFlag) ? registry::registry_prefix()
                                         : registry::service_prefix(needs.name()));
}

void needs_of_bridge(Needs& needs) {
  needs.read(registry::registry_prefix());
  needs.prefix(std::string(roots::kMissing), false, true);
  if (needs.has(kRenderPrefixFlag)) needs.read(needs.command.get(kRenderPrefixFlag));
}

void needs_of_mirror(Needs& needs) {
  needs.read(needs.name());
  needs.read(std::string(roots::kMirrors));
}

void needs_of_range(Needs& needs) {
  const bool has_key = !needs.name().empty();
  if (!has_key && (needs.command.operands.empty() || !needs.command.operands.front().empty()))
    return;
  const auto range = key_range(needs.command, 0);
  needs.lacks_name = range.key.empty();  // the empty prefix stands for all keys
  add_permission(needs.permissions,
                 {true, needs.command.verb->name == "del", range.key, range.range_end});
}

struct PermissionsRow {
  std::string_view verb;  // if it ends with a blank, the remaining verbs of that group
  void (*collect)(Needs& needs);
  const char* who = "the user";
};
constexpr PermissionsRow kPermissionsTable[] = {
    {"lock", needs_of_lock},
    {"unlock", needs_of_item},
    {"elect", needs_of_election},
    {"semaphore", needs_of_item},
    {"once", needs_of_item},
    {"rollout run", [](Needs& needs) { needs_of_host(needs, needs.name()); }, "a host"},
    {"fleetlock", needs_of_fleetlock},
    {"rollout status", needs_of_reader},
    {"rollout wait", needs_of_reader},
    {"rollout watch", needs_of_reader},
    {"rollout ",
     [](Needs& needs) {
       needs.item(needs.name(), true);
       needs.read(registry::registry_prefix());
     },
     "an operator, but no host,"},
    {"tasks list", needs_of_reader},
    {"tasks show", needs_of_reader},
    {"tasks wait", needs_of_reader},
    {"tasks ", needs_of_item},
    {"register", needs_of_instance},
    {"override", needs_of_override},
    {"discover", needs_of_reader},
    {"services", [](Needs& needs) { needs.read(registry::registry_prefix()); }},
    {"render", needs_of_bridge},
    {"dns", needs_of_bridge},
    {"xds", needs_of_bridge},
    {"catalog", needs_of_bridge},
    {"mirror", needs_of_mirror},
    {"get", needs_of_range},
    {"del", needs_of_range},
    {"watch", needs_of_range},
    {"put",
     [](Needs& needs) {
       add_permission(needs.permissions, {true, true, needs.name()});
     }},
    {"status", [](Needs&) {}},
    {"hosts", [](Needs&) {}},
    {"console", [](Needs&) {}},
    {"silence list", [](Needs& needs) { needs.read(std::string(roots::kSilences)); }},
    {"silence ", [](Needs& needs) { needs.use(std::string(roots::kSilences)); }},
};

const PermissionsRow* permissions_row_of(const Verb& verb) {
  const auto* const row = std::ranges::find_if(kPermissionsTable, [&](const PermissionsRow& one) {
    return one.verb.ends_with(' ') ? verb.name.starts_with(one.verb) : verb.name == one.verb;
  });
  return row == std::end(kPermissionsTable) ? nullptr : row;
}

Result<Arguments> parse_loosely(std::vector<std::string> words) {
  const Environment none = [](const std::string&) { return std::nullopt; };
  if (!words.empty() && words.front() == "conclave") words.erase(words.begin());
  words.erase(std::ranges::find(words, "--"), words.end());
  Result<Arguments> as_given = parse_arguments(words, all_verbs(), none);
  for (int omitted = 0; !as_given && omitted < 3; ++omitted) {
    words.emplace_back(kOmittedOperand);
    Result<Arguments> completed = parse_arguments(words, all_verbs(), none);
    // Accept the placeholder only as an operand, and not as the missing value of a flag.
    if (completed && std::ranges::count(completed->operands, kOmittedOperand) > omitted)
      return completed;
  }
  return as_given;
}

Result<std::vector<Permission>> permissions_of_line(const std::string& line,
                                                    std::string key_namespace) {
  std::vector<std::string> words;
  try {
    words = boost::program_options::split_unix(line);
  } catch (const std::exception& error) {
    return usage_error(error.what());
  }
  const Result<Arguments> command = parse_loosely(std::move(words));
  if (!command) return command.error();
  const PermissionsRow* const row =
      command->verb == nullptr ? nullptr : permissions_row_of(*command->verb);
  if (row == nullptr)
    return usage_error("no permissions are known for it; name a command such as 'lock deploy'");
  Needs needs{*command};
  row->collect(needs);
  if (needs.lacks_name) return usage_error("it needs the name of what it works on");
  // Detect reserved names. A lock called "+elect" would get permission for all elections' keys.
  const auto is_foreign = [](const Permission& permission) {
    return permission.key.starts_with('+');
  };
  if (((row->verb == "lock" || row->verb == "unlock") &&
       std::ranges::any_of(needs.permissions, is_foreign)) ||
      (row->verb == "elect" && is_foreign(needs.permissions.front()))) {
    return usage_error("a name that begins with + would give access to other recipes");
  }
  if (command->has(kNamespaceFlag)) key_namespace = command->get(kNamespaceFlag);
  for (Permission& permission : needs.permissions) permission = permission.within(key_namespace);
  return needs.permissions;
}

Error with_grants(Error error, const char* who, const std::vector<Permission>& permissions,
                  const std::string& key_namespace) {
  if (error.reason != ErrorReason::missing_right) return error;
  std::string lead = std::string("; ") + who + " needs: ";
  for (const Permission& permission : permissions) {
    error.message.append(std::exchange(lead, " && "))
        .append("conclave role grant-permission ROLE ")
        .append(permission.within(key_namespace).text());
  }
  // Drop Error::reason, so that callers do not add the advice again.
  return {error.code, error.message};
}

// Returns the `setup client` command that grants this host the permissions for `command`, or "".
std::string setup_line_for(const Arguments& command) {
  const std::string name =
      setup::installed_client(command.get(kCacertFlag), command.get(kCertFlag));
  if (name.empty() || command.has(kUserFlag)) return "";
  const std::string_view argv(command.command_line.data(), command.command_line.size());
  std::vector<std::string> words;
  for (const std::string_view word : split_at(argv.substr(argv.find('\0') + 1), '\0')) {
    if (word == "--") break;
    if (!word.empty()) words.push_back(shell_word(word));
  }
  const auto wanted = permissions_of_line(joined(words, " "), "");
  if (!wanted) return "";
  // Drop each word, or flag with its value, that does not affect the permissions.
  for (auto at = std::ssize(words) - 1; at > 0; --at) {
    for (const int count : {2, 1}) {
      std::vector<std::string> fewer = words;
      fewer.erase(fewer.begin() + at, fewer.begin() + std::min(at + count, std::ssize(words)));
      const auto permissions = permissions_of_line(joined(fewer, " "), "");
      if (permissions && *permissions == *wanted) words = fewer;
    }
  }
  return "conclave setup client " + name + " --for " + shell_word(joined(words, " "));
}

}  // namespace

Result<std::vector<Permission>> permissions_for(const std::vector<std::string>& lines,
                                                const std::string& key_namespace) {
  std::vector<Permission> all;
  for (const std::string& line : lines) {
    const Result<std::vector<Permission>> permissions = permissions_of_line(line, key_namespace);
    if (!permissions)
      return usage_error("--for " + shell_word(printable(line)) + ": " +
                         permissions.error().message);
    for (const Permission& permission : *permissions) add_permission(all, permission);
  }
  if (!lines.empty() && all.empty()) {
    return usage_error(
        "--for would grant nothing, because status and console show whatever their user may read. "
        "To let them see everything, run: conclave role grant-permission ROLE read '' --prefix");
  }
  return all;
}

Error with_needed_permissions(const Arguments& arguments, Error error) {
  const PermissionsRow* const row = permissions_row_of(*arguments.verb);
  if (error.reason != ErrorReason::missing_right || row == nullptr) return error;
  Needs needs{arguments};
  row->collect(needs);
  const std::string key_namespace = arguments.get(kNamespaceFlag);
  if (const std::string line = needs.lacks_name ? "" : setup_line_for(arguments); !line.empty())
    return {error.code,
            error.message + "; run on your workstation what this machine needs: " + line};
  if (!needs.lacks_name)
    return with_grants(std::move(error), row->who, needs.permissions, key_namespace);
  if (!needs.only_looks()) return error;
  // This command lists all items. The queues of locks and elections can be anywhere.
  Needs listing{arguments};
  listing.read(row->verb == "elect" ? "" : std::string(arguments.verb->recipe->root));
  return with_grants(std::move(error), row->who, listing.permissions, key_namespace);
}

Error with_needed_permissions(const etcdserverpb::TxnRequest& txn, const std::string& key_namespace,
                              Error error) {
  std::vector<Permission> permissions;
  const auto add = [&permissions](const auto& range, bool writes) {
    add_permission(permissions, {true, writes, range.key(), range.range_end()});
  };
  for (const auto& compare : txn.compare()) add(compare, false);
  // The store checks the permissions for both branches, whichever branch runs.
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const auto& step : *branch) {
      if (step.has_request_put())
        add_permission(permissions, {true, true, step.request_put().key()});
      if (step.has_request_range()) add(step.request_range(), false);
      if (step.has_request_delete_range()) add(step.request_delete_range(), true);
    }
  }
  return with_grants(std::move(error), "the user", permissions, key_namespace);
}

Error with_needed_permissions(const std::vector<std::string>& words, Error error) {
  const Result<Arguments> command = parse_loosely(words);
  return command && command->verb != nullptr ? with_needed_permissions(*command, std::move(error))
                                             : error;
}

}  // namespace conclave::cli
