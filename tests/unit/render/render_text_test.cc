#include "conclave/render/render_text.h"

#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace conclave::cli {
namespace {

using ::testing::HasSubstr;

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
  EXPECT_EQ(render("{{#services}}{{label}}:{{#available}} {{host}} {{port}} {{metadata.path}}"
                   "{{/available}}{{^available}} nobody{{/available}}; {{/services}}{{set.port}}",
                   input)
                .value(),
            "db: nobody; web..20api: ::1 80 /v2; 80");
  input.services = {"web api", "new"};
  EXPECT_EQ(render("{{#services}}{{name}}{{#instances}} {{id}}{{/instances}};{{/services}}", input)
                .value(),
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
  return render("{{#services}}{{name}}:{{#available}} {{address}}{{/available}};{{/services}}",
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
    const std::string made = render("{{#services}}{{" + std::string(label) + "}}\n{{/services}}",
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
  const RenderInput input{.prefix = "app/",
                          .keys = {{.key = "app/limit", .value = "<7>"}, {.key = "app/x/y"}}};
  EXPECT_EQ(render("{{#keys}}{{name}}={{value}}\n{{/keys}}{{value.limit}}\n", input).value(),
            "limit=<7>\nx/y=\n<7>\n");
}

TEST(RenderText, AWrongTemplateIsRefused) {
  const auto wrong = render("{{#services}} {{name}}", {});
  ASSERT_FALSE(wrong);
  EXPECT_EQ(wrong.error().code, Errc::invalid_argument);
  EXPECT_NE(wrong.error().message, "");
}

TEST(RenderText, TheGatewaysGetWhoGetsRequests) {
  RenderInput input = two_services();
  input.values = {{"port", "8081"}};
  for (const char* name : {"nginx", "haproxy", "caddy"}) {
    const std::string text = render(std::string(*built_in_template(name)), input).value();
    EXPECT_THAT(text, HasSubstr("[::1]:80"));
    EXPECT_THAT(text, HasSubstr("8081"));
    EXPECT_THAT(text, Not(HasSubstr("8080")));
    EXPECT_THAT(text, Not(HasSubstr("h:81")));
    EXPECT_THAT(text, Not(HasSubstr("{{")));
  }
  EXPECT_FALSE(built_in_template("apache"));
}

}  // namespace
}  // namespace conclave::cli
