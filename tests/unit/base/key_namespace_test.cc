#include "conclave/base/text/key_namespace.h"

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

struct NamespaceAdvice : testing::Test {
  NamespaceAdvice() { set_namespace_of_advice("a b/"); }

  static void expect(const std::string& message, const std::string& wanted) {
    EXPECT_EQ(with_namespace(message), wanted);
    EXPECT_EQ(with_namespace(wanted), wanted);
  }
};

TEST_F(NamespaceAdvice, CommandsForKeysGetTheFlag) {
  expect("free them with: conclave del x", "free them with: conclave --namespace 'a b/' del x");
  expect("run conclave rollout retry up h, or use conclave override --host h --clear",
         "run conclave --namespace 'a b/' rollout retry up h, or use conclave --namespace 'a b/' "
         "override --host h --clear");
  expect("use conclave member remove 7", "use conclave member remove 7");
}

TEST_F(NamespaceAdvice, RightsGetTheirFullKeys) {
  expect("needs: conclave role grant-permission ROLE read +svc/ --prefix",
         "needs: conclave role grant-permission ROLE read 'a b/'+svc/ --prefix");
  expect("this user may not read '+svc/'", "this user may not read 'a b/+svc/'");
}

TEST_F(NamespaceAdvice, OneThatIsTurnedOffStaysOff) {
  set_namespace_of_advice("");
  expect("run conclave del x; this user may not read '+svc/'",
         "run conclave --namespace '' del x; this user may not read '+svc/'");
}

}  // namespace
}  // namespace conclave
