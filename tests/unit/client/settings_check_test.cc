#include "conclave/client/core/settings_check.h"

#include <map>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"

#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

class SettingsCheckTest : public CoreFixture {
 protected:
  // Plays a cluster with these members, by their addresses, until the check must have looked.
  void serve(const std::map<std::string, std::uint64_t>& members) {
    etcdserverpb::MemberListResponse list;
    for (const auto& [address, id] : members) list.add_members()->set_id(id);
    for (const Instant end = in(2 * SettingsCheck::kLongestPause); executor_.now() < end;) {
      executor_.advance(kSecond);
      while (network_.has_call()) network_.take_call().answer(list);
      for (const auto& stream : network_.streams()) {
        if (!stream->alive() || !members.contains(stream->endpoint)) continue;
        etcdserverpb::WatchResponse identity;
        identity.mutable_header()->set_cluster_id(1);
        identity.mutable_header()->set_member_id(members.at(stream->endpoint));
        stream->reply(identity);
      }
    }
  }
};

TEST_F(SettingsCheckTest, WarnsOnceOfAMemberWhoseSuccessorHasAnotherAddress) {
  open({"a:1", "b:1"});
  std::vector<std::string> warnings;
  const SettingsCheck check(
      *core_, network_, [] { return SettingsCheck::CertificateState(); },
      [&](const std::string& line) { warnings.push_back(line); });
  serve({{"a:1", 1}, {"b:1", 2}});
  serve({{"a:1", 1}, {"b:1", 3}});
  EXPECT_THAT(warnings, testing::IsEmpty());
  serve({{"a:1", 1}, {"c:1", 4}});
  serve({{"a:1", 1}, {"c:1", 4}, {"d:1", 5}});
  EXPECT_THAT(warnings, testing::ElementsAre(testing::HasSubstr("b:1 has been removed")));
}

}  // namespace
}  // namespace conclave::client
