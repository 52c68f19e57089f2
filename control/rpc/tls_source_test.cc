#include "control/rpc/tls_source.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <set>
#include <string>
#include <utility>

#include "control/rpc/test_tls_files.h"
#include "fabric/tcp/test_certificates.h"

namespace whale::control::tls_source_test {
namespace {

using fabric::TcpTls;
using fabric::tcp::MakeTestTls;
using ::testing::HasSubstr;

class TlsSourceTest : public ::testing::Test {
 protected:
  void Write(const TcpTls& pem) const { directory_.Write(pem); }
  std::string WhyRefused(absl::Duration later = absl::ZeroDuration()) const {
    return std::string(
        TlsSource::Open(files_, now_ + later).status().message());
  }
  int64_t HoursUntil(absl::Time time) const {
    return absl::ToInt64Hours(time - now_ + absl::Minutes(30));
  }

  const absl::Time now_ = absl::Now();
  const TestTlsFiles directory_;
  const TlsFiles files_ = directory_.paths();
  const TcpTls first_ = MakeTestTls();
  const TcpTls second_ = MakeTestTls();
};

TEST_F(TlsSourceTest, BundleNeedsOneValidCaInAnyPlace) {
  const std::string expired = MakeTestTls({.ca_seconds_left = -60}).ca;
  for (const std::string& bundle : {expired + first_.ca, first_.ca + expired}) {
    Write({bundle, first_.certificate, first_.key});
    const auto source = TlsSource::Open(files_);
    ASSERT_TRUE(source.ok()) << source.status();
    EXPECT_EQ((*source)->Current()->pem.ca, first_.ca);
  }
  Write({expired + expired, first_.certificate, first_.key});
  EXPECT_THAT(WhyRefused(), HasSubstr("/ca has expired"));
}

TEST_F(TlsSourceTest, RenewalThatPeersWouldRefuseChangesNothing) {
  const CertificateUse use{
      .calls = true, .serves = true, .hosts = {"127.0.0.1"}};
  const std::pair<TcpTls, std::string> renewals[] = {
      {MakeTestTls({.purposes = "serverAuth"}), "usage clientAuth"},
      {MakeTestTls({.purposes = "clientAuth"}), "usage serverAuth"},
      {MakeTestTls({.names = "IP:127.0.0.2"}), "is not for 127.0.0.1"},
      {MakeTestTls({.rsa_bits = 1024}), "trial handshake"},
      {{first_.ca, second_.certificate, second_.key}, "up to a CA in"}};
  EXPECT_THAT(FaultsOf(files_, first_, use), ::testing::IsEmpty());
  for (const auto& [renewal, cause] : renewals) {
    Write(first_);
    const auto source = *TlsSource::Open(files_);
    source->AddUse(use);
    Write(renewal);
    EXPECT_EQ(source->Current(now_ + absl::Minutes(2))->pem.certificate,
              first_.certificate);
    EXPECT_THAT(std::string(source->problem().message()), HasSubstr(cause));
  }
}

TEST_F(TlsSourceTest, AnyRenewalIsBetterThanAnExpiredCertificate) {
  EXPECT_EQ(
      CheckRenewal(files_, MakeTestTls({.seconds_left = -60}),
                   MakeTestTls({.names = "IP:127.0.0.2"}),
                   {.calls = true, .serves = true, .hosts = {"127.0.0.1"}}),
      absl::OkStatus());
}

TEST_F(TlsSourceTest, RenewalNeedsOnlyWhatIsUsedAndWhatTheOldOneHas) {
  const TcpTls wild = MakeTestTls({.names = "DNS:*.whale.test"});
  const CertificateUse use{.serves = true,
                           .hosts = {"db1.whale.test.", "elsewhere"}};
  EXPECT_THAT(FaultsOf(files_, wild, use),
              ::testing::ElementsAre(HasSubstr("is not for elsewhere")));
  EXPECT_EQ(CheckRenewal(files_, wild,
                         MakeTestTls({.names = "DNS:db1.whale.test",
                                      .purposes = "serverAuth"}),
                         use),
            absl::OkStatus());
  EXPECT_EQ(CheckRenewal(files_, wild, MakeTestTls({.purposes = "clientAuth"}),
                         {.calls = true}),
            absl::OkStatus());
}

TEST_F(TlsSourceTest, RenewalKeepsTheNamesThatPeersMayUse) {
  const TcpTls old = MakeTestTls({.names = "DNS:a.test,DNS:b.test,IP:::1"});
  const auto why = [&](const std::string& names, const CertificateUse& use) {
    return std::string(
        CheckRenewal(files_, old, MakeTestTls({.names = names}), use)
            .message());
  };
  const CertificateUse local{.serves = true, .listening_hosts = {"::1"}};
  EXPECT_EQ(why("IP:::1", local), "");
  EXPECT_THAT(why("DNS:a.test", local), HasSubstr("is not for ::1"));
  CertificateUse open{.serves = true, .listening_hosts = {"0.0.0.0"}};
  EXPECT_THAT(why("DNS:a.test,IP:::1", open), HasSubstr("is not for b.test"));
  open.hosts = {"a.test"};
  EXPECT_EQ(why("DNS:a.test", open), "");
}

TEST_F(TlsSourceTest, OwnCaMayLeaveTheBundleBeforeTheCertificateIsReplaced) {
  Write({first_.ca + second_.ca, first_.certificate, first_.key});
  const auto source = *TlsSource::Open(files_);
  Write({second_.ca, first_.certificate, first_.key});
  EXPECT_EQ(source->Current(now_ + absl::Minutes(1))->pem.ca, second_.ca);
}

TEST_F(TlsSourceTest, ExpiryIsOfTheCaThatSigned) {
  TcpTls pem = MakeTestTls({.seconds_left = 5 * 3600, .ca_seconds_left = 7200});
  pem.ca = first_.ca + pem.ca + second_.ca;
  Write(pem);
  const auto source = *TlsSource::Open(files_);
  EXPECT_EQ(HoursUntil(source->Current()->expiry), 5);
  EXPECT_EQ(HoursUntil(source->Current()->ca_expiry), 2);
  const auto later = source->Current(now_ + absl::Hours(3));
  EXPECT_EQ(later->pem.ca, first_.ca + second_.ca);
  EXPECT_EQ(HoursUntil(later->ca_expiry), 2);
}

TEST_F(TlsSourceTest, EachStepOfAChangeOfTheCaHasItsOwnDigest) {
  const auto digest = [this](const std::string& cas, const TcpTls& own) {
    absl::Time recheck_at;
    return CheckTlsFiles(files_, {cas, own.certificate, own.key}, absl::Now(),
                         &recheck_at)
        .value()
        .ca_digest;
  };
  const std::string both = first_.ca + second_.ca;
  const std::set<uint64_t> steps = {digest(first_.ca, first_),
                                    digest(both, first_), digest(both, second_),
                                    digest(second_.ca, second_)};
  EXPECT_EQ(steps.size(), 4U);
  EXPECT_EQ(digest(second_.ca + both, first_), digest(both, first_));
}

TEST_F(TlsSourceTest, NewFilesAreReadOncePerSecond) {
  Write(first_);
  const auto source = *TlsSource::Open(files_, now_);
  const auto before = source->Current(now_);
  EXPECT_EQ(source->Current(now_ + absl::Seconds(1)), before);
  Write(second_);
  EXPECT_EQ(source->Current(now_ + absl::Seconds(1.9)), before);
  EXPECT_EQ(source->Current(now_ + absl::Seconds(2))->pem.key, second_.key);
}

TEST_F(TlsSourceTest, UnusableFilesChangeNothingAndAreReported) {
  Write(first_);
  const auto source = *TlsSource::Open(files_, now_);
  absl::Time time = now_;
  const auto problem_with = [&](const TcpTls& pem) {
    Write(pem);
    time += absl::Seconds(1);
    EXPECT_EQ(source->Current(time)->pem.certificate, first_.certificate);
    return std::string(source->problem().message());
  };
  EXPECT_THAT(problem_with({first_.ca, second_.certificate, first_.key}),
              HasSubstr("is not the key of"));
  EXPECT_THAT(problem_with({"", second_.certificate, second_.key}),
              HasSubstr("it is empty"));
  EXPECT_THAT(problem_with({second_.ca, second_.certificate.substr(0, 200),
                            second_.key}),
              HasSubstr("holds no certificate"));
  EXPECT_THAT(problem_with(MakeTestTls({.seconds_left = -60})),
              HasSubstr("has expired"));
  EXPECT_EQ(problem_with(first_), "");
}

TEST_F(TlsSourceTest, SharedSourceRefusesFilesThatAreNotValidNow) {
  Write(first_);
  const auto source = *TlsSource::Open(files_, now_);
  EXPECT_THAT(WhyRefused(absl::Hours(-2)), HasSubstr("is not valid yet"));
  EXPECT_EQ(*TlsSource::Open(files_, now_), source);
  EXPECT_THAT(WhyRefused(absl::Hours(25)), HasSubstr("has expired"));
}

TEST_F(TlsSourceTest, PipeIsNotReadAgain) {
  Write(first_);
  const auto source = *TlsSource::Open(files_, now_);
  std::filesystem::remove(files_.key);
  ASSERT_EQ(mkfifo(files_.key.c_str(), 0600), 0);
  EXPECT_EQ(source->Current(now_ + absl::Seconds(5))->pem.key, first_.key);
}

}  // namespace
}  // namespace whale::control::tls_source_test
