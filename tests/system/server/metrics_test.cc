// The metrics that etcd's published alert rules and dashboards (contrib/mixin) ask for.
#include <optional>
#include <sstream>

#include "conclave/base/text/utf8.h"

#include "tests/system/server/conclaved_fixture.h"

namespace conclave::test {
namespace {

class EtcdMetricsTest : public ConclavedTest {
 protected:
  void start_with(const std::vector<std::string>& flags) {
    std::vector<std::string> all = command(data_dir());
    all.insert(all.end(), flags.begin(), flags.end());
    server_ = std::make_unique<Process>(std::move(all), log_path());
    ASSERT_TRUE(wait_until([this] { return answers(); })) << server_->output();
  }
  std::string curl(const std::string& path, const std::vector<std::string>& arguments = {}) {
    std::vector<std::string> all{"/usr/bin/env", "curl", "-sS", "http://" + endpoint() + path};
    all.insert(all.end(), arguments.begin(), arguments.end());
    return run(std::move(all));
  }
  // The sum of the series that begin with `name` and have `label`; -1 if there are none.
  static double sum_in(const std::string& page, const std::string& name,
                       const std::string& label = "") {
    std::optional<double> sum;
    std::istringstream lines(page);
    for (std::string line; std::getline(lines, line);) {
      if (!line.starts_with(name + " ") && !line.starts_with(name + "{")) continue;
      if (line.find(label) == std::string::npos) continue;
      sum = sum.value_or(0) + std::stod(line.substr(line.rfind(' ')));
    }
    return sum.value_or(-1);
  }
  double sum(const std::string& name, const std::string& label = "") {
    return sum_in(curl("/metrics"), name, label);
  }
};

// The second member is a learner that never starts.
TEST_F(EtcdMetricsTest, AllExistWithTheirLabels) {
  start_with({"--metrics", "extensive", "--listen-peer-urls",
              "http://127.0.0.1:" + std::to_string(free_port())});
  curl("/v3/cluster/member/add", {"-d", R"({"isLearner":true,"peerURLs":["http://127.0.0.1:)" +
                                            std::to_string(free_port()) + "\"]}"});
  EXPECT_TRUE(wait_until([this] { return sum("etcd_network_peer_sent_failures_total") > 2; }));
  const std::string page = curl("/metrics");
  const std::pair<const char*, const char*> used[] = {
      {"etcd_disk_backend_commit_duration_seconds_bucket", R"(le="8.192")"},
      {"etcd_disk_wal_fsync_duration_seconds_bucket", R"(le="8.192")"},
      {"etcd_mvcc_db_total_size_in_bytes", ""},
      {"etcd_mvcc_db_total_size_in_use_in_bytes", ""},
      {"etcd_network_client_grpc_received_bytes_total", ""},
      {"etcd_network_client_grpc_sent_bytes_total", ""},
      {"etcd_network_peer_received_bytes_total", "From="},
      {"etcd_network_peer_round_trip_time_seconds_bucket", R"(le="3.2768")"},
      {"etcd_network_peer_sent_bytes_total", "To="},
      {"etcd_network_peer_sent_failures_total", "To="},
      {"etcd_server_has_leader", ""},
      {"etcd_server_leader_changes_seen_total", ""},
      {"etcd_server_proposals_applied_total", ""},
      {"etcd_server_proposals_committed_total", ""},
      {"etcd_server_proposals_failed_total", ""},
      {"etcd_server_proposals_pending", ""},
      {"etcd_server_quota_backend_bytes", ""},
      {"grpc_server_handled_total", R"(grpc_code="DeadlineExceeded")"},
      {"grpc_server_handled_total", R"("etcdserverpb.Watch",grpc_type="bidi_stream")"},
      {"grpc_server_handling_seconds_bucket", R"(grpc_type="unary",le="0.25")"},
      {"grpc_server_started_total", R"("etcdserverpb.Lease",grpc_type="bidi_stream")"},
      {"process_resident_memory_bytes", ""}};
  for (const auto& [name, label] : used) EXPECT_GE(sum_in(page, name, label), 0) << name << label;
  EXPECT_EQ(sum_in(page, "grpc_server_handling_seconds_count", R"("MemberAdd")"), 1);
  EXPECT_GT(sum_in(page, "grpc_server_handling_seconds_sum", R"("MemberAdd")"), 0);
}

TEST_F(EtcdMetricsTest, TrafficIsThatOfMessagesAndAWaitForALockIsNoProposal) {
  start();
  const std::string received = "etcd_network_client_grpc_received_bytes_total";
  const std::string sent = "etcd_network_client_grpc_sent_bytes_total";
  const std::string before = curl("/metrics");
  curl("/health");
  EXPECT_EQ(sum(sent), sum_in(before, sent));
  curl("/v3/kv/put", {"-d", R"({"key":"bC8x"})"});  // l/1
  EXPECT_EQ(sum(received), sum_in(before, received) + 5);
  EXPECT_GT(sum(sent), sum_in(before, sent));
  const Process waiter({"/usr/bin/env", "curl", "http://" + endpoint() + "/v3/lock/lock", "-d",
                        R"({"name":"bA=="})"},
                       dir_.path() / "waiter");
  ASSERT_TRUE(wait_until([this] { return sum("etcd_mvcc_put_total") == 2; }));
  EXPECT_EQ(sum("etcd_server_proposals_pending"), 0);
}

// Prometheus drops a whole page that is not UTF-8.
TEST_F(EtcdMetricsTest, AClientsBytesDoNotSpoilThePage) {
  start();
  for (const char* field : {"client-api-version: \xff", "client-api-version: \xfe"}) {
    curl("/v3/kv/range", {"-H", field, "-d", R"({"key":"YQ=="})"});
  }
  const std::string page = curl("/metrics");
  EXPECT_TRUE(is_utf8(page));
  EXPECT_EQ(sum_in(page, "etcd_server_client_requests_total", R"("other")"), 2);
  EXPECT_TRUE(is_utf8(curl("/v3/kv/range", {"-d", "{\"key\":\xff\xfe}"})));
}

TEST_F(EtcdMetricsTest, TheAlertOfLowSpaceEndsAfterTheAlarm) {
  start_with({"--quota-backend-bytes", "8000000", "--auto-compaction-retention", "0"});
  const auto fires = [this] {
    const std::string page = curl("/metrics");
    return sum_in(page, "etcd_mvcc_db_total_size_in_bytes") >
           0.95 * sum_in(page, "etcd_server_quota_backend_bytes");
  };
  Client client = connect();
  ASSERT_TRUE(wait_until([&] {
    while (client.put("a", std::string(50'000, 'x'))) continue;
    return fires();
  }));
  const auto revision = static_cast<std::int64_t>(sum("etcd_debugging_mvcc_current_revision"));
  curl("/v3/kv/compaction", {"-d", R"({"revision":)" + std::to_string(revision) + "}"});
  EXPECT_TRUE(wait_until([&] { return !fires(); }));
  EXPECT_TRUE(client.put("a", "1"));
}

}  // namespace
}  // namespace conclave::test
