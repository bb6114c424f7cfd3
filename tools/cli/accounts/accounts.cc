// The verbs `auth`, `user` and `role`.
#include <cstdio>
#include <iostream>
#include <optional>
#include <string>
#include <utility>

#include <unistd.h>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/input_limits.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/args/requests.h"
#include "conclave/cli/format/account_text.h"
#include "conclave/cli/verbs/api_calls.h"
#include "conclave/cli/verbs/recipe_permissions.h"

namespace conclave::cli {
namespace {

using namespace etcdserverpb;  // NOLINT: a file of calls with this package's messages

constexpr BooleanFlag kPasswordInteractiveFlag{"interactive"};
constexpr BooleanFlag kNoPasswordFlag{"no-password"};
constexpr TextFlag kNewUserPasswordFlag{"new-user-password", ValueKind::password};
constexpr BooleanFlag kDetailFlag{"detail"};

// Makes one call that changes an account. The simple format prints `text`.
template <class Call>
int change(const Arguments& arguments, const typename Call::Request& request,
           const std::string& text) {
  return print_response(arguments,
                        [&](Client& client, const PrintOptions& options) -> Result<std::string> {
                          const auto reply = call<Call>(client, request);
                          if (!reply) return reply.error();
                          return options.format == Format::simple ? text : encoded(options, *reply);
                        });
}

// Builds a request whose user or role name is the first operand.
template <class Request>
Request named(const Arguments& arguments) {
  Request request;
  if constexpr (requires { request.set_name(""); }) {
    request.set_name(arguments.operands.at(0));
  } else {
    request.set_role(arguments.operands.at(0));
  }
  return request;
}

// Reads the password from the terminal, twice in case of a typing error, or with
// --interactive=false from the first line of standard input.
Result<std::string> read_new_password(const std::string& user, bool is_interactive) {
  if (!is_interactive) {
    Result<std::string> first = read_limited(std::cin, '\n');
    if (!first) return first;
    std::string& line = *first;
    // In UTF-16, the byte \n may be half of a character, so read all of the input.
    if (line.ends_with('\n') && (line.starts_with("\xff\xfe") || line.starts_with("\xfe\xff"))) {
      const Result<std::string> rest = all_of_standard_input();
      if (!rest) return rest.error();
      line += *rest;
    }
    if (std::string password = password_in(line); !password.empty()) return password;
    return usage_error("there is no password on standard input");
  }
  const auto typed = [](const std::string& question) {
    const char* text = ::getpass(question.c_str());  // NOLINT(concurrency-mt-unsafe): one thread
    return password_in(text != nullptr ? text : "");
  };
  const std::string password = typed("Password of " + user + ": ");
  if (password.empty())
    return usage_error(
        "the password is empty; in a script, give --interactive=false and the password on standard "
        "input");
  if (typed("Type password of " + user + " again for confirmation: ") == password) return password;
  return usage_error("the passwords differ");
}

Result<std::string> new_password(const Arguments& arguments, const std::string& user,
                                 const std::optional<std::string>& given = {}) {
  Result<std::string> password =
      given ? *given : read_new_password(user, arguments.get(kPasswordInteractiveFlag));
  if (!password) return password;
  if (const Result<void> good = check_new_password(*password); !good) return good.error();
  return password;
}

int run_user_add(const Arguments& arguments) {
  const std::string& login = arguments.operands.at(0);
  const std::string user = login.substr(0, login.find(':'));
  std::optional<std::string> given;
  if (user != login) given = login.substr(user.size() + 1);
  if (arguments.has(kNewUserPasswordFlag)) {
    if (given && given != arguments.get(kNewUserPasswordFlag))
      return fail(usage_error("NAME:PASSWORD and --new-user-password both give a password"));
    given = arguments.get(kNewUserPasswordFlag);
  }
  AuthUserAddRequest request;
  request.set_name(user);
  if (arguments.get(kNoPasswordFlag)) {
    if (given && !given->empty())
      return fail(usage_error("--no-password and a password exclude each other"));
    request.mutable_options()->set_no_password(true);
  } else {
    const Result<std::string> password = new_password(arguments, user, given);
    if (!password) return fail(password.error());
    request.set_password(*password);
  }
  return change<api::UserAddCall>(arguments, request, "User " + user + " created\n");
}

// Whether the cluster refuses a login with the password that it has just accepted. No call of the
// API tells whether a user was made without a password, so only a login can show it.
//
// The login has a client of its own, because the caller may have changed the caller's own password.
bool refuses_new_password(ClientOptions options, const AuthUserChangePasswordRequest& changed) {
  options.user.clear();
  options.password.clear();
  options.fallback_password.clear();
  options.password_file.clear();
  options.on_request_failed = nullptr;
  auto client = Client::connect(std::move(options));
  if (!client) return false;
  AuthenticateRequest login;
  login.set_name(changed.name());
  login.set_password(changed.password());
  const auto reply = call<api::AuthenticateCall>(*client, login);
  return !reply && reply.error().reason == ErrorReason::login_refused;
}

std::string refused_password_warning(const std::string& user) {
  const std::string word = shell_word(printable(user));
  return formatted(
      "warning: {} still cannot log in with a password. A user that was made by conclave setup or "
      "with --no-password can only log in with a certificate. For a login with a password, add "
      "another user: conclave user add NAME && conclave user grant-role NAME {}",
      word, user == "root" ? "root" : "ROLE (conclave user get " + word + " lists the roles)");
}

int run_user_passwd(const Arguments& arguments) {
  const Result<std::string> password = new_password(arguments, arguments.operands.at(0));
  if (!password) return fail(password.error());
  auto request = named<AuthUserChangePasswordRequest>(arguments);
  request.set_password(*password);
  return with_client(arguments, [&](Client& client, const PrintOptions& options) {
    const auto reply = call<api::UserChangePasswordCall>(client, request);
    if (!reply) return fail(reply.error());
    Result<std::string> text = std::string("Password updated\n");
    if (options.format != Format::simple) text = encoded(options, *reply);
    const int status = print(text);
    if (refuses_new_password(client.options(), request))
      say(refused_password_warning(request.name()));
    return status;
  });
}

int run_user_delete(const Arguments& arguments) {
  const auto request = named<AuthUserDeleteRequest>(arguments);
  return change<api::UserDeleteCall>(arguments, request, "User " + request.name() + " deleted\n");
}

// All calls use one client, so that the password is asked for only once.
int run_user_get(const Arguments& arguments) {
  const auto request = named<AuthUserGetRequest>(arguments);
  const bool in_detail = arguments.get(kDetailFlag);
  return with_client(arguments, [&](Client& client, const PrintOptions& options) {
    const auto user = call<api::UserGetCall>(client, request);
    if (!user) return fail(user.error());
    // With --detail, the simple format prints a paragraph for each role instead of the role list.
    const bool has_paragraphs = in_detail && options.format == Format::simple;
    int status = print(has_paragraphs ? "User: " + request.name() + "\n"
                                      : formatted(options, *user, request.name()));
    for (const std::string& name : user->roles()) {
      if (status != 0 || !in_detail) break;
      AuthRoleGetRequest detail;
      detail.set_role(name);
      const auto role = call<api::RoleGetCall>(client, detail);
      Result<std::string> text = role ? formatted(options, *role, name) : role.error();
      if (text && has_paragraphs) text->insert(0, "\n");
      status = print(text);
    }
    return status;
  });
}

int run_user_list(const Arguments& arguments) {
  return call_and_print<api::UserListCall>(arguments, AuthUserListRequest());
}

int run_user_grant_role(const Arguments& arguments) {
  AuthUserGrantRoleRequest request;
  request.set_user(arguments.operands.at(0));
  request.set_role(arguments.operands.at(1));
  return change<api::UserGrantRoleCall>(
      arguments, request,
      formatted("Role {} is granted to user {}\n", request.role(), request.user()));
}

int run_user_revoke_role(const Arguments& arguments) {
  auto request = named<AuthUserRevokeRoleRequest>(arguments);
  request.set_role(arguments.operands.at(1));
  return change<api::UserRevokeRoleCall>(
      arguments, request,
      formatted("Role {} is revoked from user {}\n", request.role(), request.name()));
}

int run_role_add(const Arguments& arguments) {
  const auto request = named<AuthRoleAddRequest>(arguments);
  return change<api::RoleAddCall>(arguments, request, "Role " + request.name() + " created\n");
}

int run_role_delete(const Arguments& arguments) {
  const auto request = named<AuthRoleDeleteRequest>(arguments);
  return change<api::RoleDeleteCall>(arguments, request, "Role " + request.role() + " deleted\n");
}

int run_role_get(const Arguments& arguments) {
  const auto request = named<AuthRoleGetRequest>(arguments);
  return call_and_print<api::RoleGetCall>(arguments, request, request.role());
}

int run_role_list(const Arguments& arguments) {
  return call_and_print<api::RoleListCall>(arguments, AuthRoleListRequest());
}

int grant_for_commands(const Arguments& arguments) {
  if (arguments.operands.size() > 1 || arguments.get(kPrefixFlag) || arguments.get(kFromKeyFlag))
    return fail(usage_error("--for takes the place of TYPE and KEY"));
  const std::string& role = arguments.operands.front();
  const auto permissions = permissions_for(arguments.get(kForFlag), arguments.get(kNamespaceFlag));
  if (!permissions) return fail(permissions.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  if (const auto granted = setup::grant_permissions(*client, role, *permissions); !granted)
    return fail(of_store(granted.error()));
  std::string text = "Role " + role + " updated\n";
  for (const setup::Permission& permission : *permissions) text += "  " + permission.text() + "\n";
  return print(text);
}

int run_role_grant_permission(const Arguments& arguments) {
  if (arguments.has(kForFlag)) return grant_for_commands(arguments);
  if (arguments.operands.size() < 3)
    return fail(usage_error("too few arguments: give TYPE and KEY, or --for COMMAND"));
  const auto request = grant_permission_request(arguments);
  if (!request) return fail(request.error());
  return change<api::RoleGrantPermissionCall>(arguments, *request,
                                              "Role " + request->name() + " updated\n");
}

int run_role_revoke_permission(const Arguments& arguments) {
  const auto request = revoke_permission_request(arguments);
  if (!request) return fail(request.error());
  return change<api::RoleRevokePermissionCall>(arguments, *request, revoked_text(*request));
}

// Like etcdctl, creates the role root and grants it to the user root if that is still needed.
int run_auth_enable(const Arguments& arguments) {
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  auto enabled = call<api::AuthEnableCall>(*client);
  if (!enabled && enabled.error().reason == ErrorReason::root_role_missing) {
    AuthRoleAddRequest role;
    role.set_name("root");
    static_cast<void>(call<api::RoleAddCall>(*client, role));  // the role may already exist
    AuthUserGrantRoleRequest grant;
    grant.set_user("root");
    grant.set_role("root");
    const auto granted = call<api::UserGrantRoleCall>(*client, grant);
    if (!granted) return fail(granted.error());
    enabled = call<api::AuthEnableCall>(*client);
  }
  return enabled ? print(std::string("Authentication Enabled\n")) : fail(enabled.error());
}

int run_auth_disable(const Arguments& arguments) {
  return change<api::AuthDisableCall>(arguments, AuthDisableRequest(), "Authentication Disabled\n");
}

int run_auth_status(const Arguments& arguments) {
  return call_and_print<api::AuthStatusCall>(arguments, AuthStatusRequest());
}

constexpr Flag kInteractiveRow{
    kPasswordInteractiveFlag,
    {.fallback = "true",
     .help = "ask for the password on the terminal; with =false, read it from standard input"}};
constexpr Flag kUserAddFlags[] = {
    {kNoPasswordFlag, {.help = "the user can only log in with a certificate of this name"}},
    {kNewUserPasswordFlag, {.help = "the password, for scripts"}},
    kInteractiveRow};
constexpr Flag kPasswdFlags[] = {kInteractiveRow};
constexpr Flag kUserGetFlags[] = {{kDetailFlag, {.help = "also show what the roles allow"}}};
constexpr Flag kRangeFlags[] = {
    {kPrefixFlag, {.help = "all keys that begin with KEY", .excludes = "from-key RANGE_END"}},
    {kFromKeyFlag, {.help = "all keys from KEY on", .excludes = "RANGE_END"}}};

constexpr Flag kGrantFlags[] = {kForRow, kRangeFlags[0], kRangeFlags[1]};

constexpr std::string_view kGrantDetails =
    "With --for, the role gets the permissions that a command needs. For other keys, give a TYPE "
    "and a KEY. TYPE is read, write or readwrite. --for grants the permissions within --namespace, "
    "but KEY is always a full name.";

constexpr Verb kRows[] = {
    {.name = "auth enable",
     .summary = "require a login, and allow users only what their roles allow",
     .details = "Create the user root first. That user may do everything.",
     .example = "  conclave user add root && conclave auth enable",
     .run = run_auth_enable},
    {.name = "auth disable",
     .summary = "allow everything to everybody",
     .example = "  conclave --user root auth disable",
     .run = run_auth_disable},
    {.name = "auth status",
     .summary = "show whether authentication is enabled",
     .example = "  conclave auth status",
     .run = run_auth_status},
    {.name = "user add",
     .operands = "NAME[:PASSWORD]",
     .operand_kinds = {ValueKind::login},
     .summary = "add a user",
     .details = "Asks for the password if none is given.",
     .example = "  conclave user add ann",
     .flags = kUserAddFlags,
     .run = run_user_add},
    {.name = "user delete",
     .operands = "NAME",
     .operand_kinds = {ValueKind::account},
     .summary = "delete a user",
     .example = "  conclave --user root user delete ann",
     .run = run_user_delete},
    {.name = "user get",
     .operands = "NAME",
     .operand_kinds = {ValueKind::account},
     .summary = "show the roles of a user",
     .example = "  conclave --user ann user get ann --detail",
     .flags = kUserGetFlags,
     .run = run_user_get},
    {.name = "user list",
     .summary = "list all users",
     .example = "  conclave --user root user list",
     .run = run_user_list},
    {.name = "user passwd",
     .operands = "NAME",
     .operand_kinds = {ValueKind::account},
     .summary = "change the password of a user",
     .details = "The user has to log in again everywhere.\n"
                "\n"
                "A user that was made by conclave setup or with --no-password cannot get a "
                "password. If authentication is enabled, the command warns about such a user.",
     .example = "  conclave --user root user passwd ann",
     .flags = kPasswdFlags,
     .run = run_user_passwd},
    {.name = "user grant-role",
     .operands = "NAME ROLE",
     .operand_kinds = {ValueKind::account, ValueKind::account},
     .summary = "give a user a role",
     .example = "  conclave --user root user grant-role ann deployer",
     .run = run_user_grant_role},
    {.name = "user revoke-role",
     .operands = "NAME ROLE",
     .operand_kinds = {ValueKind::account, ValueKind::account},
     .summary = "take a role from a user",
     .example = "  conclave --user root user revoke-role ann deployer",
     .run = run_user_revoke_role},
    {.name = "role add",
     .operands = "ROLE",
     .operand_kinds = {ValueKind::account},
     .summary = "add a role",
     .example = "  conclave --user root role add deployer",
     .run = run_role_add},
    {.name = "role delete",
     .operands = "ROLE",
     .operand_kinds = {ValueKind::account},
     .summary = "delete a role, and take it from its users",
     .example = "  conclave --user root role delete deployer",
     .run = run_role_delete},
    {.name = "role get",
     .operands = "ROLE",
     .operand_kinds = {ValueKind::account},
     .summary = "show what a role allows",
     .example = "  conclave --user root role get deployer",
     .run = run_role_get},
    {.name = "role list",
     .summary = "list all roles",
     .example = "  conclave --user root role list",
     .run = run_role_list},
    {.name = "role grant-permission",
     .operands = "ROLE [TYPE] [KEY] [RANGE_END]",
     .operand_kinds = {ValueKind::account, ValueKind::word},
     .summary = "let a role read or write keys",
     .details = kGrantDetails,
     .example = "  conclave --user root role grant-permission deployer --for 'lock deploy'\n"
                "  conclave --user root role grant-permission deployer read config/ --prefix",
     .flags = kGrantFlags,
     .run = run_role_grant_permission},
    {.name = "role revoke-permission",
     .operands = "ROLE KEY [RANGE_END]",
     .operand_kinds = {ValueKind::account},
     .summary = "take back what was granted for exactly these keys",
     .example = "  conclave --user root role revoke-permission deployer deploy/ --prefix",
     .flags = kRangeFlags,
     .run = run_role_revoke_permission},
};

}  // namespace

extern constexpr VerbTable kAccountTable = kRows;

}  // namespace conclave::cli
