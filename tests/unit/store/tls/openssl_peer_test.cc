// A stream with TLS against a peer whose records are all OpenSSL's work.

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <tuple>

#include "tests/unit/store/tls/test_certificate.h"
#include "tests/unit/store/tls/tls_pair.h"

namespace cloakroom {
namespace {

/// The suite of TLS 1.3 or "" for TLS 1.2, and whether the peer is the server.
class OpenSslPeerTest : public testing::TestWithParam<std::tuple<std::string, bool>> {
 protected:
  OpenSslPeerTest() {
    BIO* const in = BIO_new(BIO_s_mem());
    SSL_set_bio(peer_.get(), in, BIO_new(BIO_s_mem()));
    (peer_serves_ ? SSL_set_accept_state : SSL_set_connect_state)(peer_.get());
    SSL_set1_groups_list(peer_.get(), "X25519:P-256");
    SSL_set_msg_callback_arg(peer_.get(), this);
    SSL_set_msg_callback(
        peer_.get(), [](int written, int, int type, const void* bytes, size_t, SSL*, void* self) {
          if (type != SSL3_RT_HANDSHAKE) return;
          const int message = *static_cast<const char*>(bytes);
          if (written == 0 && message == SSL3_MT_KEY_UPDATE)
            ++static_cast<OpenSslPeerTest*>(self)->updates_;
          if (written == 0 && message == SSL3_MT_NEWSESSION_TICKET)
            ++static_cast<OpenSslPeerTest*>(self)->tickets_;
        });
    (peer_serves_ ? pair_.server : pair_.client).stream.reset();
  }

  [[nodiscard]] CertificateOptions Options() const {
    CertificateOptions options = root_.Trusting(root_);
    if (suite_.empty())
      options.protocols = {"protocols", "TLSv1.2"};
    else
      options.cipher_suites = {"suites", suite_};
    return options;
  }

  /// Carries bytes both ways until all is quiet. Returns what the peer has read.
  std::string Exchange(int rounds = 8) {
    std::string read;
    std::array<char, 4096> part{};
    for (int round = 0; round < rounds; ++round) {
      const std::string sent = std::exchange(own_.wire->from_server, {});
      BIO_write(SSL_get_rbio(peer_.get()), sent.data(), static_cast<int>(sent.size()));
      size_t size_bytes = 0;
      while (SSL_read_ex(peer_.get(), part.data(), part.size(), &size_bytes) == 1)
        read.append(part.data(), size_bytes);
      while (BIO_read_ex(SSL_get_wbio(peer_.get()), part.data(), part.size(), &size_bytes) == 1)
        own_.wire->Send({part.data(), size_bytes});
      pair_.network.Poll();
    }
    return read;
  }
  void PeerWrites(const std::string& bytes) {
    ASSERT_EQ(SSL_write(peer_.get(), bytes.data(), static_cast<int>(bytes.size())),
              std::ssize(bytes));
  }
  /// Sends `size_bytes` each way.
  void ExpectEcho(size_t size_bytes) {
    std::string bytes;
    while (bytes.size() < size_bytes) bytes += static_cast<char>(bytes.size() % 251);
    PeerWrites(bytes);
    own_.stream->Write(bytes, 0);
    EXPECT_TRUE(Exchange() == bytes) << size_bytes;
    EXPECT_TRUE(std::exchange(own_.received, {}) == bytes) << size_bytes;
  }

  const std::string suite_ = std::get<0>(GetParam());
  const bool peer_serves_ = std::get<1>(GetParam());
  const TestCertificate root_{"root", nullptr};
  const TlsContext clients_ = TlsContext::OfClient(Options()).value();
  const TlsContext servers_ = TlsContext::OfServer(Options()).value();
  TlsPair pair_{clients_, servers_};
  TlsEnd& own_ = peer_serves_ ? pair_.client : pair_.server;
  const SslPtr peer_{(peer_serves_ ? servers_ : clients_).NewConnection()};
  int updates_ = 0;  // new keys that the peer has got
  int tickets_ = 0;
};

// The pair replaces its key after 20 records.
TEST_P(OpenSslPeerTest, BytesOfAnySizeArriveThroughNewKeysAndEnds) {
  Exchange();
  SSL_set_block_padding(peer_.get(), 512);
  for (const size_t size_bytes : {1U, 16'383U, 16'384U, 16'385U, 50'000U}) ExpectEcho(size_bytes);
  for (size_t i = 1; i < 300; ++i) ExpectEcho(i);
  EXPECT_GE(updates_, suite_.empty() ? 0 : 14);
  SSL_shutdown(peer_.get());
  Exchange();
  EXPECT_EQ(own_.events.back(), 'E');
  own_.stream.reset();
  Exchange();
  EXPECT_EQ(SSL_shutdown(peer_.get()), 1) << "the peer has got close_notify";
}

TEST_P(OpenSslPeerTest, APeerThatAsksForANewKeyGetsIt) {
  Exchange();
  for (const int kind : {SSL_KEY_UPDATE_NOT_REQUESTED, SSL_KEY_UPDATE_REQUESTED}) {
    if (!suite_.empty()) SSL_key_update(peer_.get(), kind);
    for (int i = 0; i < 3; ++i) ExpectEcho(10);
    EXPECT_EQ(updates_, !suite_.empty() && kind == SSL_KEY_UPDATE_REQUESTED ? 1 : 0);
  }
}

// A client that has asked for short records refuses longer ones.
TEST_P(OpenSslPeerTest, AClientMayLimitTheRecords) {
  SSL_set_tlsext_max_fragment_length(peer_.get(), TLSEXT_max_fragment_length_512);
  Exchange();
  ExpectEcho(5000);
}

// A server keeps its ticket for the reply to such a request, but only for a turn.
TEST_P(OpenSslPeerTest, ARequestWithTheLastMessageOfTheHandshakeNeedsNoReply) {
  std::array<char, 8192> part{};
  size_t size_bytes = 0;
  Exchange(1);
  while (SSL_write(peer_.get(), "PING", 4) != 4) {
    ASSERT_EQ(SSL_get_error(peer_.get(), -1), SSL_ERROR_WANT_READ);
    while (BIO_read_ex(SSL_get_wbio(peer_.get()), part.data(), part.size(), &size_bytes) == 1)
      own_.wire->Send({part.data(), size_bytes});
    pair_.network.Poll();
    const std::string sent = std::exchange(own_.wire->from_server, {});
    ASSERT_FALSE(sent.empty());
    BIO_write(SSL_get_rbio(peer_.get()), sent.data(), static_cast<int>(sent.size()));
  }
  Exchange();
  EXPECT_EQ(own_.received, "PING");
  EXPECT_EQ(tickets_, peer_serves_ ? 0 : 1);
}

INSTANTIATE_TEST_SUITE_P(
    , OpenSslPeerTest,
    testing::Combine(testing::Values("TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384",
                                     "TLS_CHACHA20_POLY1305_SHA256", "TLS_AES_128_CCM_SHA256", ""),
                     testing::Bool()));

}  // namespace
}  // namespace cloakroom
