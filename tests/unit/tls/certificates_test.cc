#include "conclave/tls/certificates.h"

#include <ctime>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/tls/validity.h"

#include "tests/support/fresh_directory.h"
#include "tests/support/issued_certificate.h"

namespace conclave::tls {
namespace {

class ReloadTest : public ::testing::Test {
 protected:
  void SetUp() override {
    install(first_);
    write(files_.trusted_ca, ca_.pem());
    files_.on_refused = [this](const std::string& line) { lines_.push_back(line); };
    certificates_ = Certificates::read(files_).value();
  }

  // Replaces the file, so that the change shows even within one tick of the file system's clock.
  static void write(const std::string& path, const std::string& text) {
    std::ofstream(path + ".new") << text;
    std::filesystem::rename(path + ".new", path);
  }
  void install(const test::Issued& own, const std::string& issuers = "") const {
    write(files_.certificate, own.pem() + issuers);
    write(files_.private_key, own.key_pem());
  }

  const test::FreshDirectory directory_;
  Files files_{directory_.path() + "/own", directory_.path() + "/key", directory_.path() + "/ca"};
  const test::Issued ca_ = test::issue({.common_names = {"ca"}, .is_ca = true});
  const test::Issued first_ = test::issue({.by = &ca_});
  const std::time_t now_ = std::time(nullptr);
  std::vector<std::string> lines_;
  std::shared_ptr<Certificates> certificates_;
};

TEST_F(ReloadTest, AnExpiredCertificateDoesNotReplaceAValidOne) {
  const auto before = certificates_->current();
  install(test::issue({.by = &ca_, .ends_in_s = -60}));
  EXPECT_EQ(certificates_->current(), before);
  EXPECT_EQ(certificates_->current(now_ + 100), before);
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_NE(lines_[0].find(files_.certificate + " has expired at "), std::string::npos);

  const test::Issued renewed = test::issue({.by = &ca_});
  install(renewed);
  EXPECT_EQ(certificates_->current()->certificate, renewed.pem());
  EXPECT_TRUE(certificates_->last_reload());
}

TEST_F(ReloadTest, AnEarlyCertificateComesIntoUseWhenItIsValid) {
  const test::Issued early = test::issue({.by = &ca_, .begins_in_s = 900, .ends_in_s = 9000});
  install(early);
  EXPECT_EQ(certificates_->current()->private_key, first_.key_pem());
  EXPECT_NE(certificates_->last_reload().error().message.find("is not valid before"),
            std::string::npos);
  EXPECT_EQ(certificates_->current(now_ + 1800)->private_key, early.key_pem());
  EXPECT_TRUE(certificates_->last_reload());
}

TEST_F(ReloadTest, AnExpiredIssuerOrCaIsHeldBackButOtherFilesChange) {
  const test::Issued old =
      test::issue({.common_names = {"old"}, .by = &ca_, .is_ca = true, .ends_in_s = -60});
  install(test::issue({.by = &old}), old.pem());
  write(files_.trusted_ca, old.pem() + ca_.pem());
  EXPECT_EQ(certificates_->current()->certificate, first_.pem());
  EXPECT_EQ(certificates_->current()->trusted_ca, old.pem() + ca_.pem());
  write(files_.trusted_ca, old.pem());
  EXPECT_EQ(certificates_->current()->trusted_ca, old.pem() + ca_.pem());
}

TEST(ValidityTest, ANewCertificateDoesNotHideTheEndOfItsIssuer) {
  constexpr int kDay_s = 86400;
  const test::Issued issuer = test::issue({.common_names = {"issuer"},
                                           .is_ca = true,
                                           .begins_in_s = -300 * kDay_s,
                                           .ends_in_s = 5 * kDay_s});
  const test::Issued own =
      test::issue({.by = &issuer, .begins_in_s = -60, .ends_in_s = 90 * kDay_s});
  const std::time_t now = std::time(nullptr);
  EXPECT_FALSE(validity_of_chain(own.pem()).expires_soon(now));
  EXPECT_TRUE(validity_of_chain(own.pem() + issuer.pem()).expires_soon(now));
}

TEST(ValidityTest, TheWarningComesInTheLastQuarterAndTheLast30Days) {
  constexpr std::time_t kDay_s = 86400;
  const Validity year{0, 365 * kDay_s};
  EXPECT_FALSE(year.expires_soon(334 * kDay_s));
  EXPECT_TRUE(year.expires_soon(336 * kDay_s));
  const Validity day{0, kDay_s};
  EXPECT_FALSE(day.expires_soon(kDay_s * 2 / 3));
  EXPECT_TRUE(day.expires_soon(kDay_s * 4 / 5));
  EXPECT_EQ(day.describe(kDay_s), "expires at 1970-01-02T00:00:00Z");
  EXPECT_EQ(day.describe(kDay_s + 1), "has expired at 1970-01-02T00:00:00Z");
}

}  // namespace
}  // namespace conclave::tls
