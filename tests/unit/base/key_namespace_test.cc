#include "conclave/base/text/key_namespace.h"

#include <cstdlib>
#include <iostream>
#include <set>
#include <string>

#include <gtest/gtest.h>

namespace conclave {
namespace {

TEST(KeyNamespace, EachHasATagThatIsAShortFileName) {
  const std::string long_name(1000, 'x');
  std::set<std::string> tags;
  for (const std::string& name :
       {std::string("/a/"), std::string("a/"), std::string("../a"), long_name, long_name + "/"}) {
    const std::string tag = namespace_tag(name);
    EXPECT_TRUE(tags.insert(tag).second) << tag;
    EXPECT_EQ(tag.find_first_of("./"), std::string::npos) << tag;
    EXPECT_LT(tag.size(), 64U);
  }
}

TEST(KeyNamespace, TheTagStaysAcrossReleases) {
  EXPECT_EQ(namespace_tag("/staging/"), "namespace-staging-7434797ebe48b134");
}

// The program's namespace cannot be unset, so each case that needs one has a process of its own.
void expect_in_namespace(const std::string& key_namespace, std::string (*text)(),
                         const std::string& wanted) {
  const auto compare = [&] {
    set_namespace_of_advice(key_namespace);
    std::cerr << text();
    std::_Exit(text() == wanted ? 0 : 1);
  };
  EXPECT_EXIT(compare(), testing::ExitedWithCode(0), "") << wanted;
}

TEST(AdvisedCommand, QuotesOnlyWhatNeedsIt) {
  EXPECT_EQ(advised_command("status"), "conclave status");
  EXPECT_EQ(advised_command("elect", {"a b"}, {{"--hand-over", "$(x)"}, {"--force"}}),
            "conclave elect 'a b' --hand-over '$(x)' --force");
}

TEST(AdvisedCommand, NoNameBecomesAFlag) {
  EXPECT_EQ(advised_command("del", {"--prefix"}), "conclave del -- --prefix");
  EXPECT_EQ(advised_command("rollout skip", {"up", "-h"}), "conclave rollout skip -- up -h");
  EXPECT_EQ(advised_command("semaphore", {"-s"}, {{"--release", "-w"}}, "-n/"),
            "conclave --namespace=-n/ semaphore --release=-w -- -s");
}

TEST(AdvisedCommand, EachClientHasItsOwnNamespace) {
  EXPECT_EQ(advised_command("del", {"x"}, {}, "a/"), "conclave --namespace a/ del x");
  EXPECT_EQ(advised_command("del", {"x"}, {}, "b/"), "conclave --namespace b/ del x");
  EXPECT_EQ(advised_command("del", {"x"}), "conclave del x");
}

TEST(AdvisedCommand, NamesTheNamespaceOfTheProgram) {
  const auto text = [] { return advised_command("del", {"run conclave del x"}); };
  expect_in_namespace("a b/", text, "conclave --namespace 'a b/' del 'run conclave del x'");
  expect_in_namespace("", text, "conclave --namespace '' del 'run conclave del x'");
}

TEST(AdvisedCommand, ARightHasTheNamespaceInItsKey) {
  const auto text = [] { return needed_permission("read", "+svc/"); };
  expect_in_namespace(
      "a b/", text,
      "the user needs: conclave role grant-permission ROLE read 'a b/+svc/' --prefix");
  expect_in_namespace("+", text,
                      "the user needs: conclave role grant-permission ROLE read ++svc/ --prefix");
}

}  // namespace
}  // namespace conclave
