#include "conclave/replica/membership/membership.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "conclave/base/costly_check.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/format.h"
#include "conclave/replica/peer_message.h"

namespace conclave::replica {
namespace {

// Lineages rise from this number on, in random steps. A member's id falls into their range once in
// 2^28 times, and then changes nothing until that member is removed.
constexpr std::uint64_t kLineagesBegin = std::uint64_t{0xc0c1a7e} << 36;
constexpr std::uint64_t kLineagesEnd = kLineagesBegin + (std::uint64_t{1} << 36);
constexpr std::uint64_t kLineageStepMax = 1 << 26;

constexpr std::uint32_t version_offset(Dating dating) {
  return dating == Dating::required ? 1000 : 0;
}

std::vector<std::string> texts(const google::protobuf::RepeatedPtrField<std::string>& field) {
  return {field.begin(), field.end()};
}

}  // namespace

void show(const Member& member, etcdserverpb::Member& shown) {
  shown.set_id(member.id);
  shown.set_name(member.name);
  for (const std::string& url : member.peer_urls) shown.add_peerurls(url);
  for (const std::string& url : member.client_urls) shown.add_clienturls(url);
  shown.set_islearner(member.learner);
}

MemberRecord record_of(const Member& member) {
  MemberRecord record;
  show(member, *record.mutable_member());
  record.set_data_incarnation(member.data_incarnation);
  return record;
}

Member member_of_record(const MemberRecord& record) {
  Member member;
  member.id = record.member().id();
  member.name = record.member().name();
  member.peer_urls = texts(record.member().peerurls());
  member.client_urls = texts(record.member().clienturls());
  member.data_incarnation = record.data_incarnation();
  return member;
}

Membership::Membership(const std::vector<Member>& members) {
  for (const Member& member : members) {
    members_.emplace(member.id, member);
    (member.learner ? config_.learners : config_.voters).insert(member.id);
  }
  changed();
}

const Member* Membership::find(std::uint64_t id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? nullptr : &found->second;
}

std::vector<Member> Membership::all() const {
  std::vector<Member> all;
  all.reserve(members_.size());
  for (const auto& [id, member] : members_) all.push_back(member);
  return all;
}

void Membership::raise_level(Level level) {
  if (level <= level_) return;
  level_ = level;
  changed();
}

void Membership::set_dating(Dating dating) {
  if (std::exchange(dating_, dating) != dating) changed();
}

std::uint64_t Membership::lineage() const {
  const auto end = removed_.lower_bound(kLineagesEnd);
  return end == removed_.begin() || *std::prev(end) < kLineagesBegin ? 0 : *std::prev(end);
}

bool Membership::descends_from(std::uint64_t lineage) const {
  return lineage < this->lineage() && (lineage == 0 || removed(lineage));
}

std::uint64_t Membership::next_lineage(std::uint64_t random) const {
  return std::max(lineage(), kLineagesBegin) + 1 + random % kLineageStepMax;
}

bool Membership::has_peer_url(std::string_view url, std::uint64_t except) const {
  const std::string wanted = normalized_address(url);
  return std::ranges::any_of(members_, [&](const auto& item) {
    return item.first != except &&
           std::ranges::count(item.second.peer_urls, wanted, normalized_address) > 0;
  });
}

bool Membership::accepts(std::uint64_t id, std::uint64_t data_incarnation) const {
  if (removed(id)) return false;
  const Member* member = find(id);
  return member == nullptr || member->data_incarnation == 0 ||
         member->data_incarnation == data_incarnation;
}

void Membership::apply(const MemberChange& change, const raft::ConfigState& config) {
  const etcdserverpb::Member& named = change.member();
  switch (change.kind()) {
    case MemberChange::ADD: {
      Member member;
      member.id = named.id();
      member.peer_urls = texts(named.peerurls());
      members_.insert_or_assign(member.id, std::move(member));
      break;
    }
    case MemberChange::REMOVE:
      if (members_.erase(named.id()) > 0) removed_.insert(named.id());
      break;
    case MemberChange::UPDATE:
      if (const auto found = members_.find(named.id()); found != members_.end()) {
        found->second.peer_urls = texts(named.peerurls());
      }
      break;
    default:  // a promotion changes only raft's configuration
      break;
  }
  set_config(config);
}

void Membership::set_config(const raft::ConfigState& config) {
  config_ = config;
  changed();
}

api::Reply<void> Membership::apply(const MemberPublish& publish) {
  const auto found = members_.find(publish.id());
  if (found == members_.end()) return api::Refusal::member_not_found;
  Member& member = found->second;
  if (member.data_incarnation != 0 && member.data_incarnation != publish.data_incarnation()) {
    return api::Refusal::unhealthy;
  }
  member.data_incarnation = publish.data_incarnation();
  member.name = publish.name();
  member.client_urls = texts(publish.client_urls());
  changed();
  return {};
}

void Membership::keep_only(const Member& self, std::uint64_t lineage) {
  if (lineage != 0) removed_.insert(lineage);
  for (const auto& [id, member] : members_) removed_.insert(id);
  removed_.erase(self.id);
  members_ = {{self.id, self}};
  config_ = {};
  config_.voters.insert(self.id);
  changed();
}

void Membership::changed() {
  for (auto& [id, member] : members_) member.learner = config_.is_learner(id);
  ++version_;
  unsaved_ = true;
}

bool Membership::is_consistent() const {
  return std::ranges::all_of(members_, [this](const auto& item) {
    return item.second.id == item.first && item.second.learner == config_.is_learner(item.first);
  });
}

void Membership::take_over(Membership&& other) {
  const std::uint64_t version = std::max(version_, other.version_) + 1;
  const Level level = level_;
  *this = std::move(other);
  version_ = version;
  raise_level(level);  // a leader that states no level sends none
}

std::string Membership::encode() const {
  CONCLAVE_COSTLY_CHECK(is_consistent(), "the members and raft agree on who is a learner");
  MembershipRecord record;
  record.set_version(format_version(level_) + version_offset(dating_));
  record.set_dating(static_cast<std::uint32_t>(dating_));
  if (level_ > kFirstLevel) record.set_level(level_);
  replica::encode(config_, *record.mutable_config());
  for (const auto& [id, member] : members_) *record.add_members() = record_of(member);
  record.mutable_removed()->Add(removed_.begin(), removed_.end());
  return record.SerializeAsString();
}

std::optional<std::string> Membership::take_write() {
  if (!std::exchange(unsaved_, false)) return std::nullopt;
  return encode();
}

Result<void> Membership::restore(std::string_view stored) {
  MembershipRecord record;
  if (!record.ParseFromArray(stored.data(), static_cast<int>(stored.size()))) {
    return Error{Errc::corrupt, "the stored membership cannot be read"};
  }
  dating_ = static_cast<Dating>(record.dating());
  if (!is_known_format(record.version() - version_offset(dating_))) {
    return Error{Errc::refused, formatted("the membership is stored in version {}, which this "
                                          "program does not know: use a later release",
                                          record.version())};
  }
  members_.clear();
  for (const MemberRecord& each : record.members()) {
    members_.emplace(each.member().id(), member_of_record(each));
  }
  removed_ = {record.removed().begin(), record.removed().end()};
  config_ = decode(record.config());
  level_ = std::max(kFirstLevel, record.level());
  changed();
  unsaved_ = false;
  return {};
}

}  // namespace conclave::replica
