#include "conclave/cli/registry/registry_text.h"

#include <memory>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/registry/following/outage_report.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

DirectoryView view() {
  std::vector<InstancePointer> known;
  known.push_back(std::make_shared<const KnownInstance>(
      KnownInstance{.instance = {.service = "web",
                                 .id = "web-3",
                                 .address = "10.0.0.7:8080",
                                 .zone = "rack-7",
                                 .metadata = {{"team", "a\"b"}}},
                    .revision = 7}));
  known.push_back(std::make_shared<const KnownInstance>(
      KnownInstance{.instance = {.service = "web",
                                 .id = "web-40",
                                 .address = "10.0.0.8:80",
                                 .status = InstanceStatus::down},
                    .decided = InstanceOverride{.status = InstanceStatus::down, .reason = "disk"},
                    .revision = 8,
                    .missing = true}));
  DirectoryView::Services services;
  services["web"] = std::make_shared<const ServiceView>(std::move(known));
  return {9, std::move(services), {}};
}

TEST(RegistryText, ShowsInstances) {
  const DirectoryStatus status{.live = true, .age = 12ms};
  EXPECT_EQ(instances_text("simple", "web", view(), status).value(),
            "web-3   10.0.0.7:8080  up    100  rack-7\n"
            "web-40  10.0.0.8:80    down  100          missing; by an operator: disk\n");
  EXPECT_EQ(instances_text("addr", "web", view(), status).value(), "10.0.0.7:8080\n");
  EXPECT_EQ(instances_text("json", "web", view(), status).value(),
            R"({"revision":9,"age_ms":12,"live":true,"service":"web","instances":[)"
            R"({"id":"web-3","address":"10.0.0.7:8080","status":"up","weight":100,)"
            R"("zone":"rack-7","metadata":{"team":"a\"b"},"revision":7},)"
            R"({"id":"web-40","address":"10.0.0.8:80","status":"down","weight":100,)"
            R"("decided":{"status":"down","reason":"disk"},"missing":true,"revision":8}]})"
            "\n");
  EXPECT_EQ(instances_text("simple", "db", view(), status).value(), "");
  EXPECT_EQ(instances_text("fields", "web", view(), status).error().code, Errc::invalid_argument);
}

TEST(RegistryText, ShowsServices) {
  const DirectoryStatus status{.age = 5s};
  EXPECT_EQ(services_text("simple", view(), status).value(), "web  1 of 2 get requests\n");
  EXPECT_EQ(services_text("json", view(), status).value(),
            R"({"revision":9,"age_ms":5000,"live":false,"services":[)"
            R"({"name":"web","available":1,"instances":2}]})"
            "\n");
  EXPECT_EQ(services_text("addr", view(), status).error().code, Errc::invalid_argument);
}

TEST(RegistryText, AnAbsenceOfTheStoreIsToldNowAndThen) {
  OutageReport absence;
  const auto told = [&](int at_s, int age_s) {
    return absence.update(Instant(std::chrono::seconds(at_s)),
                          {.live = true, .age = std::chrono::seconds(age_s)});
  };
  EXPECT_EQ(told(0, 6), std::nullopt);
  EXPECT_EQ(told(10, 9), "the cluster does not answer; what is known of it is 9 s old");
  EXPECT_EQ(told(39, 38), std::nullopt);
  EXPECT_EQ(told(40, 39), "the cluster does not answer; what is known of it is 39 s old");
  EXPECT_EQ(told(99, 98), std::nullopt) << "the interval grows";
  EXPECT_EQ(told(200, 199), "the cluster does not answer; what is known of it is 3 min old");
  EXPECT_EQ(told(201, 0), "the cluster answers again");
  EXPECT_EQ(told(202, 0), std::nullopt);
  EXPECT_NE(OutageReport().update(Instant(), {.live = false}), std::nullopt) << "only a copy";
}

TEST(RegistryText, AnOldAnswerIsNotLive) {
  const std::string text = services_text("json", view(), {.live = true, .age = 9s}).value();
  EXPECT_NE(text.find("\"live\":false"), std::string::npos) << text;
}

TEST(RegistryText, ARestoreAndAFailingCopyAreReportedOnce) {
  OutageReport absence;
  DirectoryStatus status{.live = true, .reloads = 1};
  EXPECT_NE(absence.update({}, status).value_or("").find("restored"), std::string::npos);
  EXPECT_EQ(absence.update({}, status), std::nullopt);
  status.problem = Error{Errc::io, "the disk is full"};
  EXPECT_EQ(absence.update({}, status), "the disk is full");
  EXPECT_EQ(absence.update({}, status), std::nullopt);
}

}  // namespace
}  // namespace conclave::cli
