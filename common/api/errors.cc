#include "conclave/api/errors.h"

#include <array>

namespace conclave::api {

// Some refusals have the code `unknown` because etcd's own table leaves them out.
//
// Some clients repeat a call by themselves when they see certain codes or texts. A refusal of a
// write that may have been carried out must use none of these, or the write is carried out twice:
//
//   etcd's Go client  `cancelled` and `deadline_exceeded` with any text, until its own deadline has
//                     passed; "rpc not supported for learner"; texts about tokens; and of
//                     `unavailable` only "there is no address available" and "there is no
//                     connection available"
//   jetcd             texts about tokens
//   python-etcd3      none
//   etcd3 of Node.js  `cancelled`, `unknown`, `deadline_exceeded`, `resource_exhausted`, `aborted`,
//                     `internal` and `unavailable`, up to three times
//
// So refusals that leave the outcome open have the code `unavailable`, as in etcd, and refusals
// that etcd does not have get a code that none of these clients repeats. With Node.js a write is
// safe only if the client's own faultHandling is set not to repeat it. The statuses that gRPC
// itself produces are under the same rule.
RefusalText text_of(Refusal refusal) {
  using enum StatusCode;
  switch (refusal) {
    case Refusal::empty_key:
      return {invalid_argument, "etcdserver: key is not provided"};
    case Refusal::key_not_found:
      return {invalid_argument, "etcdserver: key not found"};
    case Refusal::value_provided:
      return {invalid_argument, "etcdserver: value is provided"};
    case Refusal::lease_provided:
      return {invalid_argument, "etcdserver: lease is provided"};
    case Refusal::too_many_operations:
      return {invalid_argument, "etcdserver: too many operations in txn request"};
    case Refusal::duplicate_key:
      return {invalid_argument, "etcdserver: duplicate key given in txn request"};
    case Refusal::compacted:
      return {out_of_range, "etcdserver: mvcc: required revision has been compacted"};
    case Refusal::future_revision:
      return {out_of_range, "etcdserver: mvcc: required revision is a future revision"};
    case Refusal::no_space:
      return {resource_exhausted, "etcdserver: mvcc: database space exceeded"};
    case Refusal::invalid_sort_option:
      return {invalid_argument, "etcdserver: invalid sort option"};
    case Refusal::lease_not_found:
      return {not_found, "etcdserver: requested lease not found"};
    case Refusal::lease_exists:
      return {failed_precondition, "etcdserver: lease already exists"};
    case Refusal::lease_ttl_too_large:
      return {out_of_range, "etcdserver: too large lease TTL"};
    case Refusal::request_too_large:
      return {invalid_argument, "etcdserver: request is too large"};
    case Refusal::response_too_large:
      return {resource_exhausted,
              "etcdserver: response is too large: set a limit and read the rest in further calls"};
    case Refusal::not_defragmented:
      return {unavailable,
              "etcdserver: no copy of the store could be made, and nothing was changed: is there "
              "room for it on the disk?"};
    case Refusal::too_many_requests:
      return {unknown, "etcdserver: too many requests"};
    case Refusal::timeout:
      return {unavailable, "etcdserver: request timed out"};
    case Refusal::no_leader:
      return {unavailable, "etcdserver: no leader"};
    case Refusal::not_leader:
      return {failed_precondition, "etcdserver: not leader"};
    case Refusal::leader_changed:
      return {unavailable, "etcdserver: leader changed"};
    case Refusal::stopped:
      return {unavailable, "etcdserver: server stopped"};
    case Refusal::corrupt:
      return {data_loss, "etcdserver: corrupt cluster"};
    case Refusal::member_not_found:
      return {not_found, "etcdserver: member not found"};
    case Refusal::member_urls_invalid:
      return {invalid_argument, "etcdserver: given member URLs are invalid"};
    case Refusal::member_urls_taken:
      return {failed_precondition, "etcdserver: Peer URLs already exists"};
    case Refusal::too_many_learners:
      return {failed_precondition, "etcdserver: too many learner members in cluster"};
    case Refusal::not_a_learner:
      return {failed_precondition, "etcdserver: can only promote a learner member"};
    case Refusal::learner_not_ready:
      return {failed_precondition,
              "etcdserver: can only promote a learner member which is in sync with leader"};
    case Refusal::not_supported_for_learner:
      return {failed_precondition, "etcdserver: rpc not supported for learner"};
    case Refusal::not_enough_started:
      return {unknown, "etcdserver: re-configuration failed due to not enough started members"};
    case Refusal::bad_transferee:
      return {failed_precondition, "etcdserver: bad leader transferee"};
    case Refusal::unhealthy:
      return {unavailable, "etcdserver: unhealthy cluster"};
    case Refusal::watch_canceled:
      return {cancelled, "etcdserver: watch canceled"};
    case Refusal::authentication_not_enabled:
      return {failed_precondition, "etcdserver: authentication is not enabled"};
    case Refusal::leader_transfer_timeout:
      return {unknown, "etcdserver: request timed out, leader transfer took too long"};
    case Refusal::done_but_response_too_large:
      return {out_of_range,
              "etcdserver: the request was carried out, but its response is too large"};
    case Refusal::turn_lost:
      return {unknown, "mutex: session is expired"};
    case Refusal::no_elected_leader:
      return {unknown, "election: no leader"};
    case Refusal::not_elected_leader:
      return {unknown, "election: not leader"};
    case Refusal::leader_not_given:
      return {unknown, "\"leader\" field must be provided"};
    case Refusal::downgrade_version_malformed:
      return {invalid_argument, "etcdserver: wrong downgrade target version format"};
    case Refusal::downgrade_version_invalid:
      return {invalid_argument, "etcdserver: invalid downgrade target version"};
    case Refusal::upgrade_needed:
      return {failed_precondition, "etcdserver: the request needs a higher cluster level"};
    case Refusal::root_user_missing:
      return {failed_precondition, "etcdserver: root user does not exist"};
    case Refusal::root_role_missing:
      return {failed_precondition, "etcdserver: root user does not have root role"};
    case Refusal::user_name_empty:
      return {invalid_argument, "etcdserver: user name is empty"};
    case Refusal::user_exists:
      return {failed_precondition, "etcdserver: user name already exists"};
    case Refusal::user_not_found:
      return {failed_precondition, "etcdserver: user name not found"};
    case Refusal::role_name_empty:
      return {invalid_argument, "etcdserver: role name is empty"};
    case Refusal::role_exists:
      return {failed_precondition, "etcdserver: role name already exists"};
    case Refusal::role_not_found:
      return {failed_precondition, "etcdserver: role name not found"};
    case Refusal::role_not_granted:
      return {failed_precondition, "etcdserver: role is not granted to the user"};
    case Refusal::permission_not_given:
      return {invalid_argument, "etcdserver: permission not given"};
    case Refusal::permission_not_granted:
      return {failed_precondition, "etcdserver: permission is not granted to the role"};
    case Refusal::permission_denied:
      return {permission_denied, "etcdserver: permission denied"};
    case Refusal::authentication_failed:
      return {invalid_argument, "etcdserver: authentication failed, invalid user ID or password"};
    case Refusal::no_password_user:
      return {unknown, "auth: authentication failed, password was given for no password user"};
    case Refusal::password_too_long:
      return {unknown, "bcrypt: password length exceeds 72 bytes"};
    case Refusal::invalid_auth_token:
      return {unauthenticated, "etcdserver: invalid auth token"};
    case Refusal::invalid_auth_management:
      return {invalid_argument, "etcdserver: invalid auth management"};
    case Refusal::old_auth_revision:
      return {invalid_argument, "etcdserver: revision of auth store is old"};
  }
  return {unknown, "etcdserver: unknown refusal"};
}

std::string status_text(StatusCode code, std::string_view text) {
  constexpr std::array kCodes{
      "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
      "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
      "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
      "DataLoss", "Unauthenticated"};
  return std::string("rpc error: code = ") + kCodes.at(static_cast<std::size_t>(code)) +
         " desc = " + std::string(text);
}

std::string status_text(Refusal refusal) {
  const RefusalText refused = text_of(refusal);
  return status_text(refused.code, refused.text);
}

}  // namespace conclave::api
