#include "conclave/base/text/url.h"

#include <gtest/gtest.h>

#include "conclave/base/text/address_spelling.h"

namespace conclave {
namespace {

TEST(Url, TakesSchemeHostAndPort) {
  EXPECT_EQ(*parse_url("http://127.0.0.1:2379"), (Url{"http", "127.0.0.1", 2379}));
  EXPECT_EQ(*parse_url("https://host.example:1/"), (Url{"https", "host.example", 1}));
  EXPECT_EQ(*parse_url("http://[::1]:65535"), (Url{"http", "::1", 65535}));
}

TEST(Url, ComesOutAsItWentIn) {
  for (const char* text : {"http://127.0.0.1:2379", "https://[::1]:80", "http://localhost:0"}) {
    EXPECT_EQ(parse_url(text)->text(), text);
  }
  EXPECT_EQ(parse_url("http://[::]:9")->address(), "[::]:9");
}

TEST(Url, SaysWhatIsWrong) {
  const std::pair<const char*, const char*> cases[] = {
      {"", "\"\" is not of the form http://host:port"},
      {"127.0.0.1:2379", "\"127.0.0.1:2379\" is not of the form http://host:port"},
      {"ftp://a:1", "\"ftp://a:1\" has a scheme that is neither http nor https"},
      {"http://a", "\"http://a\" has no port; host:port is expected"},
      {"http://:1", "\"http://:1\" has no host"},
      {"http://a:b:1", "\"http://a:b:1\" has an IPv6 address that is not in one pair of brackets"},
      {"http://[::1:1",
       "\"http://[::1:1\" has an IPv6 address that is not in one pair of brackets"},
      {"http://[zz]:1", "\"http://[zz]:1\" is not of the form http://host:port"},
      {"http://a:1/path", "\"http://a:1/path\" has more than a host and a port"},
      {"http://u@a:1", "\"http://u@a:1\" has more than a host and a port"},
      {"http://a:", "\"http://a:\" has a port that is not a number from 0 to 65535"},
      {"http://a:65536", "\"http://a:65536\" has a port that is not a number from 0 to 65535"},
      {"http://a:1x", "\"http://a:1x\" has a port that is not a number from 0 to 65535"},
  };
  for (const auto& [text, message] : cases) {
    const auto url = parse_url(text);
    ASSERT_FALSE(url) << text;
    EXPECT_EQ(url.error(), (Error{Errc::invalid_argument, message}));
  }
}

TEST(Url, AcceptsBlanksAndCapitals) {
  EXPECT_EQ(*parse_url(" HTTP://a:1\n"), (Url{"http", "a", 1}));
  EXPECT_EQ(parse_urls("http://a:1, https://b:2")->back(), (Url{"https", "b", 2}));
}

TEST(Url, ClientsMayBeServedOnALocalSocket) {
  const auto url = parse_client_url("unix:///run/conclave.sock");
  ASSERT_TRUE(url);
  EXPECT_EQ(url->address(), "/run/conclave.sock");
  EXPECT_EQ(url->text(), "unix:///run/conclave.sock");
  EXPECT_TRUE(url->is_local());
  EXPECT_FALSE(url->is_tls());
  EXPECT_EQ(advertised_url(*url), *url);
  EXPECT_TRUE(parse_client_url("unixs://localhost:2379")->is_tls());
  EXPECT_EQ(parse_client_url("unixs://localhost:2379")->socket_path, "localhost:2379");
  EXPECT_EQ(parse_client_urls("http://a:1,unix://b")->size(), 2U);
  EXPECT_FALSE(parse_client_url("unix://"));
  EXPECT_FALSE(parse_url("unix:///run/conclave.sock")) << "members reach each other by network";
}

TEST(Url, ListsAreSeparatedByCommas) {
  EXPECT_EQ(parse_urls("http://a:1,https://b:2")->size(), 2U);
  EXPECT_FALSE(parse_urls("http://a:1,"));
  EXPECT_FALSE(parse_urls(""));
}

TEST(Url, NamesMayHaveSeveralUrls) {
  const auto named = parse_named_urls("a=http://h:1,b=http://i:2,a=http://j:3");
  ASSERT_TRUE(named);
  ASSERT_EQ(named->size(), 2U);
  EXPECT_EQ((*named)[0].name, "a");
  EXPECT_EQ((*named)[0].urls.size(), 2U);
  EXPECT_EQ((*named)[1].urls[0].text(), "http://i:2");
  EXPECT_TRUE(parse_named_urls("")->empty());
  for (const char* wrong : {"a", "=http://h:1", "a=h", "a=http://h:1,,b=http://i:2"}) {
    EXPECT_FALSE(parse_named_urls(wrong)) << wrong;
  }
}

TEST(Url, KnowsHostsThatNeedNoResolver) {
  for (const char* host : {"localhost", "127.0.0.1", "0.0.0.0", "::", "fe80::1"}) {
    EXPECT_TRUE(is_bindable_host(host)) << host;
  }
  for (const char* host : {"example.org", "127.0.0", "1.2.3.4.5", ""}) {
    EXPECT_FALSE(is_bindable_host(host)) << host;
  }
  EXPECT_TRUE(is_wildcard_host("0.0.0.0"));
  EXPECT_TRUE(is_wildcard_host("::"));
  EXPECT_FALSE(is_wildcard_host("127.0.0.1"));
  EXPECT_EQ(advertised_url({"http", "::", 2379}).text(), "http://localhost:2379");
  EXPECT_EQ(advertised_url({"https", "10.0.0.1", 2379}).text(), "https://10.0.0.1:2379");
}

TEST(Url, SpellingsOfOneAddressAreTheSame) {
  EXPECT_EQ(normalized_address("http://[2001:0DB8:0:0:0:0:0:1]:2380"), "http://[2001:db8::1]:2380");
  EXPECT_EQ(normalized_address("https://DB-1.Example:1"), "https://db-1.example:1");
  for (const char* odd : {"", "[", "]", "][", "[]", "[x]:1"})
    EXPECT_EQ(normalized_address(odd), odd);
  EXPECT_TRUE(
      are_same_addresses({"http://a:1", "http://[::1]:1"}, {"http://[0::1]:1", "http://A:1"}));
  EXPECT_FALSE(are_same_addresses({"http://[::1]:1"}, {"http://[::1]:2"}));
  EXPECT_FALSE(are_same_addresses({"http://[::1]:1"}, {"https://[::1]:1"}));
  EXPECT_TRUE(is_wildcard_host("::0"));
}

}  // namespace
}  // namespace conclave
