#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/session/fields.h"
#include "conclave/store/types.h"

// Encodes and decodes the marks which show that a rollout has drained a machine. Does no I/O.
//
// A drain is stored in each instance's override key, which replaces the status that the instance
// reports (registry/entries.h). The new value embeds the old one, like a stack, so an operator's
// own setting comes back unchanged, even after a reboot or a failure. An election's candidate is
// drained in the same way, in the key election::Keys::drain().
//
// A drain belongs to the rollout that made it. Each rollout adds and removes its own layer of the
// stack, so an instance serves again only when no rollout holds it drained. Readers that know
// nothing of rollouts see the top layer as an ordinary override.
namespace conclave::rollout {

struct Drain {
  std::string host{};  // The drained machine, as registry::canonical_host() spells it.
  std::string rollout{};
  std::string id{};  // The id under which the machine takes part in the rollout.
  // True if the upgrade need not wait for this service instance to come back. It is set if the
  // instance registered after the machine was taken out of service, or was not up at that time.
  bool is_late = false;
  // See LocatedHost::fingerprint. It is empty under --drain-host alone, and in release 0.5.
  std::string fingerprint{};
  // The digests_of() the upgrade's script and of its --until. Releases up to 0.7 store neither.
  std::vector<std::string> script{};
  std::vector<std::string> check{};
  // The next three fields are not stored. The code that reads the registry sets them.
  std::string service{};
  std::int64_t mod_revision = 0;
  bool has_instance = true;

  std::string permit_key() const;
  std::string plan_key() const;
  // Whether the upgrade that took this machine out of service still holds its permit and has not
  // failed. `permit` is the result of reading permit_key(), with an empty value if it is absent.
  bool is_attended(const KeyValue& permit) const;
  bool is_same_run(const Drain& other) const;
  void describe(session::FieldCodec& codec);  // The drain's extra fields in an override.
  // Whether both the instance and the plan are gone, so that nothing is left to wait for. `plan` is
  // the result of reading plan_key(). A plan created after the drain merely reuses the name.
  bool is_abandoned(const KeyValue& plan) const;
  // Whether the run `later` does the same work as this run, and so can repair this run's failure.
  bool is_same_work(const Drain& later) const;
};

// Returns hashes that identify a command. One hash omits the version, because a pipeline may write
// the version into the command. Returns nothing if the command or the version is empty.
std::vector<std::string> digests_of(const std::string& command, const std::string& version);

// Whether version `round` of `plan` supersedes `other_plan`, as when each release has its own plan.
// `plan` must be newer. Unless `other_plan` is aborted, `plan` must also do the same work, and
// `other_plan` must have a version and no command since `plan` was created.
bool has_replaced(const KeyValue& plan, std::int64_t round, const KeyValue& other_plan,
                  bool is_same_work);

// Returns the out-of-service marks that rollouts have put on a service instance, newest first. They
// are stored in the key that overrides the status which the instance reports.
std::vector<Drain> drains_in(const KeyValue& override_kv);
std::string with_drain(const KeyValue& override_kv, const Drain& drain);
// Returns the new value with `drain` removed. "" means that the key should be deleted.
std::string without_drain(const KeyValue& override_kv, const Drain& drain);

}  // namespace conclave::rollout
