#include "conclave/conclaved/jwt.h"

#include <array>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>

#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include "conclave/base/text/base64.h"

#include "tests/support/certificate.h"
#include "tests/support/fresh_directory.h"

namespace conclave::server {
namespace {

class JwtTest : public ::testing::Test {
 protected:
  JwtTest() {
    write("ec.key", test::kPrivateKey);
    write("other.key", test::kRenewedPrivateKey);
    write("secret", "very secret");
    EVP_PKEY* rsa = EVP_RSA_gen(2048);
    write("rsa.key", text_of(rsa, true));
    write("rsa.pub", text_of(rsa, false));
    EVP_PKEY_free(rsa);
    EVP_PKEY* edwards = EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519");
    write("ed.key", text_of(edwards, true));
    EVP_PKEY_free(edwards);
    for (const char* curve : {"P-384", "P-521"}) {
      EVP_PKEY* key = EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve);
      write(curve, text_of(key, true));
      EVP_PKEY_free(key);
    }
  }
  void write(const std::string& name, const std::string& text) const {
    std::ofstream(path(name)) << text;
  }
  std::string path(const std::string& name) const { return dir_.path() + "/" + name; }
  static std::string text_of(EVP_PKEY* key, bool is_private) {
    BIO* out = BIO_new(BIO_s_mem());
    if (is_private) {
      PEM_write_bio_PrivateKey(out, key, nullptr, nullptr, 0, nullptr, nullptr);
    } else {
      PEM_write_bio_PUBKEY(out, key);
    }
    char* bytes = nullptr;
    const long size = BIO_get_mem_data(out, &bytes);
    std::string text(bytes, static_cast<std::size_t>(size));
    BIO_free(out);
    return text;
  }
  static std::string complaint(const std::string& description) {
    const auto tokens = read_signed_tokens(description);
    return tokens ? "none" : tokens.error().message;
  }

  test::FreshDirectory dir_ = test::FreshDirectory::in_memory();
};

TEST_F(JwtTest, ATokenNamesItsUser) {
  for (const std::string& options :
       {"HS256,priv-key=" + path("secret"), "HS512,priv-key=" + path("secret"),
        "ES256,priv-key=" + path("ec.key"), "EdDSA,priv-key=" + path("ed.key"),
        "RS256,priv-key=" + path("rsa.key"), "HS384,priv-key=" + path("secret"),
        "RS384,priv-key=" + path("rsa.key"), "RS512,priv-key=" + path("rsa.key"),
        "PS256,priv-key=" + path("rsa.key"), "PS512,priv-key=" + path("rsa.key"),
        "ES384,priv-key=" + path("P-384"), "ES512,priv-key=" + path("P-521"),
        "PS384,priv-key=" + path("rsa.key") + ",pub-key=" + path("rsa.pub")}) {
    const auto tokens = read_signed_tokens("jwt,sign-method=" + options);
    ASSERT_TRUE(tokens) << tokens.error().message;
    // Signed by another member, since this one would know its own without a check.
    const auto token = read_signed_tokens("jwt,sign-method=" + options).value()->sign({"ann", 7});
    ASSERT_TRUE(token) << options;
    for (int again = 0; again < 2; ++again) {
      const auto caller = (*tokens)->read(*token);
      ASSERT_TRUE(caller) << options;
      EXPECT_EQ(caller->user, "ann");
      EXPECT_EQ(caller->revision, 7U);
    }
    const auto is_accepted = [&options](const std::string& text) {
      return read_signed_tokens("jwt,sign-method=" + options).value()->read(text).has_value();
    };
    for (std::size_t i = 0; i < token->size(); i += 7) {
      std::string forged = *token;
      forged[i] = forged[i] == 'A' ? 'B' : 'A';
      // A fresh reader, since one that has had many wrong tokens refuses without a check.
      EXPECT_FALSE(is_accepted(forged)) << options << " at " << i;
    }
    for (const char* tail : {"=", "\n", "\xff", "A", "."}) {
      EXPECT_FALSE(is_accepted(*token + tail)) << options << " with " << tail;
    }
    EXPECT_FALSE(is_accepted(token->substr(0, token->rfind('.') + 1))) << options;
    EXPECT_FALSE(is_accepted("a.b.c"));
    EXPECT_FALSE(is_accepted(""));
  }
}

TEST_F(JwtTest, WrongSignaturesGetOnlyAPartOfTheTime) {
  const std::string description = "jwt,sign-method=ES384,priv-key=" + path("P-384");
  const auto member = read_signed_tokens(description).value();
  const auto other = read_signed_tokens(description).value();
  const std::string known = other->sign({"ann", 1}).value();
  ASSERT_TRUE(member->read(known));
  // A right token that is refused shows that signatures are not checked any more.
  std::string unchecked;
  for (std::uint64_t revision = 2; revision < 100 && unchecked.empty(); ++revision) {
    const std::string foreign = other->sign({"ann", revision}).value();
    const std::string own = member->sign({"bob", revision}).value();
    for (int i = 0; i < 200; ++i) ASSERT_FALSE(member->read("x" + known));
    if (!member->read(foreign)) unchecked = foreign;
    EXPECT_TRUE(member->read(own));
    EXPECT_TRUE(member->read(known));
  }
  ASSERT_NE(unchecked, "");
  for (int i = 0; i < 1000 && !member->read(unchecked); ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  EXPECT_TRUE(member->read(unchecked));
}

// Made by another program, and without an end.
TEST_F(JwtTest, TokensOfOthersAreRead) {
  write("secret", "key");
  const auto tokens = read_signed_tokens("jwt,sign-method=HS256,priv-key=" + path("secret"));
  const auto caller = (*tokens)->read(
      "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJ1c2VybmFtZSI6ImFubiIsInJldmlzaW9uIjozfQ."
      "_iBzEuKSZWcdiLRbmju9uc1IxJ-wZndGhLK-_w7RQ5U");
  ASSERT_TRUE(caller);
  EXPECT_EQ(caller->user, "ann");
  EXPECT_EQ(caller->revision, 3U);
}

TEST_F(JwtTest, HeaderAndClaimsAreHeldToTheRfc) {
  const auto is_read = [this](const std::string& claims, const std::string& option = "",
                              const std::string& header = R"({"alg":"HS256"})") {
    const std::string text =
        base64url(header) + "." + base64url(R"({"username":"ann","revision":3)" + claims + "}");
    std::array<unsigned char, 32> mac{};
    HMAC(EVP_sha256(), "very secret", 11, reinterpret_cast<const unsigned char*>(text.data()),
         text.size(), mac.data(), nullptr);
    const auto tokens =
        read_signed_tokens("jwt,sign-method=HS256,priv-key=" + path("secret") + option);
    return (*tokens)->read(text + "." + base64url(std::string(mac.begin(), mac.end()))).has_value();
  };
  const std::string now = std::to_string(std::time(nullptr));
  const std::string later = std::to_string(std::time(nullptr) + 3600);
  for (const std::string& claims :
       std::vector<std::string>{"", R"(,"nbf":)" + now, R"(,"exp":)" + later + ".5",
                                R"(,"exp":1e300,"nbf":-1e300)", R"(,"revision":3.0,"iss":"x")"}) {
    EXPECT_TRUE(is_read(claims)) << claims;
  }
  for (const std::string& claims : std::vector<std::string>{
           R"(,"nbf":)" + later, R"(,"exp":)" + now, R"(,"exp":-1)", R"(,"exp":null)",
           R"(,"nbf":"0")", R"(,"iat":[])", R"(,"aud":"store")", R"(,"aud":"")",
           R"(,"revision":-1)", R"(,"revision":1e30)", R"(,"username":1)", "}{"}) {
    EXPECT_FALSE(is_read(claims)) << claims;
  }
  EXPECT_TRUE(is_read(R"(,"aud":"store")", ",aud=store"));
  EXPECT_TRUE(is_read(R"(,"aud":["mail","store"])", ",aud=store"));
  EXPECT_FALSE(is_read(R"(,"aud":["mail"])", ",aud=store"));
  EXPECT_TRUE(is_read("", "", R"({"alg":"HS256","typ":"at+jwt","kid":1})"));
  for (const char* header : {R"({"alg":"none"})", R"({"alg":"hs256"})", R"({"alg":1})", "[]",
                             R"({"alg":"HS256","crit":["x"],"x":1})"}) {
    EXPECT_FALSE(is_read("", "", header)) << header;
  }
}

TEST_F(JwtTest, ACertificateHoldsAPublicKey) {
  write("ec.crt", test::kCertificate);
  const auto checks = read_signed_tokens("jwt,sign-method=ES256,pub-key=" + path("ec.crt"));
  ASSERT_TRUE(checks) << checks.error().message;
  const auto signs = read_signed_tokens("jwt,sign-method=ES256,priv-key=" + path("ec.key"));
  EXPECT_TRUE((*checks)->read(*(*signs)->sign({"ann", 7})));
}

TEST_F(JwtTest, AKeyOfItsOwnIsNeededToSign) {
  const auto checks = read_signed_tokens("jwt,sign-method=RS256,pub-key=" + path("rsa.pub"));
  const auto signs = read_signed_tokens("jwt,sign-method=RS256,priv-key=" + path("rsa.key"));
  ASSERT_TRUE(checks && signs);
  EXPECT_FALSE((*checks)->sign({"ann", 7}));
  EXPECT_TRUE((*checks)->read(*(*signs)->sign({"ann", 7})));
  const auto others = read_signed_tokens("jwt,sign-method=ES256,priv-key=" + path("other.key"));
  const auto ours = read_signed_tokens("jwt,sign-method=ES256,priv-key=" + path("ec.key"));
  EXPECT_FALSE((*ours)->read(*(*others)->sign({"ann", 7})));
}

TEST_F(JwtTest, AWrongDescriptionIsNamed) {
  EXPECT_EQ(complaint("jot"), "\"jot\" is neither simple nor jwt,NAME=VALUE,...");
  EXPECT_EQ(complaint("jwt,x=1"),
            "\"x=1\" is none of sign-method=, priv-key=, pub-key=, aud= and ttl=");
  EXPECT_EQ(complaint("jwt,sign-method=none").substr(0, 24), "sign-method=none is none");
  EXPECT_EQ(complaint("jwt,sign-method=RS256"), "needs priv-key or pub-key");
  EXPECT_EQ(complaint("jwt,sign-method=HS256,priv-key=/no"),
            "the file /no cannot be read, or is empty");
  EXPECT_EQ(complaint("jwt,sign-method=RS256,priv-key=" + path("ec.key")),
            "the file " + path("ec.key") + " holds no private key for this sign-method");
  EXPECT_EQ(complaint("jwt,sign-method=HS256,ttl=x,priv-key=" + path("secret")),
            "ttl=x is no duration such as 5m");
  // The key's curve belongs to another method.
  EXPECT_EQ(complaint("jwt,sign-method=ES384,priv-key=" + path("ec.key")),
            "the file " + path("ec.key") + " holds no private key for this sign-method");
}

}  // namespace
}  // namespace conclave::server
