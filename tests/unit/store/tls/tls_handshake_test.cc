#include "store/tls/tls_handshake.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <utility>

#include "tests/support/sealing_peer.h"
#include "tests/unit/store/tls/test_certificate.h"
#include "tests/unit/store/tls/tls_pair.h"

namespace cloakroom {
namespace {

struct HandshakeEnd {
  HandshakeEnd(const TlsContext& context, bool is_client)
      : handshake(context, wire, is_client, "") {}

  /// Takes what `other` has sent, and goes on.
  void Hear(HandshakeEnd& other) {
    const std::string bytes = std::exchange(other.sent, {});
    wire.Offer(bytes);
    if (records == nullptr && handshake.Continue().value()) records = handshake.HandOver(1000);
    wire.Keep();
  }
  [[nodiscard]] std::string Read() {
    std::array<char, 100> space{};
    size_t size_bytes = 0;
    while (size_bytes == 0 && records->has_input())
      size_bytes = records->Read(space).value().size_bytes;
    return {space.data(), size_bytes};
  }

  std::string sent;
  TlsWire wire{StreamPtr(new SinkStream(sent))};
  TlsHandshake handshake;
  std::unique_ptr<TlsRecords> records;
};

/// How many of the two ends get a Tls13Records. Bytes must arrive in any case.
int OwnRecords(const TlsContext& clients, const TlsContext& servers) {
  HandshakeEnd client(clients, true);
  HandshakeEnd server(servers, false);
  for (int flight = 0; flight < 3; ++flight) {
    client.Hear(server);
    server.Hear(client);
  }
  int own = 0;
  for (const auto& [from, to] : {std::pair{&client, &server}, std::pair{&server, &client}}) {
    EXPECT_TRUE(from->records->Write("data"));
    to->Hear(*from);
    EXPECT_EQ(to->Read(), "data");
    to->wire.Offer("\x17");  // only OpenSSL takes a part of a record
    own += to->records->has_input() ? 0 : 1;
  }
  return own;
}

class TlsHandshakeOverTest : public testing::Test {
 protected:
  [[nodiscard]] int OwnRecordsWith(const CertificateOptions& options) const {
    return OwnRecords(TlsContext::OfClient(options).value(), TlsContext::OfServer(options).value());
  }

  const TestCertificate root_{"root", nullptr};
  CertificateOptions options_ = root_.Trusting(root_);
};

// OpenSSL's records would work too, so no other test would notice the loss of speed.
TEST_F(TlsHandshakeOverTest, TheUsualSuitesOfTls13GetOwnRecords) {
  EXPECT_EQ(OwnRecords(ContextOf({kOldKey}), ContextOf({kOldKey})), 2);
  for (const char* const suite :
       {"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"}) {
    options_.cipher_suites = {"suites", suite};
    for (const bool resumes : {true, false}) {
      options_.resumes = resumes;
      EXPECT_EQ(OwnRecordsWith(options_), 2) << suite;
    }
  }
}

TEST_F(TlsHandshakeOverTest, OtherConnectionsStayWithOpenSsl) {
  options_.cipher_suites = {"suites", "TLS_AES_128_CCM_SHA256"};
  EXPECT_EQ(OwnRecordsWith(options_), 0);
  options_.protocols = {"protocols", "TLSv1.2"};
  EXPECT_EQ(OwnRecordsWith(options_), 0);
}

// The server does not take the key of the client's first hello, and asks for another.
TEST_F(TlsHandshakeOverTest, ASecondHelloChangesNothing) {
  const auto with_groups = [](const TlsContext& context, const char* groups) {
    const SslPtr connection(context.NewConnection());
    EXPECT_EQ(SSL_CTX_set1_groups_list(SSL_get_SSL_CTX(connection.get()), groups), 1);
    return context;
  };
  EXPECT_EQ(OwnRecords(with_groups(TlsContext::OfClient(options_).value(), "X25519:P-256"),
                       with_groups(TlsContext::OfServer(options_).value(), "P-256")),
            2);
}

}  // namespace
}  // namespace cloakroom
