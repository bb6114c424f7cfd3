#include "conclave/tls/revocation.h"

#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/tls/client_rules.h"
#include "conclave/tls/revocation_gate.h"

#include "tests/support/issued_certificate.h"

namespace conclave::tls {
namespace {

RevocationList list_with(const std::vector<std::string>& entries) {
  return RevocationList(entries);
}

CertificateFacts machine_facts(const std::string& name, std::time_t not_before = 100) {
  return {.serial = "1f", .name = name, .hosts = {"10.0.0.3", "::1"}, .not_before = not_before};
}

TEST(Revocation, EntriesKeepTheirStoredSpelling) {
  EXPECT_EQ(revocation_of_serial("001F3A"), "+revoked:serial/1f3a");
  EXPECT_EQ(revocation_of_name("a/b", 7), "+revoked:name/7/a/b");
  EXPECT_EQ(revocation_of_host("DB.example", 7), "+revoked:host/7/db.example");
  EXPECT_EQ(cancellation_of("+revoked:host/7/::1"), "+unrevoked:host/7/::1");
  EXPECT_EQ(cutoff_of("+revoked:name/7/a/b"), 7);
  EXPECT_EQ(cutoff_of("+revoked:serial/7"), std::nullopt);
}

TEST(Revocation, OtherTextsAreNoEntries) {
  for (const char* text :
       {"", "root", "+revoked:", "+revoked:serial/", "+revoked:serial/01", "+revoked:serial/1F",
        "+revoked:serial/x", "+revoked:name/7/", "+revoked:name/07/a", "+revoked:name/-7/a",
        "+revoked:name/a", "+revoked:name/7/a\nb", "+revoked:host/7/A", "+revoked:user/7/a",
        "+revoked:name/99999999999999999999/a", "+unrevoked:", "+unrevoked:root"}) {
    EXPECT_FALSE(is_revocation_entry(text)) << text;
  }
}

TEST(Revocation, CoversOnlyItsSubjectBeforeItsTime) {
  for (const std::string& entry :
       {revocation_of_name("app", 101), revocation_of_host("0:0:0:0:0:0:0:1", 101)}) {
    EXPECT_EQ(list_with({entry}).covering(machine_facts("app", 100)), entry);
    EXPECT_EQ(list_with({entry}).covering(machine_facts("app", 101)), "");
  }
  const RevocationList others =
      list_with({revocation_of_name("ap", 101), revocation_of_name("10.0.0.3", 101),
                 revocation_of_host("app", 101), revocation_of_host("10.0.0.30", 101),
                 revocation_of_serial("1")});
  EXPECT_EQ(others.covering(machine_facts("app")), "");
  EXPECT_NE(list_with({revocation_of_serial("1F")}).covering(machine_facts("app")), "");
}

TEST(Revocation, ACancellationUndoesOnlyItsOwnEntry) {
  const std::string late = revocation_of_name("app", 300);
  const std::string early = revocation_of_name("app", 200);
  const RevocationList list = list_with({cancellation_of(late), late, early});
  EXPECT_EQ(list.covering(machine_facts("app", 250)), "");
  EXPECT_EQ(list.covering(machine_facts("app", 150)), early);
}

TEST(Revocation, AFileIsReadWholeOrNotAtAll) {
  const RevocationList list = list_with({revocation_of_serial("1"), revocation_of_name("a b", 2)});
  EXPECT_EQ(RevocationList::decode("# note\r\n\n" + list.encode())->entries(), list.entries());
  EXPECT_EQ(RevocationList::decode(list.encode() + "app\n").error().message,
            "line 3 is no revocation");
}

TEST(Revocation, FactsComeFromTheCertificate) {
  const test::Issued issued =
      test::issue({.common_names = {"app"},
                   .extensions = {{"subjectAltName", "DNS:DB.example,IP:10.0.0.3,IP:0::1"}}});
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(issued.certificate.get()), 0x0a00ff);
  const CertificateFacts facts = facts_of(*issued.certificate);
  EXPECT_EQ(facts.serial, "a00ff");
  EXPECT_EQ(facts.name, "app");
  EXPECT_EQ(facts.hosts, (std::vector<std::string>{"db.example", "10.0.0.3", "::1"}));
  EXPECT_FALSE(facts_in("no certificate"));
}

TEST(RevocationGate, CutsEachCoveredConnectionOnce) {
  const auto gate = std::make_shared<RevocationGate>();
  std::vector<std::string> cut;
  const auto open = [&](const std::string& name) {
    return gate->admit(machine_facts(name), [&cut, name] { cut.push_back(name); });
  };
  const auto stolen = open("app");
  const auto other = open("web");
  open("app").reset();
  const RevocationList list = list_with({revocation_of_name("app", 101)});
  EXPECT_TRUE(gate->enforce(list));
  EXPECT_FALSE(gate->enforce(list));
  EXPECT_TRUE(gate->enforce(list_with({revocation_of_name("app", 102)})));
  EXPECT_EQ(cut, std::vector<std::string>{"app"});
  EXPECT_TRUE(stolen->is_revoked());
  EXPECT_FALSE(other->is_revoked());
  EXPECT_TRUE(open("app")->is_revoked());
}

TEST(RevocationGate, KnowsWhetherANameKeepsAConnection) {
  const auto gate = std::make_shared<RevocationGate>();
  const RevocationList list = list_with({revocation_of_name("root", 101)});
  EXPECT_FALSE(gate->would_cut_all(list, "root"));
  const auto former = gate->admit(machine_facts("root", 100), [] {});
  EXPECT_TRUE(gate->would_cut_all(list, "root"));
  const auto renewed = gate->admit(machine_facts("root", 101), [] {});
  EXPECT_FALSE(gate->would_cut_all(list, "root"));
}

TEST(RevocationGate, RulesThatExistAlreadyFollowIt) {
  const test::Issued issued = test::issue({.common_names = {"app"}});
  const Files files{.revocations = std::make_shared<RevocationGate>()};
  const Result<ClientRules> rules = ClientRules::make(files, {});
  EXPECT_TRUE(rules->check(issued.pem()));
  const std::string entry = revocation_of_serial(facts_of(*issued.certificate).serial);
  files.revocations->enforce(list_with({entry}));
  EXPECT_EQ(rules->check(issued.pem()).error().message,
            "a certificate for \"app\", which is revoked by " + entry);
}

}  // namespace
}  // namespace conclave::tls
