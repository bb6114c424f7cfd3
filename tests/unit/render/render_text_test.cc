#include "conclave/render/render_text.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <kainjow/mustache.hpp>

#include "conclave/render/gateway_templates.h"
#include "conclave/render/names.h"
#include "conclave/render/progress.h"
#include "conclave/render/rules.h"
#include "conclave/render/template.h"

namespace conclave::render {
namespace {

using ::testing::HasSubstr;

Result<Filled> filled(const std::string& text, const RenderInput& input) {
  const auto parsed = Template::parse(
      text, input.keys != nullptr ? Template::Data::keys : Template::Data::services);
  if (!parsed) return parsed.error();
  return parsed->fill(input);
}

Result<std::string> fill(const std::string& text, const RenderInput& input) {
  const Result<Filled> made = filled(text, input);
  if (!made) return made.error();
  return made->text;
}

RenderInput two_services() {
  const auto known = [](Instance instance) {
    return std::make_shared<const KnownInstance>(KnownInstance{.instance = std::move(instance)});
  };
  DirectoryView::Services services;
  services["web api"] = std::make_shared<const ServiceView>(std::vector<InstancePointer>{
      known({.id = "a", .address = "[::1]:80", .metadata = {{"path", "/v2"}}}),
      known({.id = "b", .address = "h:81", .status = InstanceStatus::draining})});
  services["db"] = std::make_shared<const ServiceView>(std::vector<InstancePointer>{
      known({.id = "c", .address = "h:82", .status = InstanceStatus::down})});
  return {.view = std::make_shared<const DirectoryView>(1, std::move(services),
                                                        std::vector<std::string>())};
}

TEST(RenderText, FillsInServicesAndInstances) {
  RenderInput input = two_services();
  input.values = {{"port", "80"}};
  EXPECT_EQ(fill("{{#services}}{{label}}:{{#available}} {{host}} {{port}} {{metadata.path}}"
                 "{{/available}}{{^available}} nobody{{/available}}; {{/services}}{{set.port}}",
                 input)
                .value(),
            "db: nobody; web..20api: ::1 80 /v2; 80");
  input.services = {"web api", "new"};
  EXPECT_EQ(
      fill("{{#services}}{{name}}{{#instances}} {{id}}{{/instances}};{{/services}}", input).value(),
      "web api a b;new;");
}

std::shared_ptr<const DirectoryView> view_of(
    const std::map<std::string, std::vector<std::string>>& addresses) {
  DirectoryView::Services services;
  for (const auto& [name, instances] : addresses) {
    std::vector<InstancePointer> known;
    for (const std::string& address : instances) {
      known.push_back(std::make_shared<const KnownInstance>(
          KnownInstance{.instance = {.service = name, .id = address, .address = address}}));
    }
    services[name] = std::make_shared<const ServiceView>(std::move(known));
  }
  return std::make_shared<const DirectoryView>(1, std::move(services), std::vector<std::string>());
}

std::string addresses_in(const std::shared_ptr<const DirectoryView>& view) {
  return fill("{{#services}}{{name}}:{{#available}} {{address}}{{/available}};{{/services}}",
              {.view = view})
      .value();
}

TEST(RenderText, NoTwoServicesShareALabel) {
  std::map<std::string, std::vector<std::string>> services;
  for (const char* name : {"api_v1", "api.v1", "api v1", "api..20v1", "api. v1", "api..v1", "api.",
                           ".", "..", "API_v1", "api:v1", "..2e", "é"}) {
    services[name] = {};
  }
  for (const char* label : {"label", "small_label"}) {
    const std::string made = fill("{{#services}}{{" + std::string(label) + "}}\n{{/services}}",
                                  {.view = view_of(services)})
                                 .value();
    std::istringstream lines(made);
    std::set<std::string> labels;
    for (std::string line; std::getline(lines, line);) {
      EXPECT_EQ(line.find_first_of(" :/"), std::string::npos) << line;
      EXPECT_TRUE(line != "." && line != "..") << "means something else in a path";
      labels.insert(line);
    }
    EXPECT_EQ(labels.size(), services.size()) << made;
    EXPECT_TRUE(labels.contains("api.v1") && labels.contains("api_v1")) << "as people write them";
  }
}

TEST(RenderText, NamesWithoutAnAddressAreLeftOut) {
  const RenderInput input{.view =
                              view_of({{"a", {"h:1", "10.0.0.1:1", "[::1]:1"}}, {"b", {"g:1"}}})};
  EXPECT_EQ(named_hosts(input), (std::set<std::string>{"g", "h"}));
  EXPECT_EQ(named_hosts({.view = view_of({{"a", {"10.0.0.7.:1"}}})}),
            std::set<std::string>{"10.0.0.7."});
  const AdjustedView rest = without_hosts(input.view, {"h"});
  EXPECT_EQ(addresses_in(rest.view), "a: 10.0.0.1:1 [::1]:1;b: g:1;");
  EXPECT_EQ(rest.notes, std::vector<std::string>{"a/h:1 is left out: h has no address"});
}

TEST(RenderText, EachServiceKeepsItsLastInstances) {
  LastInstances last(2);
  const auto full =
      view_of({{"one", {"a:1", "b:1"}}, {"two", {"c:1", "d:1", "e:1"}}, {"new", {"f:1"}}});
  EXPECT_EQ(last.add_to(full).view, full);
  last.written(*full);
  const auto fewer = view_of({{"one", {"a:1", "x:1"}}, {"two", {"e:1"}}});
  const AdjustedView kept = last.add_to(fewer);
  EXPECT_EQ(addresses_in(kept.view), "one: a:1 x:1;two: c:1 d:1 e:1;");
  EXPECT_EQ(kept.notes, std::vector<std::string>{
                            "two keeps its last instances: only 1 get requests, and --min is 2"});
  last.written(*fewer);
  EXPECT_EQ(addresses_in(last.add_to(view_of({{"two", {"y:1"}}})).view),
            "one: a:1 x:1;two: c:1 d:1 e:1 y:1;")
      << "a new one is there at once";
  const auto enough = view_of({{"one", {"a:1", "b:1"}}, {"two", {"y:1", "z:1"}}});
  EXPECT_EQ(last.add_to(enough).view, enough);
  EXPECT_EQ(LastInstances(0).add_to(fewer).view, fewer);
}

TEST(RenderText, FillsInKeys) {
  const Values keys{{"limit", "<7>"}, {"x/y", ""}};
  const RenderInput input{.prefix = "app/", .keys = &keys};
  EXPECT_EQ(fill("{{#keys}}{{name}}={{value}}\n{{/keys}}{{value.limit}}\n", input).value(),
            "limit=<7>\nx/y=\n<7>\n");
}

TEST(RenderText, AWrongTemplateIsRefused) {
  const auto wrong = fill("{{#services}} {{name}}", {});
  ASSERT_FALSE(wrong);
  EXPECT_EQ(wrong.error().code, Errc::invalid_argument);
  EXPECT_NE(wrong.error().message, "");
}

TEST(RenderText, TheGatewaysGetWhoGetsRequests) {
  RenderInput input = two_services();
  input.values = {{"port", "8081"}};
  for (const char* name : {"nginx", "haproxy", "caddy"}) {
    const std::string text = fill(std::string(built_in_template(name).value()), input).value();
    EXPECT_THAT(text, HasSubstr("[::1]:80"));
    EXPECT_THAT(text, HasSubstr("8081"));
    EXPECT_THAT(text, Not(HasSubstr("8080")));
    EXPECT_THAT(text, Not(HasSubstr("h:81")));
    EXPECT_THAT(text, Not(HasSubstr("{{")));
  }
  EXPECT_FALSE(built_in_template("apache"));
}

TEST(RenderText, NothingInTheStoreAddsADirective) {
  const auto text_with = [](std::string_view name, const std::string& word) {
    DirectoryView::Services services;
    const Instance instance{
        .id = word, .address = "h:1", .zone = word, .version = word, .metadata = {{word, word}}};
    services[word] = std::make_shared<const ServiceView>(std::vector<InstancePointer>{
        std::make_shared<const KnownInstance>(KnownInstance{.instance = instance})});
    const auto view =
        std::make_shared<const DirectoryView>(1, services, std::vector<std::string>());
    std::string text =
        fill(std::string(built_in_template(name).value_or("")), {.view = view}).value();
    std::erase_if(
        text, [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.'; });
    return text;
  };
  for (const BuiltInTemplate& each : built_in_templates()) {
    const std::string_view name = each.name;
    const std::string plain = text_with(name, "a");
    EXPECT_NE(plain, "");
    for (const char c : std::string(" \t\r\n;{}#\"'\\$%*()[]<>`~=,|&@/\x85")) {
      EXPECT_EQ(text_with(name, std::string("a") + c + "b"), plain) << name << " with " << c;
      const bool may_be_in_address = c == '%';
      EXPECT_EQ(parse_host_port(std::string("a") + c + "b:1").has_value(), may_be_in_address) << c;
    }
  }
}

TEST(RenderText, ANameThatTheDataCanNeverHaveIsAnErrorWithItsLine) {
  const Values keys{{"a", "1"}};
  const std::vector<std::pair<std::string, bool>> wrong = {
      {"{{#services}}{{#available}}{{adress}}{{/available}}{{/services}}", false},
      {"{{#services}}{{#availabel}}x{{/availabel}}{{/services}}", false},
      {"{{^servics}}x{{/servics}}", false},
      {"{{#services}}{{address}}{{/services}}", false},
      {"{{#services}}{{^available}}{{address}}{{/available}}{{/services}}", false},
      {"{{#services}}{{name.first}}{{/services}}", false},
      {"{{#services}}{{available}}{{/services}}", false},
      {"{{#services}}{{#instances}}{{#metadata.path}}{{adress}}{{/metadata.path}}{{/instances}}"
       "{{/services}}",
       false},
      {"{{range service \"web\"}}", false},
      {"{{{nothing}}}", false},
      {"{{> part}}", false},
      {"{{}}", false},
      {"{{sett.port}}", false},
      {"{{#services}}", false},
      {"{{#services}}{{/services}}", true},
      {"{{values.a}}", true},
      {"{{#keys}}{{valeu}}{{/keys}}", true},
      {"{{#value.a}}{{nmae}}{{/value.a}}", true},
  };
  for (const auto& [text, has_keys] : wrong) {
    const auto made =
        fill("one\r\ntwo\n" + text, has_keys ? RenderInput{.keys = &keys} : two_services());
    ASSERT_FALSE(made) << text;
    EXPECT_THAT(made.error().message, ::testing::StartsWith("line 3: ")) << text;
  }
  EXPECT_FALSE(fill(std::string("\xff\xfe{\0{\0", 6), {}));
  EXPECT_EQ(fill("\xef\xbb\xbfx", {}).value(), "x");
}

TEST(RenderText, ValuesOfSetAndKeysMayBeAbsent) {
  const std::string text =
      "a{{set.extra}}{{#set.port}}:{{set.port}}{{/set.port}}{{#keys}}{{name}}{{/keys}}{{value.b}};";
  const Filled made = filled(text, two_services()).value();
  EXPECT_EQ(made.text, "a;");
  const Template parsed = Template::parse(text, Template::Data::services).value();
  EXPECT_THAT(parsed.warnings({}), ::testing::ElementsAre(HasSubstr("\"set.extra\"")));
  EXPECT_TRUE(parsed.warnings({{"extra", ""}}).empty());
  // To forget --prefix must not empty a file that has keys.
  EXPECT_FALSE(check_lists(made, "old", {.lists = {{"key that begins with \"a/\"", true}}}));
  EXPECT_FALSE(check_values(made, "old", {.present_keys = {"b"}}));
}

RenderInput one_service(const std::vector<Instance>& instances) {
  std::vector<InstancePointer> known;
  known.reserve(instances.size());
  for (const Instance& instance : instances) {
    known.push_back(std::make_shared<const KnownInstance>(KnownInstance{.instance = instance}));
  }
  DirectoryView::Services services;
  services["web"] = std::make_shared<const ServiceView>(std::move(known));
  return {.view = std::make_shared<const DirectoryView>(1, std::move(services),
                                                        std::vector<std::string>())};
}

TEST(RenderText, AnEmptyZoneOrVersionCanHaveADefault) {
  const RenderInput input = one_service({{.id = "a", .address = "h:1", .zone = "rack"},
                                         {.id = "b", .address = "h:2", .version = "2"}});
  EXPECT_EQ(fill("{{#services}}{{#instances}}{{#zone}}in {{.}}{{/zone}}{{^zone}}anywhere{{/zone}} "
                 "{{version}}{{^version}}0{{/version}};{{/instances}}{{/services}}",
                 input)
                .value(),
            "in rack 0;anywhere 2;");
}

TEST(RenderText, CaddyGetsWeightsAsRepeatedAddresses) {
  const auto counts = [](const char* name, std::int64_t first, std::int64_t second) {
    const RenderInput input = one_service({{.id = "a", .address = "a:1", .weight = first},
                                           {.id = "b", .address = "b:1", .weight = second}});
    std::istringstream words(fill(std::string(built_in_template(name).value()), input).value());
    std::map<std::string, int> seen;
    for (std::string word; words >> word;) ++seen[word];
    EXPECT_FALSE(seen.contains("weighted_round_robin")) << "Caddy 2.6 refuses it";
    return std::pair(seen["a:1"], seen["b:1"]);
  };
  for (const char* name : {"caddy", "caddy-upstreams"}) {
    EXPECT_EQ(counts(name, 100, 100), std::pair(1, 1));
    EXPECT_EQ(counts(name, 100, 10), std::pair(10, 1));
    EXPECT_EQ(counts(name, 256, 3), std::pair(256, 3));
    EXPECT_EQ(counts(name, 100, 0), std::pair(1, 0));
  }
  std::vector<Instance> many(1000, {.address = "a:1", .weight = 256});
  many.front().weight = 1;
  const auto service = one_service(many).view->service("web");
  const std::vector<InstancePointer> items = repeated_by_weight(service->available());
  EXPECT_LE(items.size(), 5000U);
  EXPECT_EQ(std::ranges::count(items, service->available().front()), 1);
}

TEST(RenderRules, OnlyALastingFailureOrAHangCountsAsStuck) {
  const auto at = [](int seconds) { return Instant() + std::chrono::seconds(seconds); };
  Progress progress;
  for (const int second : {0, 11}) {
    progress.begin_round(at(second));
    progress.end_round(at(second), Error{Errc::refused, "a typo"});
  }
  EXPECT_EQ(progress.why_stuck(at(14)), "");
  EXPECT_EQ(progress.why_stuck(at(15)), "a typo");
  progress.begin_round(at(21));
  progress.end_round(at(21), {});
  EXPECT_EQ(progress.why_stuck(at(100)), "");
  progress.begin_round(at(100));
  EXPECT_EQ(progress.why_stuck(at(129)), "");
  EXPECT_THAT(progress.why_stuck(at(130)), HasSubstr("does not end"));
}

TEST(RenderRules, ATemplateThatWasCutOffEmptiesNoFile) {
  const auto is_taken = [](const std::string& text, const std::optional<std::string>& old) {
    return check_template(Template::parse(text, Template::Data::services).value(), old).has_value();
  };
  for (const std::string& text : {std::string(), std::string(" \n"), std::string(9, '\0'),
                                  std::string("# head\n{"), std::string("{{! comment }}")}) {
    EXPECT_FALSE(is_taken(text, "# head\nserver a;\n")) << text;
    EXPECT_TRUE(is_taken(text, std::nullopt)) << text;
    EXPECT_TRUE(is_taken(text, "")) << text;
  }
  EXPECT_TRUE(is_taken("return 503;\n", "server a;\n"));
  EXPECT_TRUE(is_taken("return 503;\n", "return 503;\n"));
  EXPECT_TRUE(is_taken("{{#services}}{{name}}{{/services}}", "web"));
  const std::string optional = "# head\n{{#set.debug}}debug on;\ntrace on;\n{{/set.debug}}";
  EXPECT_TRUE(is_taken(optional + "\n", "# head\ndebug on;\ntrace on;\n"))
      << "only --set has changed";
  EXPECT_FALSE(is_taken(optional + "# servers\n", "# head\n# servers\nserver a;\n"));
}

// Files that were made with the library must not change.
TEST(RenderText, WritesWhatTheLibraryWrites) {
  using kainjow::mustache::data;
  const Values keys{{"a", "1"}, {"db.host", "h"}, {"e", ""}};
  data list{data::type::list};
  for (const auto& [name, value] : keys) {
    data key("name", name);
    key.set("value", value);
    list << key;
  }
  data values("db", data("host", "h"));
  values.set("a", "1");
  values.set("e", "");
  data root("keys", list);
  root.set("value", values);
  for (const char* text :
       {"{{#keys}}\n  {{name}} {{value}} {{value.a}}\n {{/keys}} \nend",
        "{{#keys}}\r\n{{value}}\r\n{{/keys}}\r\n{{! comment }}\n\n",
        "a\n{{#value.no}}\nx\n{{/value.no}}\nb\n{{^value.no}}\ny\n{{/value.no}}\n",
        "{{#value.e}}[{{.}}]{{/value.e}}{{^value.e}}no{{/value.e}}\n{{^keys}}\n{{/keys}}\n",
        "{{#value}}{{a}}{{#db}}{{host}}{{a}}{{/db}}{{db.host}}{{no}}{{/value}}",
        "{{=<% %>=}}{{<%value.db.host%>}} <%&value.a%> <%value.no%>."}) {
    EXPECT_EQ(fill(text, {.keys = &keys}).value(), kainjow::mustache::mustache(text).render(root))
        << text;
  }
}

TEST(RenderRules, AValueThatTheFileHadMustStillBeThere) {
  const Values keys{{"user", "u"}};
  const Filled made =
      filled("user {{value.user}}\npass {{value.pass}};\n", {.keys = &keys}).value();
  EXPECT_EQ(made.present_keys, std::set<std::string>{"user"});
  const std::string other = "user v\npass ; # edited\n";
  struct Case {
    std::optional<std::string> old;
    Record record;
    bool is_written;
  };
  for (const Case& one : std::vector<Case>{
           {std::nullopt, {.present_keys = {"pass"}}, true},
           {"", {.present_keys = {"pass"}}, true},
           {other, {.digests = {digest_of(other)}, .missing_keys = {"pass"}}, true},
           {"anything", {.present_keys = {"pass"}}, false},
           {"user v\npass ;\n", {}, true},
           {"user u\npass secret;\n", {}, false},
           {"anything", {}, true},
       }) {
    EXPECT_EQ(check_values(made, one.old, Record::decode(one.record.encode())).has_value(),
              one.is_written)
        << one.old.value_or("no file");
  }
  const Filled shared = filled("pass={{value.pass}} user={{value.user}}", {.keys = &keys}).value();
  EXPECT_TRUE(check_values(shared, "pass= user=v", {}));
  EXPECT_FALSE(check_values(shared, "pass=secret user=v", {}));
  const Filled hollow = filled("pass {{value.pass}}", {.keys = &keys}).value();
  const Record own{.digests = {digest_of("user u")}, .present_keys = {"user"}};
  EXPECT_FALSE(check_values(hollow, "user u", own));
  const Filled asked =
      filled("{{#value.pass}}{{value.pass}}{{/value.pass}}", {.keys = &keys}).value();
  EXPECT_TRUE(check_values(asked, "secret", {.present_keys = {"pass"}}));
}

TEST(RenderRules, AHoleThatBeginsALineIsKnownByTheEndOfIt) {
  const Values keys{{"user", "u"}};
  const auto made = [&keys](const std::string& line) {
    return filled("user {{value.user}}\n" + line + "\n", {.keys = &keys}).value();
  };
  for (const char* line :
       {"{{value.a}}", "  {{value.a}};", "- \"{{value.a}}\"", "{{value.a}} db"}) {
    EXPECT_TRUE(check_values(made(line), "by hand\n  x;\n- \"y\"\n", {})) << line;
  }
  const Filled host = made("{{value.a}} db");
  EXPECT_FALSE(check_values(host, "10.0.0.1 db\r\n", {}));
  EXPECT_TRUE(check_values(host, "user v\n db", {}));
  const Filled bare = made("{{value.a}}");
  EXPECT_FALSE(check_values(bare, "edited", {.present_keys = {"a"}}));
  const std::string own = "user u\n\nsecret\n";
  EXPECT_TRUE(check_values(bare, own, {.digests = {digest_of(own)}, .present_keys = {"user"}}));
  const Record before_a_typo{.digests = {digest_of(own)}, .present_keys = {"user", "aa"}};
  EXPECT_FALSE(check_values(bare, own, before_a_typo));
}

TEST(RenderText, HaproxyGetsAtMost500SparesFromAllOverTheList) {
  for (const int count : {1, 500, 501, 1700}) {
    std::vector<InstancePointer> instances;
    for (int i = 0; i < count; ++i) {
      const std::string id = std::to_string(10000 + i);
      instances.push_back(std::make_shared<const KnownInstance>(
          KnownInstance{.instance = {.id = id, .address = "h:" + id}}));
    }
    DirectoryView::Services services;
    services["web"] = std::make_shared<const ServiceView>(instances);
    RenderInput input{
        .view = std::make_shared<const DirectoryView>(1, services, std::vector<std::string>())};
    input.values = {{"spare", "yes"}};
    for (const char* name : {"haproxy", "haproxy-backends"}) {
      std::istringstream lines(fill(std::string(built_in_template(name).value()), input).value());
      int servers = 0;
      int spares = 0;
      for (std::string line; std::getline(lines, line);) {
        if (!line.ends_with(" backup no-check")) {
          if (line.starts_with("  server ")) ++servers;
          continue;
        }
        ++spares;
        ASSERT_NEAR(spares, servers * std::min(1.0, 500.0 / count), 1.001) << name;
      }
      EXPECT_EQ(servers, count) << name;
      EXPECT_EQ(spares, std::min(count, 500)) << name;
    }
  }
}

TEST(RenderRules, OnlyItsOwnTextIsReplacedWithoutACopy) {
  const Record record{.digests = {digest_of("own")}};
  EXPECT_FALSE(needs_backup("new", "new", {}));
  EXPECT_FALSE(needs_backup("new", std::nullopt, {}));
  EXPECT_FALSE(needs_backup("new", "", {}));
  EXPECT_FALSE(needs_backup("new", "own", record));
  EXPECT_TRUE(needs_backup("new", "own, edited", record));
  EXPECT_TRUE(needs_backup("new", "own", {}));
}

TEST(RenderRules, TheFirstSuccessAfterAnEndedReloadIsNotTrusted) {
  const Reload late{.may_be_late = true};
  EXPECT_EQ(after_exec({}, {}), Reload{.is_done = true});
  EXPECT_EQ(after_exec(late, {}), Reload());
  EXPECT_EQ(after_exec({}, Error{Errc::timed_out, ""}), late);
  EXPECT_EQ(after_exec({}, Error{Errc::cancelled, ""}), late);
  EXPECT_EQ(after_exec({}, Error{Errc::refused, ""}), Reload());
  EXPECT_EQ(after_exec(late, Error{Errc::refused, ""}), late);
}

TEST(RenderRules, ARefusedReloadWaitsEverLongerButANewFileOnly30Seconds) {
  using namespace std::chrono_literals;
  Instant now{};
  BackOff back_off;
  EXPECT_FALSE(back_off.waits(now));
  EXPECT_FALSE(BackOff{.has_new_file = true}.waits(now));
  for (const auto pause : {1min, 2min, 4min, 5min, 5min}) {
    back_off = back_off.after_refusal(now);
    EXPECT_TRUE(back_off.waits(now + pause - 1s));
    EXPECT_FALSE(back_off.waits(now + pause));
    back_off.has_new_file = true;
    EXPECT_TRUE(back_off.waits(now + 29s));
    EXPECT_FALSE(back_off.waits(now + 30s));
    now += pause;
  }
}

TEST(RenderRules, ATypoEmptiesNoFile) {
  const Record web = Record::decode(Record{.lists = {{"web", true}}}.encode());
  EXPECT_FALSE(check_lists({.lists = {{"wbe", false}}}, "old", web));
  EXPECT_FALSE(check_lists({.lists = {{"wbe", false}}}, "old", {.digests = {digest_of("old")}}));
  EXPECT_TRUE(check_lists({.lists = {{"web", false}}}, "a package's own", {}));
  EXPECT_TRUE(check_lists({.lists = {{"wbe", false}}}, std::nullopt, {}));
  EXPECT_TRUE(check_lists({.lists = {{"web", false}}}, "old", web));
  EXPECT_TRUE(check_lists({.lists = {{"web", true}, {"next", false}}}, "old", web));
}

TEST(RenderText, OneServiceWithKeysAsJson) {
  const Values keys{{"a", "\"\n"}};
  RenderInput input = two_services();
  input.keys = &keys;
  const auto text = Template::parse(
      "{{#service.web api}}[{{#instances}}{{json id}}{{^last}},"
      "{{/last}}{{/instances}}]{{/service.web api}}{{json value.a}}",
      Template::Data::both);
  EXPECT_EQ(text.value().fill(input).value().text, R"(["a","b"]"\"\n")");
}

TEST(RenderText, KeptPiecesChangeNoText) {
  for (const std::string_view source :
       {built_in_template("nginx").value(), built_in_template("caddy").value(),
        std::string_view("[{{#services}}{{caseless_label}}{{^last}},{{/last}}{{/services}}]")}) {
    const Template text = Template::parse(source, Template::Data::services).value();
    Template::Fragments fragments;
    DirectoryView::Services services;
    for (const std::string name : {"B", "c", "A", "b", "c"}) {
      services[name] =
          view_of({{name, {"h:" + std::to_string(services.size() + 1)}}})->service(name);
      const RenderInput input{
          .view = std::make_shared<const DirectoryView>(DirectoryView(1, services, {}))};
      EXPECT_EQ(text.fill(input, &fragments).value().text, text.fill(input).value().text);
    }
  }
}

TEST(RenderRules, MinCountsKeysOrInstances) {
  const Values keys{{"a", ""}};
  EXPECT_TRUE(check_enough({.keys = &keys}, 1));
  EXPECT_FALSE(check_enough({.keys = &keys}, 2));
  RenderInput input = two_services();
  EXPECT_TRUE(check_enough(input, 1));
  EXPECT_FALSE(check_enough(input, 2));
  input.services = {"web api", "db"};
  EXPECT_FALSE(check_enough(input, 1));
}

}  // namespace
}  // namespace conclave::render
