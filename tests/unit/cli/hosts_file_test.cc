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
           "\"host\",\"zone\"\n\"# a, b\",\n\"web1\",\"a\"\nHost,Zone\nweb2\xc2\xa0,\"\"\nweb3,a\n",
           "host\tnote\tzone\nweb1\t\ta\nweb2\tis old\nweb3\t\ta\n",
           "HOST  ZONE\nweb1  a\nweb2\nweb3  a\n", utf16}) {
    EXPECT_EQ(hosts_read_from(bytes), "web1/a web2/ web3/a") << bytes;
    EXPECT_EQ(parse_hosts_file(bytes).value().warning, "") << bytes;
  }
  EXPECT_EQ(hosts_read_from("web1\nweb2\nweb1\n"), "web1/ web2/");
  EXPECT_EQ(hosts_read_from("host\nrack1/web\nm\u00fcnchen\n"), "rack1/web/ m\u00fcnchen/");
  EXPECT_EQ(hosts_read_from("192.0.2.1\n2001:db8::\n"), "192.0.2.1/ 2001:db8::/");
  EXPECT_EQ(hosts_read_from("host,zone\n007,Rack #5\n"), "007/Rack #5");
  EXPECT_EQ(hosts_read_from("web1\nserver\n"), "web1/ server/");
}

TEST(HostsFile, WarnsOfARowThatIsUnlikeTheOthers) {
  for (const auto& [bytes, warning] : std::vector<std::pair<std::string, std::string>>{
           {"computer,site\nweb2,b\n", "line 1: 'computer' is read as a host"},
           {"Our servers\nweb1\nweb2\n", "line 1: 'Our' is read as a host"},
           {"host,zone\nweb1,a\nweb2,\n", "line 3: 'web2' has no zone"},
           {"host,zone,cores\nw1,a,8\nw2,a,8\nTotal,,16\n", "line 4: 'Total' is read as a host"},
           {"host,zone\nalpha,a\nSubtotal,1\nbeta,b\n", "line 3: 'Subtotal' is read as a host"},
           {"w1,w2\nw3,w4\n", "line 1: 'w2' looks like a host"},
           {"DNSHostName\nweb1\n", "line 1: 'DNSHostName' is read as a host"},
           {"host,zone\nweb1,a\nTotal,1\n", "line 3: 'Total' is read as a host"}}) {
    EXPECT_THAT(parse_hosts_file(bytes).value().warning, testing::StartsWith(warning));
  }
  for (const char* bytes : {"web1,a\nweb2,b\n", "alpha east\nbeta west\n", "db east\nweb1 east\n",
                            "host\ndb\nweb1\n", "web1\ndb\n", "bastion\nweb1\n",
                            "db1 1\ndb2 1\nbackup 2\n", "web1 a\ndb b\n", "web1 1\ndb 1\n"}) {
    EXPECT_EQ(parse_hosts_file(bytes).value().warning, "") << bytes;
  }
}

TEST(HostsFile, RefusesTwoSpellingsOfAZone) {
  const auto read = [](const std::string& one, const std::string& other) {
    return hosts_read_from("host,zone\na," + one + "\nb," + other + "\n");
  };
  for (const auto& [one, other] : {std::pair("east", "east."),
                                   {"rack-01", "Rack 1"},
                                   {"rack1", "RACK_1"},
                                   {"Z\u00fcrich", "Zu\u0308rich"},
                                   {"rack 1", "rack\u00a01"},
                                   {"K\u00d6LN", "K\u00f6ln"}}) {
    EXPECT_THAT(read(one, other), testing::ContainsRegex("^line 3: .* another spelling .* line 2"));
  }
  for (const auto& [one, other] : {std::pair("1-11", "11-1"),
                                   {"rack-1", "rack-10"},
                                   {"0", "1"},
                                   {"A", "A+"},
                                   {"Zu\u0308rich", "Ko\u0308ln"},
                                   {"\u00c4", "\u00d6"},
                                   {"Z\u00fcrich", "Zurich"},
                                   {"\u6771", "\u897f"}}) {
    EXPECT_EQ(read(one, other), std::string("a/") + one + " b/" + other);
  }
  for (const char* marks : {"-", "?", "''", "^", "\u3003", "\u2191"}) {
    EXPECT_THAT(read("east", marks), testing::HasSubstr("has no letter or digit")) << marks;
  }
  EXPECT_THAT(read("east", "#N/A"), testing::HasSubstr("a spreadsheet's error"));
}

TEST(HostsFile, ReadsAnInventory) {
  EXPECT_EQ(hosts_read_from("a ansible_host=192.0.2.1\nb ansible_port=22 zone=r1\nc zone='r2'\n"),
            "a/ b/r1 c/r2");
}

TEST(HostsFile, ReadsAnInventorysCommentsAndKeepsItsVariablesWhole) {
  for (const char* bytes :
       {"; hosts\n; our web servers\nweb1 zone=a\nweb2 zone=b\n",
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

TEST(HostsFile, DoubtsZonesThatMayBeMissing) {
  for (const auto& [bytes, doubt] : std::vector<std::pair<std::string, std::string>>{
           {"host,zone\na,r1\nb,\nc,r2\nd,\n", "line 3: 'b' has no zone"},
           {"a\tr1\nb\t\nc\t\n", "line 2: 'b' has no zone"},
           {"host,rack\nweb1,a\nweb2,a\n", "line 1: no column is named zone"},
           {"a w\nb x\nc y\nd z\n", "line 1: no two hosts share a zone"},
           {"a ansible_port=22 rack=x\nb rack=x\n", "line 1: 'rack=x' is ignored"}}) {
    EXPECT_THAT(parse_hosts_file(bytes).value().doubt_about_zones, testing::StartsWith(doubt));
  }
}

TEST(HostsFile, AcceptsZonesThatOnlyResembleAMistake) {
  for (const auto& [bytes, hosts] : std::vector<std::pair<std::string, std::string>>{
           {"host,site,zone\na,berlin,\nb,berlin,\n", "a/ b/"},
           {"host,zone\nb,\nc,\na,r1\n", "b/ c/ a/r1"},
           {"host,az\na,r1\nb,\nc,r2\n", "a/r1 b/ c/r2"},
           {"host,zone\na,r1\nb,r2\nc,\nd,\n", "a/r1 b/r2 c/ d/"},
           {"a r1\nb # old, slow\nc r2\nd\n", "a/r1 b/ c/r2 d/"},
           {"a ansible_host=192.0.2.1\nb os=x zone=\n", "a/ b/"},
           {"a 10.0.1.0/24\nb 10.0.2.0/24\n", "a/10.0.1.0/24 b/10.0.2.0/24"},
           {"a 1:2:3\nb 1:2:3\n", "a/1:2:3 b/1:2:3"},
           {"eu.a eu\neu.b eu\n", "eu.a/eu eu.b/eu"},
           {"a no\nb se\n", "a/no b/se"},
           {"a running\nb stopped\n", "a/running b/stopped"},
           {"host,zone\na,1\ncount,2\n", "a/1 count/2"},
           {"host,zone,cores\nsum,r1,8\n", "sum/r1"}}) {
    ASSERT_EQ(hosts_read_from(bytes), hosts);
    EXPECT_EQ(parse_hosts_file(bytes).value().doubt_about_zones, "") << bytes;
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
           {"host,hostname\n1,web1\n", "line 1: name only one column host"},
           {"name,rack\nweb1,a\n", "line 1: this line looks like a header"},
           {"Our hosts\n\nhost\nweb1\n", "line 1: this line is above the header in line 3"},
           {"HOST NOTE ZONE\na old r1\nb r1\n", "line 3: this line has 2 columns"},
           {"root@web1\n", "line 1: 'root@web1' is no host name"},
           {"web1\nhost,zone\nweb2,a\n", "line 1: this line is above the header in line 2"},
           {"host,note\nweb1,\"a\nb\"\nweb2,a,b\n", "line 4: this line has 3 columns"},
           {"host,zone\nweb1;a\n", "line 2: 'web1;a' is not the name of one host"},
           {"host,zone\n,a\n", "line 2: the host's name must not be empty"},
           {"host,zone\nweb1,\"a\nweb2,b\n", "line 2: a quote is not closed"},
           {"host,zone\nweb1,Z\xfcrich\n", "line 2: this line is not UTF-8"},
           {"[web]\nweb1\n", "line 1: '[web]' is not the name of one host"},
           {"all:\n  hosts:\n    web1:\n", "line 1: "},
           {"web1:\nweb2:\n", "line 1: 'web1:' is no host name"},
           {"  hosts (2):\n    web1\n    web2\n", "line 1: this line looks like a header"},
           {"zone\nr1\nr2\n", "line 1: this line looks like a header"},
           {"web[1-9]\n", "line 1: 'web[1-9]' is not the name of one host"}}) {
    EXPECT_THAT(hosts_read_from(bytes), testing::StartsWith(error));
  }
}

}  // namespace
}  // namespace conclave::cli
