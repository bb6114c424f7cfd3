#include "conclave/api/errors.h"

#include <algorithm>

namespace conclave::api {

namespace {

using enum StatusCode;

struct RefusalRow {
  Refusal refusal;
  StatusCode code;
  std::string_view text;
};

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
constexpr RefusalRow kRefusals[] = {
    {Refusal::empty_key, invalid_argument, "etcdserver: key is not provided"},
    {Refusal::key_not_found, invalid_argument, "etcdserver: key not found"},
    {Refusal::value_provided, invalid_argument, "etcdserver: value is provided"},
    {Refusal::lease_provided, invalid_argument, "etcdserver: lease is provided"},
    {Refusal::too_many_operations, invalid_argument,
     "etcdserver: too many operations in txn request"},
    {Refusal::duplicate_key, invalid_argument, "etcdserver: duplicate key given in txn request"},
    {Refusal::compacted, out_of_range, "etcdserver: mvcc: required revision has been compacted"},
    {Refusal::future_revision, out_of_range,
     "etcdserver: mvcc: required revision is a future revision"},
    {Refusal::no_space, resource_exhausted, "etcdserver: mvcc: database space exceeded"},
    {Refusal::invalid_sort_option, invalid_argument, "etcdserver: invalid sort option"},
    {Refusal::lease_not_found, not_found, "etcdserver: requested lease not found"},
    {Refusal::lease_exists, failed_precondition, "etcdserver: lease already exists"},
    {Refusal::lease_ttl_too_large, out_of_range, "etcdserver: too large lease TTL"},
    {Refusal::request_too_large, invalid_argument, "etcdserver: request is too large"},
    {Refusal::response_too_large, resource_exhausted,
     "etcdserver: response is too large: set a limit and read the rest in further calls"},
    {Refusal::not_defragmented, unavailable,
     "etcdserver: no copy of the store could be made, and nothing was changed: is there "
     "room for it on the disk?"},
    {Refusal::too_many_requests, unknown, "etcdserver: too many requests"},
    {Refusal::timeout, unavailable, "etcdserver: request timed out"},
    {Refusal::no_leader, unavailable, "etcdserver: no leader"},
    {Refusal::not_leader, failed_precondition, "etcdserver: not leader"},
    {Refusal::leader_changed, unavailable, "etcdserver: leader changed"},
    {Refusal::stopped, unavailable, "etcdserver: server stopped"},
    {Refusal::corrupt, data_loss, "etcdserver: corrupt cluster"},
    {Refusal::member_not_found, not_found, "etcdserver: member not found"},
    {Refusal::member_urls_invalid, invalid_argument, "etcdserver: given member URLs are invalid"},
    {Refusal::member_urls_taken, failed_precondition, "etcdserver: Peer URLs already exists"},
    {Refusal::too_many_learners, failed_precondition,
     "etcdserver: too many learner members in cluster"},
    {Refusal::not_a_learner, failed_precondition, "etcdserver: can only promote a learner member"},
    {Refusal::learner_not_ready, failed_precondition,
     "etcdserver: can only promote a learner member which is in sync with leader"},
    {Refusal::not_supported_for_learner, failed_precondition,
     "etcdserver: rpc not supported for learner"},
    {Refusal::not_enough_started, unknown,
     "etcdserver: re-configuration failed due to not enough started members"},
    {Refusal::bad_transferee, failed_precondition, "etcdserver: bad leader transferee"},
    {Refusal::unhealthy, unavailable, "etcdserver: unhealthy cluster"},
    {Refusal::watch_canceled, cancelled, "etcdserver: watch canceled"},
    {Refusal::authentication_not_enabled, failed_precondition,
     "etcdserver: authentication is not enabled"},
    {Refusal::leader_transfer_timeout, unknown,
     "etcdserver: request timed out, leader transfer took too long"},
    {Refusal::done_but_response_too_large, out_of_range,
     "etcdserver: the request was carried out, but its response is too large"},
    {Refusal::root_user_missing, failed_precondition, "etcdserver: root user does not exist"},
    {Refusal::root_role_missing, failed_precondition,
     "etcdserver: root user does not have root role"},
    {Refusal::user_name_empty, invalid_argument, "etcdserver: user name is empty"},
    {Refusal::user_exists, failed_precondition, "etcdserver: user name already exists"},
    {Refusal::user_not_found, failed_precondition, "etcdserver: user name not found"},
    {Refusal::role_name_empty, invalid_argument, "etcdserver: role name is empty"},
    {Refusal::role_exists, failed_precondition, "etcdserver: role name already exists"},
    {Refusal::role_not_found, failed_precondition, "etcdserver: role name not found"},
    {Refusal::role_not_granted, failed_precondition, "etcdserver: role is not granted to the user"},
    {Refusal::permission_not_given, invalid_argument, "etcdserver: permission not given"},
    {Refusal::permission_not_granted, failed_precondition,
     "etcdserver: permission is not granted to the role"},
    {Refusal::permission_denied, permission_denied, "etcdserver: permission denied"},
    {Refusal::authentication_failed, invalid_argument,
     "etcdserver: authentication failed, invalid user ID or password"},
    {Refusal::no_password_user, unknown,
     "auth: authentication failed, password was given for no password user"},
    {Refusal::password_too_long, unknown, "bcrypt: password length exceeds 72 bytes"},
    {Refusal::invalid_auth_token, unauthenticated, "etcdserver: invalid auth token"},
    {Refusal::invalid_auth_management, invalid_argument, "etcdserver: invalid auth management"},
    {Refusal::old_auth_revision, invalid_argument, "etcdserver: revision of auth store is old"},
    {Refusal::turn_lost, unknown, "mutex: session is expired"},
    {Refusal::no_elected_leader, unknown, "election: no leader"},
    {Refusal::not_elected_leader, unknown, "election: not leader"},
    {Refusal::leader_not_given, unknown, "\"leader\" field must be provided"},
    {Refusal::downgrade_version_malformed, invalid_argument,
     "etcdserver: wrong downgrade target version format"},
    {Refusal::downgrade_version_invalid, invalid_argument,
     "etcdserver: invalid downgrade target version"},
    {Refusal::upgrade_needed, failed_precondition,
     "etcdserver: the request needs a higher cluster level"},
};
static_assert(std::size(kRefusals) == static_cast<std::size_t>(kLastRefusal) + 1);
static_assert(std::ranges::is_sorted(kRefusals, {}, &RefusalRow::refusal));

}  // namespace

RefusalText text_of(Refusal refusal) {
  // A member of a later release may send a refusal that this release does not know.
  if (refusal > kLastRefusal) return {unknown, "etcdserver: unknown refusal"};
  const RefusalRow& row = kRefusals[static_cast<std::size_t>(refusal)];
  return {row.code, row.text};
}

std::string status_text(StatusCode code, std::string_view text) {
  return std::string("rpc error: code = ") + kStatusCodeNames.at(static_cast<std::size_t>(code)) +
         " desc = " + std::string(text);
}

std::string status_text(Refusal refusal) {
  const RefusalText refused = text_of(refusal);
  return status_text(refused.code, refused.text);
}

}  // namespace conclave::api
