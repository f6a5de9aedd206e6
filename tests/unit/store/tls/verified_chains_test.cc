#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/tls/tls_context.h"
#include "tests/unit/store/tls/test_certificate.h"
#include "tests/unit/store/tls/tls_pair.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;

/// A server that has let in a client, whose certificate an intermediate authority has signed.
class VerifiedChainsTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_EQ(Refusal(client_, middle_.pem()), ""); }

  /// Why the server refuses a client that shows `own` and `more`. Empty: it gets in.
  std::string Refusal(const TestCertificate& own, const std::string& more) {
    CertificateOptions options = own.Trusting(root_);
    options.certificate.text += more;
    TlsPair pair(TlsContext::OfClient(options).value(), servers_);
    pair.Run();
    return pair.server.failure;
  }
  /// Has the server check certificates for a time that is `days` from this moment.
  void ShiftClock(long days) {
    const SslPtr connection(servers_.NewConnection());
    const time_t middle_s =
        (servers_.certificate()->not_before_ms / 2 + servers_.certificate()->not_after_ms / 2) /
        1000;
    X509_VERIFY_PARAM_set_time(SSL_CTX_get0_param(SSL_get_SSL_CTX(connection.get())),
                               middle_s + days * TestCertificate::kDayS);
  }

  const TestCertificate root_{"root", nullptr};
  const TestCertificate middle_{"middle", &root_, 2};
  const TestCertificate client_{"client", &middle_};
  const TlsContext servers_ =
      TlsContext::OfServer(TestCertificate("server", &root_).Trusting(root_)).value();
};

TEST_F(VerifiedChainsTest, AKnownChainGetsInWhileAllOfItIsValid) {
  ShiftClock(1);
  EXPECT_EQ(Refusal(client_, middle_.pem()), "");
  ShiftClock(3);
  EXPECT_THAT(Refusal(client_, middle_.pem()), HasSubstr("has expired"));
  ShiftClock(0);
  EXPECT_EQ(Refusal(client_, middle_.pem()), "");
  ShiftClock(-3);
  EXPECT_THAT(Refusal(client_, middle_.pem()), HasSubstr("not yet valid"));
}

TEST_F(VerifiedChainsTest, AKnownChainIsNotCheckedAgain) {
  const SslPtr connection(servers_.NewConnection());
  SSL_CTX_set_verify(SSL_get_SSL_CTX(connection.get()), SSL_VERIFY_PEER,
                     [](int /*verdict*/, X509_STORE_CTX* /*check*/) { return 0; });
  EXPECT_EQ(Refusal(client_, middle_.pem()), "");
  EXPECT_NE(Refusal(TestCertificate("other", &middle_), middle_.pem()), "");
}

TEST_F(VerifiedChainsTest, APartOfAKnownChainIsNotEnough) {
  const TestCertificate false_middle("middle", nullptr);
  const TestCertificate false_client("client", &false_middle);
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_THAT(Refusal(client_, ""), HasSubstr("is refused"));
    EXPECT_THAT(Refusal(false_client, middle_.pem()), HasSubstr("is refused"));
  }
}

}  // namespace
}  // namespace cloakroom
