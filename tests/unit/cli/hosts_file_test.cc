#include "conclave/cli/rollout/hosts_file.h"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace conclave::cli {
namespace {

// "web1/a web2/", or the error.
std::string hosts_read_from(std::string_view bytes) {
  const Result<HostsFile> file = parse_hosts_file(bytes);
  if (!file) return file.error().message;
  std::string text;
  for (const HostsFile::Host& host : file->hosts) {
    text += (text.empty() ? "" : " ") + host.id + "/" + host.zone;
  }
  return text;
}

TEST(HostsFile, IsReadAsPeopleAndSpreadsheetsSaveIt) {
  std::string utf16 = "\xff\xfe";
  for (const char c : std::string_view("Host\tZone\r\nweb1\ta\r\nweb2\t\r\nweb3\ta\r\n")) {
    utf16 += {c, '\0'};
  }
  for (const std::string& bytes : std::vector<std::string>{
           "web1 a\nweb2\nweb3 a",
           "# our \"fleet\n\n  web1\t\ta  #new, fast\nweb2 # old\nweb3, a\n\n",
           "\xef\xbb\xbfhost;zone\r\nweb1;a\r\nweb2;\r\n;\r\nweb3;a\r\n",
           "sep=;\rHost Name;Zone;\rweb1;a;\rweb2\rweb3 ; a # new; fast\r",
           ("Zone,Note,ID,Hostname\na,\"two\nlines, \"\"x\"\"\",1,web1\n,see # "
            "5,2,web2\na,,3,web3\n"),
           "\"host\",\"zone\"\n\"# a, b\",\n\"web1\",\"a\"\nhost,zone\nweb2\xc2\xa0,\"\"\nweb3,a\n",
           "host\tnote\tzone\nweb1\t\ta\nweb2\tis old\nweb3\t\ta\n",
           "HOST  ZONE\nweb1  a\nweb2\nweb3  a\n", utf16}) {
    EXPECT_EQ(hosts_read_from(bytes), "web1/a web2/ web3/a") << bytes;
    EXPECT_THAT(parse_hosts_file(bytes).value().warnings, testing::IsEmpty()) << bytes;
  }
  EXPECT_EQ(hosts_read_from("name,zone\n007,Rack #5\n"), "007/Rack #5");
  EXPECT_EQ(hosts_read_from("web1\nserver\n"), "web1/ server/");
}

TEST(HostsFile, SaysWhatItAssumed) {
  for (const auto& [bytes, warning] : std::vector<std::pair<std::string, std::string>>{
           {"web1\nweb2\nweb1\n", "line 3: 'web1' is also in line 1, and counts once"},
           {"Our hosts\n\nhost\nweb1\nweb2\n", "line 1: this line is above the header"},
           {"server\nweb1\nweb2\n", "line 1: 'server' is read as a header"},
           {"host,zone\nweb1,a\nweb2,\n", "line 3: 'web2' has no zone, or shares a merged cell"},
           {"host,zone\nweb1,a\nweb2,n/a\n", "line 3: 'n/a' is read as the name of a zone"},
           {"web1 rack-1\nweb2 Rack-1\n",
            "line 2: 'Rack-1' is read as the zone 'rack-1' of line 1"},
           {"web1 switch=3\nweb2 switch=3\n",
            "line 1: 'switch=3' looks like a variable, but is read as a zone"},
           {"computer,site\nweb2,b\n", "line 1: 'computer' is read as a host"},
           {"web1,web2\nweb3,web4\n", "line 1: 'web2' looks like a host"}}) {
    const HostsFile file = parse_hosts_file(bytes).value();
    EXPECT_EQ(file.hosts.size(), 2U) << bytes;
    EXPECT_THAT(file.warnings, testing::ElementsAre(testing::StartsWith(warning)));
  }
}

TEST(HostsFile, JoinsZonesThatDifferInAFinalDotOrInTheirUnicodeForm) {
  const auto file_of = [](const std::string& one, const std::string& other) {
    return parse_hosts_file("host,zone\na," + one + "\nb," + other + "\n").value();
  };
  for (const auto& [one, other] : {std::pair("east", "east."),
                                   {"rack-01.", "Rack 1"},
                                   {"Z\u00fcrich", "Zu\u0308rich"},
                                   {"K\u00d6LN", "ko\u0308ln."},
                                   {"\uc11c", "\u1109\u1165"},
                                   {"rack1", "rack\uff11"}}) {
    const HostsFile file = file_of(one, other);
    EXPECT_EQ(file.hosts.at(1).zone, one);
    EXPECT_THAT(file.warnings, testing::ElementsAre(testing::HasSubstr("is read as the zone")));
  }
  for (const auto& [one, other] : {std::pair("a.b", "ab"),
                                   {"Z\u00fcrich", "Zurich"},
                                   {"\u00c4", "O\u0308"},
                                   {"\ubd80", "\u1109\u1165"}}) {
    EXPECT_THAT(file_of(one, other).warnings, testing::IsEmpty()) << one;
  }
}

TEST(HostsFile, ReadsAnInventoryAndTheSpellingsOfAZone) {
  EXPECT_EQ(hosts_read_from("a ansible_host=192.0.2.1\nb ansible_port=22 zone=r1\nc rack='r2'\n"),
            "a/ b/r1 c/r2");
  EXPECT_EQ(hosts_read_from("host,zone\na,rack-1\nb,RACK 01\nc,rack1\nd,rack-10\ne,1-11\nf,11-1\n"),
            "a/rack-1 b/rack-1 c/rack-1 d/rack-10 e/1-11 f/11-1");
}

TEST(HostsFile, ReadsAnInventorysCommentsAndKeepsItsVariablesWhole) {
  for (const char* bytes :
       {"; our web servers\nweb1 zone=a\nweb2 zone=b\n",
        ";;; hosts ;;;\nweb1 zone=a\n  ;web3 zone=c\nweb2 zone=b\n; old; do not use\n",
        "web1 zone=a note=\"old box\"\nweb2 note='a \"host\" # 2'\tzone=\"b\" # new\n",
        "web1 zone=a roles=web,host\nweb2 roles=db,server,zone zone=b run=x;y\n",
        "web1 note=\"a \\\" b\" zone=a\r\nweb2 zone=b args='-o A=b' ports=[1,2]\r\n",
        ";host;zone\n;web1;a\n;web2;b\n", "web1,zone=a,os=x\nweb2, zone=b, os=x\n"}) {
    EXPECT_EQ(hosts_read_from(bytes), "web1/a web2/b") << bytes;
  }
  EXPECT_EQ(hosts_read_from("web1\nweb2 note='old\nweb3 note='\n"),
            "line 2: a quote is not closed");
}

TEST(HostsFile, DoubtsZonesThatMayMeanSomethingElse) {
  for (const auto& [bytes, doubt] : std::vector<std::pair<std::string, std::string>>{
           {"host,zone\na,r1\nb,\nc,r2\nd,\n", "line 3: 'b' has no zone, or shares a merged cell"},
           {"host,owner\nweb1,a\nweb2,b\n", "line 1: no column is named zone"},
           {"NAME  STATUS  AGE\nweb1  Ready   3d\nweb2  Ready   4d\n",
            "line 1: no column is named zone"},
           {"host,rack\nweb1,a\nweb2,a\n",
            "line 1: no column is named zone, so the hosts have no zones; for --zone-limit to "
            "count 'rack'"},
           {"a w\nb x\nc y\nd z\n", "line 1: 'w' is read as a zone, but no two hosts share one"},
           {"host,zone\na,r1\nb,ditto\n", "line 3: 'ditto' may stand for the zone above"},
           {"HOST NOTE ZONE\na    old  r1\nb         r1\n", "line 3: this line has fewer columns"},
           {"a ansible_port=22 group=x\nb group=x\n", "line 1: 'group=x' is ignored"},
           {"a ip=192.0.2.1\nb ip=192.0.2.2\n", "line 1: 'ip=192.0.2.1' looks like a variable"},
           {"a 10.0.0.1:22\nb 10.0.0.2:22\n", "line 1: '10.0.0.1:22' looks like an address"},
           {"a 2001:db8::1\nb 2001:db8::2\n", "line 1: '2001:db8::1' looks like an address"},
           {"a a.example\nb b.example\n", "line 1: 'a.example' looks like another name"},
           {"a running\nb stopped\n", "line 1: 'running' looks like a state"},
           {"1 alpha\n2 beta\n", "line 1: '1' looks like a number of the line"}}) {
    EXPECT_THAT(parse_hosts_file(bytes).value().doubt_about_zones, testing::StartsWith(doubt));
  }
  for (const char* bytes : {"host,zone\nb,\nc,\na,r1\n", "host,zone\na,up\nb,10.0.0.0/24\n",
                            "a dc1:row2:rack3\nb eu.de.fra.1\n", "a ansible_host=192.0.2.1\n"}) {
    EXPECT_EQ(parse_hosts_file(bytes).value().doubt_about_zones, "") << bytes;
  }
}

// Release 0.3.0 read each of these as it is meant.
TEST(HostsFile, AcceptsZonesThatOnlyResembleAMistake) {
  for (const auto& [bytes, hosts] : std::vector<std::pair<std::string, std::string>>{
           {"host,site,zone\na,berlin,\nb,berlin,\n", "a/ b/"},
           {"host,zone\na,r1\nb,r2\nc,\nd,\n", "a/r1 b/r2 c/ d/"},
           {"a r1\nb\nc r2\nd\n", "a/r1 b/ c/r2 d/"},
           {"HOST NOTE ZONE\na    old  r1\nb    new\n", "a/r1 b/"},
           {"a switch=3\nb switch=3\nc switch=4\n", "a/switch=3 b/switch=3 c/switch=4"},
           {"a 10.0.1.0/24\nb 10.0.2.0/24\n", "a/10.0.1.0/24 b/10.0.2.0/24"},
           {"a 1:2:3\nb 1:2:3\n", "a/1:2:3 b/1:2:3"},
           {"eu.a eu\neu.b eu\n", "eu.a/eu eu.b/eu"},
           {"a no\nb se\n", "a/no b/se"},
           {"a active\nb standby\n", "a/active b/standby"},
           {"host,zone\na,1\ncount,2\n", "a/1 count/2"},
           {"host,zone,cores\nsum,r1,8\n", "sum/r1"}}) {
    ASSERT_EQ(hosts_read_from(bytes), hosts);
    EXPECT_EQ(parse_hosts_file(bytes).value().doubt_about_zones, "") << bytes;
  }
}

TEST(HostsFile, NeedsNoHeaderForNamesAndZones) {
  for (const char* bytes :
       {"web1,a\nweb2,b\n", "alpha east\nbeta west\n", "db east\nweb1 east\n"}) {
    EXPECT_THAT(parse_hosts_file(bytes).value().warnings, testing::IsEmpty()) << bytes;
  }
}

TEST(HostsFile, RefusesWhatIsAmbiguousAndNamesTheLine) {
  for (const auto& [bytes, error] : std::vector<std::pair<std::string, std::string>>{
           {"# nobody\nhost\n", "the file lists no host"},
           {"PK\x03\x04", "this is a spreadsheet's own format"},
           {"web1,web2\n", "line 1: 'web2' may be a zone or a host"},
           {"web1\nweb2 web1\n", "line 2: 'web1' may be a zone or a host"},
           {"10.0.0.1 web1\n10.0.0.2 web2\n", "line 1: 'web1' may be a zone or a host"},
           {"\nweb1 web2 web3\n", "line 2: this line has more than a host and a zone"},
           {"web1 a\nweb1 b\n", "line 2: 'web1' is also in line 1, with another zone"},
           {"web1\nWeb1\n", "line 2: 'Web1' is also in line 1, with other capitals"},
           {"id,name\n1,web1\n", "line 1: the columns 'id' and 'name' could both be meant"},
           {"web1\nhost,zone\nweb2,a\n", "line 1: this line is above the header in line 2"},
           {"host,note\nweb1,\"a\nb\"\nweb2,a,b\n", "line 4: this line has more columns"},
           {"host,zone\nweb1;a\n", "line 2: 'web1;a' is not the name of one host"},
           {"host,zone\n,a\n", "line 2: the host's name must not be empty"},
           {"host,zone\nweb1,\"a\nweb2,b\n", "line 2: a quote is not closed"},
           {"host,zone\nweb1,Z\xfcrich\n", "line 2: this line is not UTF-8"},
           {"[web]\nweb1\n", "line 1: '[web]' is a group of an Ansible inventory"},
           {"all:\n  hosts:\n    web1:\n", "line 1: "},
           {"web1:\nweb2:\n", "line 1: 'web1:' is a label"},
           {"  hosts (2):\n    web1\n    web2\n", "line 1: 'hosts' begins a count"},
           {"host,zone\nweb1,a\nTotal,1\n", "line 3: 'Total' begins a count"},
           {"Our servers\nweb1\nweb2\n", "line 1: this line looks like a title"},
           {"zone\nr1\nr2\n", "line 1: this line is a header, but no column is named host"},
           {"web[1-9]\n", "line 1: 'web[1-9]' is not the name of one host"}}) {
    EXPECT_THAT(hosts_read_from(bytes), testing::StartsWith(error));
  }
}

}  // namespace
}  // namespace conclave::cli
