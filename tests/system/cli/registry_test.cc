// Services that are announced and found, in real processes.

#include <algorithm>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netdb.h>
#include <sys/stat.h>

#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using test::CommandTest;
using test::Process;
using test::wait_until;
using test::Words;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class RegistryCommandTest : public CommandTest {
 protected:
  // A process that serves the test's own service as `id`: "a" at 10.0.0.1:80, and so on.
  Process& serve(const std::string& id, const Words& flags = {}, const std::string& script = "") {
    const std::string address = "10.0.0." + std::to_string(id.front() - 'a' + 1) + ":80";
    Words words{"register", name_, address, "--id", id, "--ttl", "3", "--drain", "0"};
    words.insert(words.end(), {"--check", "true"});
    words.insert(words.end(), flags.begin(), flags.end());
    if (!script.empty()) words.insert(words.end(), {"--", "sh", "-c", script});
    return conclave(std::move(words));
  }
  Process& start_alone(Words words) {
    return processes_.emplace_back(std::move(words), file("out" + std::to_string(++started_)));
  }
  std::string addresses() { return run({"discover", name_, "-w", "addr"}).output; }
  bool comes_to(const std::string& expected) {
    const bool came = wait_until([&] { return addresses() == expected; });
    EXPECT_EQ(addresses(), expected);
    return came;
  }
};

TEST_F(RegistryCommandTest, ServicesComeAndGo) {
  Process& a = serve("a", {}, "trap 'exit 7' TERM; while :; do sleep 0.05; done");
  Process& b = serve("b");
  ASSERT_TRUE(comes_to("10.0.0.1:80\n10.0.0.2:80\n")) << a.output() << b.output();
  EXPECT_THAT(run({"services"}).output, HasSubstr(name_ + "  2 of 2 get requests"));
  a.kill(SIGTERM);
  EXPECT_EQ(status_of(a), 7) << "the command's own status passes through";
  EXPECT_EQ(addresses(), "10.0.0.2:80\n") << "it is gone as soon as its process is";
  b.kill(SIGTERM);
  EXPECT_EQ(status_of(b), 0) << b.output();
  const Ended nobody = run({"discover", name_});
  EXPECT_EQ(nobody.status, 1);
  EXPECT_EQ(nobody.output, "Error: no instance is registered for " + name_ + "\n");
}

TEST_F(RegistryCommandTest, AReloadTakesNoInstanceOutOfService) {
  Process& a = serve("a", {}, "trap 'echo reloaded' HUP; echo ready; while :; do sleep 0.05; done");
  ASSERT_TRUE(comes_to("10.0.0.1:80\n"));
  ASSERT_TRUE(wait_until([&] { return a.output().find("ready") != std::string::npos; }));
  a.kill(SIGHUP);
  ASSERT_TRUE(wait_until([&] { return a.output().find("reloaded") != std::string::npos; }));
  EXPECT_EQ(addresses(), "10.0.0.1:80\n");
}

TEST_F(RegistryCommandTest, WhoIsKilledIsGoneWithItsLease) {
  serve("a");
  serve("b");
  Process& victim = serve("c", {}, "sleep 1000");
  ASSERT_TRUE(comes_to("10.0.0.1:80\n10.0.0.2:80\n10.0.0.3:80\n"));
  victim.kill(SIGKILL);
  EXPECT_TRUE(comes_to("10.0.0.1:80\n10.0.0.2:80\n"));
}

TEST_F(RegistryCommandTest, OnlyTheHealthyGetRequests) {
  const Words flags{"--check", "test -e " + file("well"), "--check-interval", "50ms", "--fall",
                    "2"};
  Process& a = serve("a", flags, "sleep 1000");
  ASSERT_TRUE(wait_until([&] { return a.output().find("is not up yet") != std::string::npos; }));
  EXPECT_THAT(run({"discover", name_}).output, HasSubstr("starting"));
  EXPECT_EQ(run({"put", "x", "1"}).status, 0);
  std::ofstream(file("well")) << "yes";
  ASSERT_TRUE(comes_to("10.0.0.1:80\n"));
  std::filesystem::remove(file("well"));
  ASSERT_TRUE(comes_to(""));
  EXPECT_THAT(run({"discover", name_}).output, HasSubstr("down"));
  std::ofstream(file("well")) << "yes";
  EXPECT_TRUE(comes_to("10.0.0.1:80\n"));
}

TEST_F(RegistryCommandTest, AnOperatorHasTheLastWord) {
  serve("a");
  ASSERT_TRUE(comes_to("10.0.0.1:80\n"));
  EXPECT_EQ(run({"override", name_, "a", "--status", "down", "--reason", "disk"}).status, 0);
  EXPECT_EQ(addresses(), "");
  EXPECT_THAT(run({"discover", name_}).output, HasSubstr("by an operator: disk"));
  EXPECT_EQ(run({"override", name_, "a", "--clear"}).status, 0);
  EXPECT_EQ(addresses(), "10.0.0.1:80\n");
  EXPECT_EQ(run({"override", name_, "a", "--clear"}).status, 1);
}

TEST_F(RegistryCommandTest, AWatcherSeesEachChange) {
  Process& watcher = conclave({"discover", name_, "--watch", "-w", "addr"});
  ASSERT_TRUE(wait_until([&] { return watcher.output() == "\n"; })) << watcher.output();
  Process& a = serve("a");
  ASSERT_TRUE(wait_until([&] { return watcher.output() == "\n10.0.0.1:80\n\n"; }))
      << watcher.output();
  a.kill(SIGTERM);
  EXPECT_TRUE(wait_until([&] { return watcher.output() == "\n10.0.0.1:80\n\n\n"; }))
      << watcher.output();
}

TEST_F(RegistryCommandTest, EtcdctlCanAnnounceToo) {
  etcdctl({"put", "+svc/" + name_ + "/old/instance", "address=10.0.0.9:5432"});
  EXPECT_EQ(addresses(), "10.0.0.9:5432\n");
  etcdctl({"put", "+svc/" + name_ + "/old/instance", "adress=10.0.0.9:5432"});
  EXPECT_THAT(run({"discover", name_}).output, StartsWith("conclave: cannot read +svc/"));
  etcdctl({"del", "+svc/" + name_ + "/old/instance"});
}

TEST_F(RegistryCommandTest, AConfigurationFollowsItsService) {
  std::ofstream(file("template"))
      << "{{#services}}{{#available}}{{address}} {{/available}}{{/services}}";
  const auto comes_to_be = [&](const std::string& text) {
    const bool came = wait_until([&] { return contents("out") == text; });
    EXPECT_EQ(contents("out"), text);
    return came;
  };
  Process& a = serve("a");
  Process& b = serve("b");
  ASSERT_TRUE(comes_to("10.0.0.1:80\n10.0.0.2:80\n"));
  Process& gateway =
      conclave({"render", file("template"), file("out"), "--service", name_, "--min", "1", "--wait",
                "10ms", "--check", "! grep -q 10.0.0.3:80 $CONCLAVE_FILE", "--exec",
                "cat $CONCLAVE_FILE >> " + file("loaded")});
  ASSERT_TRUE(comes_to_be("10.0.0.1:80 10.0.0.2:80 ")) << gateway.output();
  a.kill(SIGTERM);
  ASSERT_TRUE(comes_to_be("10.0.0.2:80 ")) << gateway.output();
  // The check refuses this one.
  serve("c");
  ASSERT_TRUE(wait_until([&] {
    return gateway.output().find("--check exited with status 1") != std::string::npos;
  })) << gateway.output();
  EXPECT_EQ(contents("out"), "10.0.0.2:80 ");
  EXPECT_EQ(contents("loaded"), "10.0.0.1:80 10.0.0.2:80 10.0.0.2:80 ");
  b.kill(SIGTERM);
}

TEST_F(RegistryCommandTest, TheLastInstancesStayInAConfiguration) {
  std::ofstream(file("template"))
      << "{{#services}}{{#available}}{{address}}{{/available}}{{/services}}";
  const Words words{"render", file("template"), file("out"), "--service",
                    name_,    "--min",          "1",         "--once"};
  Process& a = serve("a");
  ASSERT_TRUE(comes_to("10.0.0.1:80\n"));
  EXPECT_EQ(run(words).status, 0);
  a.kill(SIGTERM);
  EXPECT_EQ(status_of(a), 0);
  const Ended refused = run(words);
  EXPECT_EQ(refused.status, 1);
  EXPECT_THAT(refused.output, HasSubstr("only 0 instances of " + name_ + " get requests"));
  EXPECT_EQ(contents("out"), "10.0.0.1:80");
}

TEST_F(RegistryCommandTest, EachServiceKeepsItsLastInstances) {
  std::ofstream(file("template"))
      << "{{#services}}{{#available}}{{id}} {{/available}}{{/services}}";
  const std::string other = name_ + "-other";
  Process& a = serve("a");
  Process& x =
      conclave({"register", other, "10.0.1.1:80", "--id", "x", "--check", "true", "--drain", "0"});
  Process& gateway = conclave({"render", file("template"), file("out"), "--service",
                               name_ + "," + other, "--min", "1", "--wait", "10ms"});
  ASSERT_TRUE(wait_until([&] { return contents("out") == "a x "; })) << gateway.output();
  x.kill(SIGTERM);
  EXPECT_EQ(status_of(x), 0);
  ASSERT_TRUE(wait_until([&] {
    return gateway.output().find(other + " keeps its last instances") != std::string::npos;
  })) << gateway.output();
  serve("b");
  EXPECT_TRUE(wait_until([&] { return contents("out") == "a b x "; })) << contents("out");
  a.kill(SIGTERM);
  EXPECT_TRUE(wait_until([&] { return contents("out") == "b x "; })) << contents("out");
}

TEST_F(RegistryCommandTest, AConfigurationTakesThePlaceOfTheOldOne) {
  namespace fs = std::filesystem;
  std::ofstream(file("template")) << "{{set.text}}";
  std::ofstream(file("real")) << "old";
  fs::permissions(file("real"), fs::perms::owner_read | fs::perms::group_read);
  fs::create_symlink("real", file("out"));
  const auto render = [&](const std::string& text, const Words& more = {}) {
    Words words{"render", file("template"), file("out"), "--service",
                name_,    "--once",         "--set",     "text=" + text};
    words.insert(words.end(), more.begin(), more.end());
    return run(words);
  };
  EXPECT_EQ(render("new").status, 0);
  EXPECT_EQ(contents("real"), "new");
  EXPECT_TRUE(fs::is_symlink(file("out")));
  EXPECT_EQ(fs::status(file("real")).permissions(), fs::perms::owner_read | fs::perms::group_read);
  const Ended unloaded = render("newer", {"--exec", "false"});
  EXPECT_EQ(unloaded.status, 1);
  EXPECT_EQ(unloaded.output, "Error: --exec exited with status 1\n");
  EXPECT_EQ(contents("real"), "newer");

  fs::remove(file("out"));
  ASSERT_EQ(::mkfifo(file("out").c_str(), 0600), 0);
  Process& reader = start_alone({"/bin/cat", file("out")});
  EXPECT_EQ(render("through a pipe").status, 0);
  EXPECT_EQ(status_of(reader), 0);
  EXPECT_EQ(reader.output(), "through a pipe");
  EXPECT_TRUE(fs::is_fifo(file("out")));
}

// One bad registration must not keep nginx from those of all other services.
TEST_F(RegistryCommandTest, NginxTakesWhateverIsRegistered) {
  const std::string nginx = CONCLAVE_PEERS_DIR "/../sbin/nginx";
  if (!std::filesystem::exists(nginx)) GTEST_SKIP() << "there is no " << nginx;
  addrinfo* found = nullptr;
  if (::getaddrinfo("nosuch.invalid", nullptr, nullptr, &found) != EAI_NONAME) {
    GTEST_SKIP() << "no name server answers";
  }
  const Words names{name_ + ".v1", name_ + "_v1", name_ + " v1", "x" + name_, "X" + name_};
  std::string services = name_;
  for (const std::string& name : names) {
    services += "," + name;
    EXPECT_EQ(run({"put", "+svc/" + name + "/a/instance", "address=10.0.0.1:80"}).status, 0);
  }
  EXPECT_EQ(run({"put", "+svc/" + name_ + "/bad/instance", "address=nosuch.invalid:80"}).status, 0);
  std::string text = run({"render", "nginx", "--show"}).output;
  const std::string folder = directory_.path();
  std::string paths;
  for (const char* kind : {"client_body", "proxy", "fastcgi", "uwsgi", "scgi"}) {
    paths += std::string(kind) + "_temp_path " + folder + "/" + kind + ";\n";
  }
  text.insert(text.find("  access_log"), paths);
  std::ofstream(file("template")) << "pid " << folder << "/pid;\n" << text;
  const Ended ended = run({"render", file("template"), file("out"), "--service", services, "--once",
                           "--set", "port=" + std::to_string(test::free_port()), "--check",
                           nginx + " -t -e " + file("log") + " -c $CONCLAVE_FILE"});
  EXPECT_EQ(run({"del", "+svc/", "--prefix"}).status, 0);
  EXPECT_EQ(ended.status, 0) << ended.output << contents("log");
  EXPECT_THAT(ended.output, HasSubstr("/bad is left out: nosuch.invalid has no address"));
}

TEST_F(RegistryCommandTest, OfTwoRendersEachInstallsOnlyWhatItHasChecked) {
  const auto render_until_check = [&](const std::string& text) -> Process& {
    std::ofstream(file(text)) << text;
    const std::string check =
        "echo checking; while test -e " + file(text) + "; do sleep 0.05; done";
    Process& render = conclave({"render", file(text), file("out"), "--once", "--check", check});
    EXPECT_TRUE(wait_until([&] { return render.output().ends_with("checking\n"); }));
    return render;
  };
  Process& first = render_until_check("checked");
  render_until_check("unchecked");
  std::filesystem::remove(file("checked"));
  EXPECT_EQ(status_of(first), 0) << first.output();
  EXPECT_EQ(contents("out"), "checked");
}

TEST_F(RegistryCommandTest, AReloadThatHangsIsEnded) {
  const Ended hung = run({"render", "nginx", file("out"), "--once", "--exec", "sleep 1000",
                          "--exec-timeout", "100ms"});
  EXPECT_EQ(hung.status, 1);
  EXPECT_THAT(hung.output, HasSubstr("--exec took longer than --exec-timeout"));
}

TEST_F(RegistryCommandTest, ATemplateIsNotOverwritten) {
  std::ofstream(file("template")) << "{{set.a}}";
  EXPECT_NE(run({"render", file("template"), file("template"), "--once"}).status, 0);
  EXPECT_EQ(contents("template"), "{{set.a}}");
}

TEST_F(RegistryCommandTest, RepeatedFlagsAndNamesWithDotsReachTheTemplate) {
  serve("a", {"--meta", "tier=1", "--meta", "git.commit=2"});
  ASSERT_TRUE(comes_to("10.0.0.1:80\n"));
  std::ofstream(file("template"))
      << "{{#services}}{{#available}}{{metadata.tier}}{{metadata.git.commit}}{{/available}}"
         "{{/services}}{{set.db.host}}{{set.db.port}}";
  run({"render", file("template"), file("out"), "--once", "--service", name_, "--set", "db.host=3",
       "--set", "db.port=4"});
  EXPECT_EQ(contents("out"), "1234");
}

TEST_F(RegistryCommandTest, AConfigurationFollowsKeys) {
  std::ofstream(file("template")) << "{{#keys}}{{name}}={{value}};{{/keys}}";
  EXPECT_EQ(run({"put", name_ + "/limit", "7"}).status, 0);
  conclave({"render", file("template"), file("out"), "--prefix", name_ + "/", "--wait", "10ms"});
  ASSERT_TRUE(wait_until([&] { return contents("out") == "limit=7;"; })) << contents("out");
  EXPECT_EQ(run({"put", name_ + "/rate", "9"}).status, 0);
  EXPECT_TRUE(wait_until([&] { return contents("out") == "limit=7;rate=9;"; })) << contents("out");
}

TEST_F(RegistryCommandTest, WrongInputIsOneClearError) {
  std::ofstream(file("wrong")) << "{{#services}}";
  const std::vector<std::pair<Words, std::string>> cases = {
      {{"register", "web", "here"}, "address \"here\" is no address"},
      {{"register", "web", "h:1", "--weight", "300"}, "weight must be from 0 to 256"},
      {{"register", "web", "h:1", "--meta", "x"}, "--meta takes NAME=VALUE"},
      {{"register", "web", "h:1", "--check", "tcp://h"}, "--check: "},
      {{"register", "web", "h:1", "--check", "true", "--rise", "0"}, "--rise is a number"},
      {{"register", "web", "h:1", "--skydns", "a b"}, "--skydns must be a name"},
      {{"register", "web", "999.1.1.1:80"}, "address \"999.1.1.1:80\" is no address"},
      {{"register", "web", "h:1", "--rise", "0"}, "--rise is a number"},
      {{"register", "web", "h:1", "--ttl", "500ms"}, "--ttl is at least 1 s"},
      {{"discover", "web", "-w", "xml"}, "--write-out is here"},
      {{"discover", "web", "--endpoints", "https://h:1", "--cacert", directory_.path()},
       directory_.path().string() + ": cannot be read"},
      {{"discover", "web", "--copy", "/nowhere/copy"}, "cannot write"},
      {{"discover", "web", "--copy", file("wrong")}, file("wrong") + " is something else"},
      {{"render", file("wrong"), file("out")}, file("wrong") + ": "},
      {{"render", "/nowhere", file("out")}, "cannot read the template /nowhere"},
      {{"render", "nginx", "/sys/out"}, "cannot write /sys/out"},
      {{"render", "nginx", "/nowhere/out"}, "cannot write /nowhere/out"},
      {{"render", "nginx", directory_.path()}, "cannot write " + directory_.path().string()},
      {{"render", directory_.path(), file("out")}, "cannot read the template"},
      {{"render", "nginx", file("out"), "--min", "-1"}, "--min must not be below 0"},
      {{"override", "web", "a"}, "override takes --status or --weight"},
      {{"override", "web", "a", "--status", "UP"}, "status must be starting, up"},
  };
  for (const auto& [words, error] : cases) {
    const Ended ended = run(words);
    EXPECT_NE(ended.status, 0) << error;
    EXPECT_THAT(ended.output, StartsWith("Error: " + error));
    EXPECT_EQ(std::count(ended.output.begin(), ended.output.end(), '\n'), 1) << ended.output;
  }
  EXPECT_EQ(
      status_of(conclave({"register", "web", "h:1", "--check", "true", "--", "/nowhere/program"})),
      127);
}

// With a store of its own, which goes away.
class AwayStoreTest : public RegistryCommandTest {
 protected:
  void SetUp() override {
    RegistryCommandTest::SetUp();
    if (IsSkipped()) return;
    store_.emplace();
    ASSERT_TRUE(wait_until([&] {
      return status_of(at_store({"endpoint", "health"})) == 0;
    })) << store_->log();
  }
  Process& at_store(Words words) {
    words.insert(words.end(), {"--endpoints", store_->endpoint(), "--command-timeout", "1s"});
    return conclave(std::move(words));
  }

  std::optional<test::StoreServer> store_;
};

TEST_F(AwayStoreTest, AProcessEndsWithoutIt) {
  Process& served = at_store({"register", name_, "10.0.0.1:80", "--check", "true", "--drain", "0"});
  ASSERT_TRUE(says(served, "is registered")) << served.output();
  store_->pause();
  const auto begun = std::chrono::steady_clock::now();
  served.kill(SIGTERM);
  status_of(served);
  // One second for each of two steps, and some for a loaded machine.
  EXPECT_LT(std::chrono::steady_clock::now() - begun, std::chrono::seconds(5)) << served.output();
  store_->kill(SIGCONT);
}

TEST_F(AwayStoreTest, WhoGoesOnWaitsForIt) {
  std::ofstream(file("template")) << "rendered";
  store_->pause();
  const std::vector<Words> lines = {{"discover", name_, "--watch"},
                                    {"render", file("template"), file("out")},
                                    {"render", file("template"), file("keys"), "--prefix", "a"},
                                    {"dns", "--listen", "127.0.0.1:0"},
                                    {"mirror", "a", "--to", file("copy/")}};
  std::vector<Process*> waiting;
  for (const Words& words : lines) waiting.push_back(&at_store(words));
  for (const Process* process : waiting) {
    EXPECT_TRUE(
        says(*process, process == waiting.back() ? "does not answer" : "waiting for the cluster"))
        << process->output();
  }
  for (const Words& words :
       {Words{"discover", name_}, Words{"mirror", "a", "--once", "--to", file("x/")},
        Words{"render", file("template"), file("out"), "--once"}}) {
    EXPECT_EQ(status_of(at_store(words)), 122) << words.front();
  }
  store_->kill(SIGCONT);
  EXPECT_TRUE(says(*waiting[3], "answers for conclave.internal")) << waiting[3]->output();
  EXPECT_TRUE(says(*waiting[4], "has all 0 keys")) << waiting[4]->output();
  EXPECT_TRUE(wait_until([&] { return contents("out") + contents("keys") == "renderedrendered"; }));
}

TEST_F(AwayStoreTest, TheAgeOfTheLastAnswerIsShown) {
  const std::string copy = file("services");
  Process& watcher = at_store({"services", "--watch", "-w", "json", "--copy", copy});
  Process& dns = at_store({"dns", "--listen", "127.0.0.1:0"});
  ASSERT_TRUE(says(watcher, "\"live\":true")) << watcher.output();
  ASSERT_TRUE(says(dns, "answers for")) << dns.output();
  ASSERT_TRUE(wait_until([&] { return std::filesystem::exists(copy); }));
  store_->pause();
  EXPECT_TRUE(says(watcher, "\"live\":false")) << watcher.output();
  EXPECT_TRUE(says(dns, "what is known of it is ")) << dns.output();
  std::filesystem::copy_file(copy, file("copy"));
  std::ofstream(file("template")) << "x";
  Process& render = at_store({"render", file("template"), file("out"), "--copy", file("copy")});
  EXPECT_TRUE(says(render, "what is known of it is ")) << "it began with the copy";
  Process& other = at_store({"discover", name_, "--copy", file("copy")});
  EXPECT_EQ(status_of(other), 122);
  EXPECT_THAT(other.output(), HasSubstr("is a copy of other services"));
  store_->kill(SIGCONT);
  EXPECT_TRUE(says(watcher, "answers again")) << watcher.output();
  EXPECT_TRUE(says(dns, "answers again")) << dns.output();
}

}  // namespace
}  // namespace conclave
