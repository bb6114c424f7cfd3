#include "conclave/catalog/agent/agent.h"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/catalog/agent/routes.h"

#include "tests/sim/recipes/model_disk.h"

namespace conclave::catalog {
namespace {

using namespace std::chrono_literals;

class AgentTest : public ::testing::Test, public AgentPorts {
 protected:
  AgentTest() { restart(); }

  void restart(const std::string& host = "10.0.0.1") {
    instances_.clear();
    agent_.emplace(AgentConfig{.host = host,
                               .machine = machine_,
                               .own_hosts = own_hosts_,
                               .services_max = 2,
                               .checks_max = 3,
                               .checks_of_service_max = 2},
                   disk_, *this);
    EXPECT_TRUE(agent_->start(now_));
    pass(1s);
  }
  void pass(Duration time) { agent_.value().on_timer(now_ += time); }
  // The status, and the body after a blank.
  std::string ask(const std::string& method, const std::string& target, std::string body = {}) {
    http::Request request{.method = method, .body = std::move(body)};
    EXPECT_TRUE(http::read_target("/v1/agent/" + target, request));
    const http::Response response = answer_agent(agent_.value(), now_, request).response;
    std::string text = std::to_string(response.status);
    if (response.body) text.append(" ").append(response.body->pieces().at(0));
    return text;
  }
  std::string enroll(const std::string& fields, const std::string& query = "") {
    return ask("PUT", "service/register" + query, R"({"Name":"web","Port":80,)" + fields + "}");
  }
  void end_probes(const Result<void>& result) {
    pass(1s);
    for (const auto& [id, target] : std::exchange(probes_, {}))
      agent_.value().on_probed(now_, id, result);
  }
  const Instance& web() const { return instances_.at("web@10.0.0.1:80"); }

  void announce(const Instance& instance) override { instances_[instance.id] = instance; }
  void withdraw(const std::string&, const std::string& id) override { instances_.erase(id); }
  void probe(const ProbeId& id, const ProbeTarget& target, Duration) override {
    probes_.emplace_back(id, target);
  }
  void forget_probe(const ProbeId&) override {}
  void warn(const std::string& line) override { warnings_.push_back(line); }

  std::string machine_ = "original";
  std::set<std::string> own_hosts_{"10.0.0.1"};
  Instant now_{1h};
  sim::ModelDisk disk_;
  std::optional<Agent> agent_;
  std::map<std::string, Instance> instances_;
  std::vector<std::pair<ProbeId, ProbeTarget>> probes_;
  std::vector<std::string> warnings_;
};

TEST_F(AgentTest, TakesTheSpellingsOfAllClients) {
  EXPECT_EQ(ask("PUT", "service/register",
                R"({"name":"web","id":"a/b","port":80,"address":"::1","enabletagoverride":false,
                    "tags":["","x"],"meta":{"zone":"z"},"Check":{},"Connect":{"Native":false},
                    "checks":[{"ttl":30000000000,
                               "deregister_critical_service_after":"1s","Header":{}}]})"),
            "200");
  EXPECT_EQ(ask("PUT", "check/pass/service%3Aa/b"), "200");
  restart();
  const Instance& instance = instances_.at("a/b@[::1]:80");
  EXPECT_EQ(instance.status, InstanceStatus::up);
  EXPECT_EQ(instance.zone, "z");
  EXPECT_EQ(instance.weight, 100);
  EXPECT_EQ(ask("GET", "service/a/b"),
            R"(200 {"Address":"::1","EnableTagOverride":false,"ID":"a/b","Meta":{"zone":"z"},)"
            R"("Port":80,"Service":"web","Tags":["","x"],"Weights":{"Passing":1,"Warning":1}})");
}

TEST_F(AgentTest, ABadRequestNamesItsFieldAndChangesNothing) {
  ASSERT_EQ(enroll(R"("Check":{"TTL":"1h"})"), "200");
  const auto before = std::pair(disk_.files, instances_);
  const std::string large(9000, 'x');
  for (const auto& [field, fields] : std::vector<std::pair<std::string, std::string>>{
           {"Name", R"("Name":"")"},
           {"ID", R"("ID":"a\nb")"},
           {"Port", R"("Port":65536)"},
           {"Port", R"("Port":"80")"},
           {"Address", R"("Address":"0.0.0.0")"},
           {"Address", R"("Address":"a b;")"},
           {"Nmae", R"("Nmae":"x")"},
           {"Tags", R"("Tags":"x")"},
           {"Tags", R"("Tags":[")" + large + "\"]"},
           {"Meta", R"("Meta":{"a":")" + large + "\"}"},
           {"Meta", R"("Meta":{"consul.id":"x"})"},
           {"Meta.a", R"("Meta":{"a":1})"},
           {"Weights.Passing", R"("Weights":{"Passing":65536})"},
           {"Check", R"("Check":"x")"},
           {"Check.Args", R"("Check":{"Args":["true"],"Interval":"1s"})"},
           {"Check.Interval", R"("Check":{"HTTP":"http://localhost/"})"},
           {"Check.Interval", R"("Check":{"TCP":":1","Interval":"-1s"})"},
           {"Check.TTL", R"("Check":{"TTL":1e30})"},
           {"Check.HTTP", R"("Check":{"HTTP":"tcp://localhost:1","Interval":"1s"})"},
           {"Check.TCP", R"("Check":{"TTL":"1s","TCP":":1"})"},
           {"Check.Method", R"("Check":{"HTTP":"http://localhost/","Method":"GET /\r\n"})"},
           {"Check.Header", R"("Check":{"HTTP":"http://localhost/","Header":{"a":["b\r\nc: d"]}})"},
           {"Checks", R"("Checks":[{"TTL":"1s"},{"TTL":"1s"}])"},
           {"the body", R"("Tags":)" + std::string(30'000, '[') + std::string(30'000, ']')},
           {"the body", ","}}) {
    EXPECT_THAT(enroll(fields), ::testing::StartsWith("400 " + field)) << fields.substr(0, 80);
  }
  EXPECT_THAT(ask("PUT", "check/register", R"({"Name":"x","TTL":"1s"})"),
              ::testing::StartsWith("400 ServiceID"));
  EXPECT_THAT(ask("PUT", "check/update/service:web", "{}"), ::testing::StartsWith("400 Status"));
  EXPECT_THAT(ask("PUT", "service/maintenance/web"), ::testing::StartsWith("400 enable"));
  EXPECT_THAT(ask("GET", "service/deregister/web"), ::testing::StartsWith("405"));
  EXPECT_EQ(std::pair(disk_.files, instances_), before);
}

TEST_F(AgentTest, SendsTheLoginOfAUrlAsAHeader) {
  EXPECT_EQ(enroll(R"("Check":{"HTTP":"http://u:p%40s@localhost:81/a@b","Interval":"1s"})"), "200");
  pass(1s);
  const ProbeTarget& target = probes_.at(0).second;
  EXPECT_EQ(target.authority() + target.path, "localhost:81/a@b");
  EXPECT_THAT(target.headers,
              ::testing::ElementsAre(::testing::Pair("authorization", "Basic dTpwQHM=")));
}

TEST_F(AgentTest, HasLimits) {
  const std::string two_checks = R"("Checks":[{"TTL":"1s"},{"TTL":"1s"}])";
  EXPECT_EQ(enroll(two_checks), "200");
  EXPECT_THAT(enroll(R"("ID":"b",)" + two_checks),
              ::testing::StartsWith("400 Checks: the limit is 3"));
  EXPECT_EQ(enroll(R"("ID":"b")"), "200");
  EXPECT_THAT(enroll(R"("ID":"c")"), ::testing::StartsWith("400 ID: the limit is 2"));
  EXPECT_EQ(enroll(two_checks), "200");
}

TEST_F(AgentTest, RegisteringAgainKeepsChecksUnlessAskedToReplaceThem) {
  enroll(R"("Weights":{"Passing":10,"Warning":2},"Check":{"TTL":"1h"})");
  ask("PUT", "check/warn/service:web");
  enroll(R"("Weights":{"Passing":10,"Warning":3},"Check":{"TTL":"2h"})");
  EXPECT_EQ(std::pair(web().status, web().weight), std::pair(InstanceStatus::up, std::int64_t{3}));
  EXPECT_EQ(ask("PUT", "check/register", R"({"Name":"x","ServiceID":"web","TTL":"1h"})"), "200");
  enroll(R"("Tags":[])");
  EXPECT_EQ(web().status, InstanceStatus::down);
  enroll(R"("Tags":[])", "?replace-existing-checks=true");
  EXPECT_EQ(web().status, InstanceStatus::up);
  EXPECT_EQ(ask("GET", "checks"), "200 {}");
}

TEST_F(AgentTest, CountsResultsAndDeregistersWhatStaysCritical) {
  enroll(R"("Check":{"GRPC":"localhost:1/a.B","GRPCUseTLS":true,"Interval":"1ms",
            "FailuresBeforeCritical":2,"DeregisterCriticalServiceAfter":"1s"})");
  const auto probe_ends = [this](const Result<void>& result) {
    pass(1s);
    for (const auto& [id, target] : std::exchange(probes_, {})) {
      EXPECT_TRUE(target.has_tls && target.path == "a.B");
      agent_.value().on_probed(now_, id, result);
    }
  };
  const Error refused{Errc::io, "refused"};
  probe_ends({});
  probe_ends(refused);
  EXPECT_EQ(web().status, InstanceStatus::up);
  for (int i = 0; i < 60; ++i) probe_ends(refused);
  EXPECT_EQ(web().status, InstanceStatus::down);
  for (int i = 0; i < 5; ++i) probe_ends(refused);
  EXPECT_TRUE(instances_.empty() && disk_.files.empty());
}

TEST_F(AgentTest, ATtlThatStaysExpiredDeregisters) {
  enroll(R"("Check":{"TTL":"10s","Status":"passing","DeregisterCriticalServiceAfter":"5m"})");
  pass(10s);
  pass(299s);
  EXPECT_EQ(web().status, InstanceStatus::down);
  pass(1s);
  EXPECT_EQ(ask("GET", "services"), "200 {}");
}

TEST_F(AgentTest, AnApplicationThatRegistersAgainGetsItsWholeTimeToRecover) {
  const std::string check = R"("Check":{"TTL":"10s","DeregisterCriticalServiceAfter":"1m"})";
  enroll(check);
  pass(59s);
  enroll(check);
  pass(59s);
  EXPECT_EQ(ask("PUT", "check/pass/service:web"), "200");
}

TEST_F(AgentTest, ANewcomerTakesOutOnlyAnApplicationThatHasStoppedListening) {
  const Error refused{Errc::unavailable, "refused"};
  const Error unhealthy{Errc::io, "it answers 503"};
  const auto stays_after = [this](const std::vector<Result<void>>& results) {
    enroll(R"("Check":{"TCP":":80","Interval":"10s"})");
    for (const Result<void>& result : results) {
      pass(10s);
      agent_.value().on_probed(now_, probes_.back().first, result);
    }
    EXPECT_EQ(ask("PUT", "service/register", R"({"Name":"admin","Port":80})"), "200");
    ask("PUT", "service/deregister/admin");
    return agent_.value().services().at("web").successor.empty();
  };
  EXPECT_TRUE(stays_after({refused})) << "it is still starting";
  EXPECT_TRUE(stays_after({{}, unhealthy}));
  EXPECT_TRUE(stays_after({{}, refused, {}, {}, {}, {}, {}})) << "it has long been back";
  EXPECT_FALSE(stays_after({{}, refused}));
  EXPECT_FALSE(stays_after({{}, refused, {}})) << "the newcomer has answered that probe";
}

TEST_F(AgentTest, OnASharedPortOnlyACheckThatNamesItsServiceIsBelieved) {
  for (const std::string path : {"/web/", "/health", "/website"}) {
    SCOPED_TRACE(path);
    const std::string check = R"("Check":{"Interval":"1s","HTTP":"http://localhost)" + path + "\"}";
    enroll(check);
    end_probes({});
    end_probes(Error{Errc::unavailable, "refused"});
    EXPECT_EQ(ask("PUT", "service/register", R"({"Name":"admin","Port":80})"), "200");
    restart();
    end_probes({});
    EXPECT_EQ(web().status, path == "/web/" ? InstanceStatus::up : InstanceStatus::down);
    enroll(check);
    end_probes({});
    EXPECT_EQ(web().status, InstanceStatus::up);
    ask("PUT", "service/deregister/admin");
  }
}

TEST_F(AgentTest, ACloneSaysNothingAboutTheAddressesOfItsOriginal) {
  enroll(R"("ID":"named","Address":"10.0.0.1")");
  enroll(R"("ID":"other","Address":"db.example")");
  const auto image = disk_.files;
  own_hosts_ = {"10.0.0.2"};
  restart("10.0.0.2");
  EXPECT_THAT(instances_, ::testing::ElementsAre(::testing::Key("other@db.example:80")));
  disk_.files = image;
  machine_ = "clone";
  restart();
  ask("PUT", "service/deregister/other");
  EXPECT_THAT(instances_, ::testing::IsEmpty());
  agent_.value().on_addresses(now_, "", {"10.0.0.1"});
  EXPECT_EQ(instances_.at("named@10.0.0.1:80").status, InstanceStatus::up);
}

TEST_F(AgentTest, WarnsOfTheFirstFailures) {
  enroll(R"("Weights":{"Passing":9,"Warning":2},"Check":{"HTTP":"http://h/","Interval":"1s",
            "FailuresBeforeWarning":2,"FailuresBeforeCritical":4})");
  // 0 stands for an instance that is not up.
  const auto weights_after = [this](const Result<void>& result, int probes) {
    std::vector<std::int64_t> weights;
    while (std::ssize(weights) < probes) {
      end_probes(result);
      weights.push_back(web().status == InstanceStatus::up ? web().weight : 0);
    }
    return weights;
  };
  using testing::ElementsAre;
  const Error failure{Errc::io, "it answers 500"};
  EXPECT_THAT(weights_after(failure, 3), ElementsAre(0, 0, 0));
  EXPECT_THAT(weights_after({}, 1), ElementsAre(9));
  EXPECT_THAT(weights_after(failure, 5), ElementsAre(9, 2, 2, 0, 0));
  EXPECT_THAT(weights_after({}, 1), ElementsAre(9));
  EXPECT_EQ(enroll(R"("Weights":{"Passing":9},
                      "Check":{"HTTP":"http://h/","Interval":"1s","FailuresBeforeWarning":"2"})"),
            "200");
  EXPECT_THAT(weights_after({}, 1), ElementsAre(9));
}

TEST_F(AgentTest, SaysWhyACheckHasNeverPassedAndKeepsItsCountOverARestart) {
  const Error missing{Errc::io, "it answers 404"};
  enroll(R"("Check":{"TCP":":80","Interval":"1s","FailuresBeforeCritical":2})");
  for (int i = 0; i < 2; ++i) end_probes(missing);
  EXPECT_EQ(web().check_failure, "service:web: it answers 404");
  end_probes({});
  restart();
  end_probes(missing);
  EXPECT_EQ(web().status, InstanceStatus::up);
  end_probes(missing);
  restart();
  end_probes(missing);
  EXPECT_EQ(web().status, InstanceStatus::down);
}

TEST_F(AgentTest, ARestartTakesOverAListedInstanceBeforeAnyKindOfProbeHasEnded) {
  for (const std::string target : {R"("HTTP":"http://h/")", R"("TCP":":80")", R"("GRPC":"h:80")"}) {
    for (const Result<void>& result : {Result<void>(), Result<void>(Error{Errc::io, "slow"})}) {
      EXPECT_EQ(enroll(R"("Check":{"Interval":"1s",)" + target + "}"), "200");
      end_probes(result);
      Instance listed = web();
      restart();
      EXPECT_EQ(agent_.value().unprobed_instances().size(), 1U);
      const InstanceStatus saved = listed.status;
      listed.status = result ? InstanceStatus::down : InstanceStatus::up;
      agent_.value().on_still_listed(now_, listed);
      EXPECT_TRUE(instances_.empty()) << "the registry contradicts the file: " << target;
      listed.status = saved;
      agent_.value().on_still_listed(now_, listed);
      EXPECT_EQ(web().status, saved) << target;
      end_probes(Error{Errc::io, "it fails"});
      EXPECT_EQ(web().status, InstanceStatus::down) << target;
    }
  }
}

TEST_F(AgentTest, AFieldWithOneAllowedWordMayBeEmptyInAnyType) {
  for (const std::string field : {R"("Kind":)", R"("Namespace":)", R"("Partition":)"}) {
    for (const char* empty : {"\"\"", "null", "false", "0", "{}", "[]"}) {
      EXPECT_EQ(enroll(field + empty), "200") << field << empty;
    }
    EXPECT_TRUE(enroll(field + "\"other\"").starts_with("400")) << field;
  }
}

TEST_F(AgentTest, AnApplicationReturnsWithANewIdAndTheSameCheck) {
  const std::string rest =
      R"("Locality":{"Zone":"a"},"Namespace":"default","Weights":{"Passing":1000},
                              "Check":{"CheckID":"alive","TTL":"10s","Status":"passing"})";
  EXPECT_EQ(enroll(rest), "200");
  EXPECT_EQ(enroll(R"("ID":"new",)" + rest), "200");
  restart();
  pass(5s);
  EXPECT_EQ(ask("PUT", "check/pass/alive"), "200");
  pass(5s);
  EXPECT_EQ(web().status, InstanceStatus::down);
  EXPECT_EQ(instances_.at("new@10.0.0.1:80").status, InstanceStatus::up);
}

TEST_F(AgentTest, KnowsThatAServiceRunsHereIfItChecksALocalAddress) {
  for (const auto& [host, is_local] :
       {std::pair("localhost", true), {"[::1]", true}, {"10.0.0.1", true}, {"10.0.0.2", false}}) {
    ASSERT_EQ(enroll(R"("Check":{"Interval":"1s","TCP":")" + std::string(host) + R"(:80"})"),
              "200");
    EXPECT_EQ(web().runs_at_announcer, is_local) << host;
  }
}

TEST_F(AgentTest, ARestartLeavesADamagedFileAloneAndKeepsTheOthers) {
  enroll(R"("ID":"other")");
  enroll(R"("Tags":[])");
  disk_.files.begin()->second.resize(20);
  restart(/*host=*/"");
  EXPECT_EQ(instances_.size(), 1U);
  EXPECT_EQ(web().status, InstanceStatus::up);
  EXPECT_THAT(warnings_.at(0), ::testing::HasSubstr("1.service.json is damaged"));
  EXPECT_THAT(enroll(R"("ID":"other")"), ::testing::StartsWith("400 Address"));
  EXPECT_EQ(enroll(R"("ID":"other","Address":"h")"), "200");
  EXPECT_EQ(disk_.files.size(), 3U);
}

TEST_F(AgentTest, OpensTheFilesOfItsFirstRelease) {
  disk_.files["7.service.json"] =
      R"({"Address":"","BootID":"","Checks":[{"Definition":{"ttl":"30s"},"ID":"c","Name":"n",)"
      R"("Status":"passing"}],"EnableTagOverride":false,"Host":"10.0.0.1","ID":"web",)"
      R"("Maintenance":"why","Meta":{},"Name":"web","Port":80,"Tags":[]})";
  restart();
  EXPECT_EQ(web().status, InstanceStatus::draining);
  ask("PUT", "service/maintenance/web?enable=false");
  EXPECT_EQ(web().status, InstanceStatus::up);
}

}  // namespace
}  // namespace conclave::catalog
