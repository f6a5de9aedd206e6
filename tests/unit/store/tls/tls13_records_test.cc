#include "store/tls/tls13_records.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/support/sealing_peer.h"

namespace cloakroom {
namespace {

using namespace std::string_literals;

// The types that end a record's content.
const std::string kAlertType = "\x15";
const std::string kMessageType = "\x16";
const std::string kDataType = "\x17";

std::string FatalAlert(int what) { return std::string{2, static_cast<char>(what)} + kAlertType; }

TEST(Tls13RecordsTest, PaddingAndEmptyRecordsAreSkipped) {
  for (const size_t size_bytes : {1U, 3U, 20'000U}) {
    SealingPeer peer(false);
    std::string bytes = peer.Seal("ab\0\0"s + kDataType + std::string(100, '\0'));
    bytes += peer.Seal(kDataType);
    bytes += peer.Seal("\1\x5a"s + kAlertType);  // user_canceled
    bytes += peer.Seal(std::string(16384, 'c') + kDataType + std::string(15, '\0'));  // Mbed TLS
    bytes += peer.Seal("\1\0"s + kAlertType);
    bytes += peer.Seal("late" + kDataType);
    EXPECT_EQ(peer.Deliver(bytes, size_bytes, size_bytes),
              "ab\0\0"s + std::string(16384, 'c') + "<end>");
    EXPECT_EQ(peer.Answer(), "");
  }
}

TEST(Tls13RecordsTest, MessagesMayBeCutAnywhereAndShareARecord) {
  const std::string messages = "\4\0\0\3abc\4\0\0\1d\x18\0\0\1\0"s;  // two tickets and a new key
  for (size_t cut = 1; cut < messages.size(); ++cut) {
    SealingPeer peer(true);
    std::string bytes = peer.Seal(messages.substr(0, cut) + kMessageType);
    bytes += peer.Seal(messages.substr(cut) + kMessageType);
    peer.UpdateKey();
    bytes += peer.Seal("data" + kDataType);
    EXPECT_EQ(peer.Deliver(bytes), "data") << cut;
  }
}

// Each case is a breach of RFC 8446 by a peer that has the keys.
TEST(Tls13RecordsTest, ABreachIsRefusedWithItsAlert) {
  const std::vector<std::pair<std::vector<std::string>, int>> breaches = {
      {{"\0\0\0"s}, SSL_AD_UNEXPECTED_MESSAGE},
      {{"\1\x14"s}, SSL_AD_UNEXPECTED_MESSAGE},  // change_cipher_spec
      {{kMessageType}, SSL_AD_UNEXPECTED_MESSAGE},
      {{"\1" + kAlertType}, SSL_AD_UNEXPECTED_MESSAGE},
      {{"\1\0\1\0"s + kAlertType}, SSL_AD_UNEXPECTED_MESSAGE},
      {{"\1\0\0\1x"s + kMessageType}, SSL_AD_UNEXPECTED_MESSAGE},  // a second ClientHello
      {{"\4\0\0\1x"s + kMessageType}, SSL_AD_UNEXPECTED_MESSAGE},  // a ticket for a server
      {{"\x18\0"s + kMessageType, "x" + kDataType}, SSL_AD_UNEXPECTED_MESSAGE},
      {{"\x18\0"s + kMessageType, "\1\0"s + kAlertType}, SSL_AD_UNEXPECTED_MESSAGE},
      {{"\x18\0\0\1\0\x18"s + kMessageType}, SSL_AD_UNEXPECTED_MESSAGE},
      {{"\x18\0\0\2\0\0"s + kMessageType}, SSL_AD_DECODE_ERROR},
      {{"\x18\0\0\1\2"s + kMessageType}, SSL_AD_ILLEGAL_PARAMETER},
      {{"\x18\0\0\1\0"s + kMessageType, "old key" + kDataType}, SSL_AD_BAD_RECORD_MAC},
      {{""}, SSL_AD_BAD_RECORD_MAC},
      {{std::string(16385, 'x') + kDataType}, SSL_AD_RECORD_OVERFLOW},
      {{kDataType + std::string(16384 + 240, '\0')}, SSL_AD_RECORD_OVERFLOW},
      {std::vector<std::string>(33, kDataType), SSL_AD_UNEXPECTED_MESSAGE},
  };
  for (size_t i = 0; i < breaches.size(); ++i) {
    SealingPeer peer(false);
    std::string bytes;
    for (const std::string& inner : breaches[i].first) bytes += peer.Seal(inner);
    EXPECT_THAT(peer.Deliver(bytes), testing::MatchesRegex("<[^<]{10,}>")) << i;
    EXPECT_EQ(peer.Answer(), FatalAlert(breaches[i].second)) << i;
  }
}

TEST(Tls13RecordsTest, NoRecordCanBeRepeatedOrLeftOut) {
  const std::string refused = "<received bytes are not those that were sent>";
  SealingPeer repeating(false);
  const std::string record = repeating.Seal("once" + kDataType);
  EXPECT_EQ(repeating.Deliver(record + record), "once" + refused);

  SealingPeer skipping(false);
  (void)skipping.Seal("lost" + kDataType);
  EXPECT_EQ(skipping.Deliver(skipping.Seal("next" + kDataType)), refused);
}

// Anybody on the way could send it.
TEST(Tls13RecordsTest, AnEndInTheClearIsNoEnd) {
  SealingPeer peer(false);
  EXPECT_EQ(peer.Deliver("\x15\3\3\0\2\1\0"s), "<TLS failed: bad record type>");
}

// A server refuses a client's certificate after the client has ended its handshake.
TEST(Tls13RecordsTest, AnAlertIsToldInWordsAndNotAnswered) {
  SealingPeer peer(true);
  EXPECT_EQ(peer.Deliver(peer.Seal(FatalAlert(SSL_AD_CERTIFICATE_REQUIRED))),
            "<the peer asks for a certificate, and was shown none>");
  EXPECT_EQ(peer.Answer(), "");
}

}  // namespace
}  // namespace cloakroom
