// A TLS stream keeps what a Stream promises, however the bytes below it are cut.

#include "store/tls/tls_stream.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "store/base/random_bits.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"
#include "tests/unit/store/tls/test_certificate.h"
#include "tests/unit/store/tls/tls_pair.h"

namespace cloakroom {
namespace {

const TlsContext& Context() {
  static const TlsContext context = ContextOf({kOldKey});
  return context;
}

class TlsStreamTest : public testing::Test {
 protected:
  TlsPair pair{Context(), Context()};
  TlsEnd& client = pair.client;
  TlsEnd& server = pair.server;
};

std::string Bytes(size_t size_bytes) {
  std::string bytes(size_bytes, '\0');
  for (size_t i = 0; i < size_bytes; ++i) bytes[i] = static_cast<char>('a' + i * i % 23);
  return bytes;
}

TEST_F(TlsStreamTest, WhatIsWrittenDuringTheHandshakeWaits) {
  EXPECT_EQ(client.stream->TryWrite("early"), 0U);
  client.stream->Write("early", 1);
  EXPECT_EQ(client.stream->Unwritten(), 4U);
  server.stream->Write("also", 0);
  pair.Run(1);
  EXPECT_EQ(server.received, "arly");
  EXPECT_EQ(client.received, "also");
  EXPECT_EQ(client.events, "DWR");
  EXPECT_EQ(client.stream->Unwritten(), 0U);
}

// Otherwise a peer without the key could hold memory for ever.
TEST_F(TlsStreamTest, AHandshakeThatIsNotFinishedBreaks) {
  server.stream->Write("waits", 0);
  pair.clock.Advance(9'999);
  for (int i = 0; i < 3; ++i) pair.network.Poll();
  EXPECT_EQ(server.events, "");
  pair.clock.Advance(1);
  for (int i = 0; i < 3; ++i) pair.network.Poll();
  EXPECT_EQ(server.events, "DB");
  EXPECT_EQ(server.failure, "the TLS handshake took too long");
  EXPECT_EQ(server.stream->Unwritten(), 0U);
}

// Clients that reconnect at once may all be accepted before the first one says hello.
TEST_F(TlsStreamTest, OnlyAFewHandshakesBeginInEachIteration) {
  const TestCertificate root("root", nullptr);
  const TlsContext servers = TlsContext::OfServer(root.Trusting(root)).value();
  const TlsContext clients = TlsContext::OfClient(root.Trusting(root)).value();
  const std::string hello = TlsPair(clients, servers).client.wire->from_server;
  std::vector<StreamPtr> streams;
  ListenAddress address;
  address.port = 7001;
  const auto listener = pair.network.Listen(address, [&](StreamPtr plain) {
    streams.push_back(pair.layer.Secure(std::move(plain), TlsSide::kServer, servers, nullptr));
  });
  std::vector<SimPeerPtr> peers(3 * TlsLayer::kHandshakesMax + 1);
  for (SimPeerPtr& peer : peers) {
    peer = pair.network.Connect(address.port, "10.0.0.1");
    peer->Send(hello);
  }
  const auto has_answer = [](const SimPeerPtr& peer) { return !peer->from_server.empty(); };
  for (const size_t batches : {1, 2, 3, 3}) {
    pair.network.Poll();
    streams.back().reset();  // closed while it waits
    EXPECT_EQ(static_cast<size_t>(std::ranges::count_if(peers, has_answer)),
              batches * TlsLayer::kHandshakesMax);
  }
}

// Otherwise thousands of pooled connections would hold 34 KB each.
TEST_F(TlsStreamTest, OnlyAFewBusyConnectionsKeepTheirBuffers) {
  std::vector<TlsEnd> readers(TlsLayer::kBufferKeepersMax + 1);
  std::vector<TlsEnd> writers(readers.size());
  for (size_t i = 0; i < readers.size(); ++i)
    pair.Connect(writers[i], Context(), readers[i], Context(), TlsSide::kServer);
  const auto send = [&](uint32_t records) {
    for (size_t i = 0; i < readers.size(); ++i) {
      for (int flight = 0; flight < 3; ++flight) pair.Step(writers[i], readers[i]);
      readers[i].received.clear();
      for (uint32_t sent = 0; sent < records; ++sent)
        ASSERT_EQ(writers[i].stream->TryWrite("x"), 1U);
      while (pair.Step(writers[i], readers[i])) {
      }
      ASSERT_EQ(readers[i].received, std::string(records, 'x'));
    }
  };
  send(3);
  EXPECT_EQ(pair.layer.buffer_keepers(), 0U);
  send(2 * TlsLayer::kBusyReads);
  EXPECT_EQ(pair.layer.buffer_keepers(), TlsLayer::kBufferKeepersMax);
  readers.clear();
  EXPECT_EQ(pair.layer.buffer_keepers(), 0U);
}

TEST_F(TlsStreamTest, WithoutReadingTheHandshakeEndsAndBytesWait) {
  server.stream->StopReading();
  client.stream->Write("hello", 0);
  pair.Run();
  EXPECT_EQ(server.events, "D");
  EXPECT_EQ(server.received, "");
  server.In([](Stream& stream) { return stream.StartReading(), 0; });
  pair.Run();
  EXPECT_EQ(server.received, "hello");
}

// The rest of a record was decrypted, and nothing more comes from the network to ask again.
TEST_F(TlsStreamTest, ASmallReaderGetsAll) {
  server.space_bytes = 3;
  const std::string bytes = Bytes(1000);
  client.stream->Write(bytes, 0);
  pair.Run();
  EXPECT_EQ(server.received, bytes);
  server.space_bytes = 0;
  client.stream->Write("more", 0);
  pair.Run();
  EXPECT_EQ(server.received, bytes);
  server.space_bytes = 2;
  pair.Run();
  EXPECT_EQ(server.received, bytes + "more");
}

TEST_F(TlsStreamTest, AFullNetworkTakesTheRestLater) {
  pair.Run();
  client.wire->window_bytes = 20'000;
  const std::string bytes = Bytes(1'000'000);
  std::string rest = bytes;
  EXPECT_FALSE(client.In([&](Stream& stream) { return stream.Send(rest); }));
  EXPECT_GT(client.stream->Unwritten(), 900'000U);
  EXPECT_EQ(client.stream->TryWrite("overtakes"), 0U);
  pair.Run();
  EXPECT_EQ(client.events, "DW");
  EXPECT_EQ(client.stream->Unwritten(), 0U);
  EXPECT_EQ(server.received, bytes);
}

// TryWrite has encrypted them already. The peer must not get them twice.
TEST_F(TlsStreamTest, BytesThatWereNotTakenAreWrittenOnce) {
  pair.Run();
  for (const size_t window : {0, 1, 30}) {
    server.received.clear();
    client.wire->window_bytes = window;
    EXPECT_EQ(client.stream->TryWrite("hundreds of bytes"), 0U);
    client.wire->window_bytes = SIZE_MAX;
    pair.Run();  // the record leaves, though nobody has asked again
    EXPECT_EQ(client.stream->TryWrite("hundreds"), 8U);
    client.stream->Write(" of bytes and more", 0);
    pair.Run();
    EXPECT_EQ(server.received, "hundreds of bytes and more");
  }
  client.wire->window_bytes = 0;
  EXPECT_EQ(client.stream->TryWrite("a"), 0U);
  client.wire->window_bytes = SIZE_MAX;
  pair.Run();
  client.events.clear();
  client.In([](Stream& stream) { return stream.Write("a", 0), 0; });
  EXPECT_EQ(client.stream->Unwritten(), 1U) << "until that is told";
  pair.Run();
  EXPECT_EQ(client.events, "W");
}

TEST_F(TlsStreamTest, TheEndComesAfterTheBytesAndLeavesTheOtherSideOpen) {
  pair.Run();
  server.space_bytes = 2;
  EXPECT_EQ(client.stream->TryWrite("bye"), 3U);
  client.stream.reset();
  pair.Run();
  EXPECT_EQ(server.events, "DRRE");
  EXPECT_EQ(server.received, "bye");
  EXPECT_EQ(server.stream->TryWrite("still"), 5U);
  server.stream->Write("here", 0);
  pair.Run();
  EXPECT_EQ(server.events, "DRREW");
}

// Somebody on the way could cut a stream, and make an unfinished message look complete.
TEST_F(TlsStreamTest, AnEndThatThePeerHasNotSignedIsABreak) {
  pair.Run();
  server.wire->End();
  pair.Run();
  EXPECT_EQ(server.events, "DB");
  EXPECT_EQ(server.stream->TryWrite("late"), 0U);
  server.stream->Write("late", 0);
  EXPECT_EQ(server.stream->Unwritten(), 0U);
  pair.Run();
  EXPECT_EQ(server.events, "DB");
}

TEST_F(TlsStreamTest, ACloseThatLosesBytesIsNoCleanEnd) {
  pair.Run();
  client.wire->window_bytes = 100;
  client.stream->Write(Bytes(1000), 0);
  client.stream.reset();
  pair.Run();
  EXPECT_EQ(server.events, "DB");
}

TEST_F(TlsStreamTest, ABrokenConnectionIsToldOnce) {
  pair.Run();
  client.stream->Write("x", 0);
  client.wire->Break();
  pair.Run();
  EXPECT_EQ(client.events, "DB");
}

TEST(TlsOrClearTest, AClientThatBeginsWithTlsGetsIt) {
  TlsPair pair(Context(), Context(), TlsSide::kServerOrClear);
  pair.client.stream->Write("secret", 0);
  pair.Run(1);
  EXPECT_EQ(pair.server.received, "secret");
}

// A pool opens its connections long before it uses them.
TEST(TlsOrClearTest, AClientInTheClearMayBeSilentAtFirst) {
  TlsPair pair(Context(), Context(), TlsSide::kServerOrClear);
  TlsEnd& server = pair.server;
  server.space_bytes = 2;
  server.stream->Write("early ", 0);
  pair.clock.Advance(60'000);
  for (int i = 0; i < 3; ++i) pair.network.Poll();
  EXPECT_EQ(server.wire->from_server, "") << "it might be a client with TLS";
  server.wire->Send("PING\r\n");
  for (int i = 0; i < 3; ++i) pair.network.Poll();
  EXPECT_EQ(server.received, "PING\r\n");
  EXPECT_EQ(server.stream->TryWrite("PONG"), 4U);
  EXPECT_EQ(server.wire->from_server, "early PONG");
}

// The cable is cut behind each byte that the client or the server sends: by an end or by a break.
TEST(TlsHandshakeTest, ACutAnywhereBreaksBothEnds) {
  bool both_done = false;
  for (size_t cut = 0; !both_done; ++cut) {
    TlsPair pair(Context(), Context());
    size_t left = cut;
    const auto carry = [&left](TlsEnd& from, TlsEnd& to) {
      const size_t size_bytes = std::min(left, from.wire->from_server.size());
      TlsPair::Carry(from, to, size_bytes);
      left -= size_bytes;
    };
    for (int i = 0; i < 5; ++i) {
      carry(pair.client, pair.server);
      carry(pair.server, pair.client);
      pair.network.Poll();
    }
    both_done = pair.client.key && pair.server.key;
    for (TlsEnd* const end : {&pair.client, &pair.server}) {
      cut % 2 == 0 ? end->wire->End() : end->wire->Break();
      for (int i = 0; i < 5; ++i) pair.network.Poll();
      EXPECT_EQ(end->events, "DB") << "cut behind " << cut;
      EXPECT_NE(end->key.has_value(), !end->failure.empty());
    }
    ASSERT_LT(cut, 5000U);
  }
}

// No event follows, and nothing is used that is gone: this test is for the sanitizers.
TEST(TlsCloseTest, AStreamCanBeClosedInEachEvent) {
  for (const char event : {'D', 'S', 'R', 'W', 'E', 'B'})
    for (const bool at_client : {false, true}) {
      TlsPair pair(Context(), Context());
      TlsEnd& closes = at_client ? pair.client : pair.server;
      TlsEnd& other = at_client ? pair.server : pair.client;
      closes.closes_at = event;
      closes.space_bytes = 100;
      closes.stream->Write("hello", 0);
      other.stream->Write(Bytes(1000), 0);
      pair.Run();
      if (event == 'B' && closes.stream) closes.wire->Break();
      if (event == 'E' && other.stream) other.stream.reset();
      pair.Run();
      EXPECT_EQ(closes.stream, nullptr) << event;
      if (event != 'S') {
        EXPECT_EQ(closes.events.back(), event);
      }
      EXPECT_EQ(std::count(closes.events.begin(), closes.events.end(), event),
                event == 'S' ? 0 : 1);
    }
}

/// One end that sends random pieces, and reads with pauses and in random sizes.
class RandomUser {
 public:
  RandomUser(TlsEnd& end, SeededRandom& random) : end_(end), random_(random) {}

  void Act() {
    end_.space_bytes = Size();
    end_.wire->window_bytes = end_.wire->from_server.size() + Size();
    end_.In([this](Stream& stream) {
      Draw(4) == 0 ? stream.StopReading() : stream.StartReading();
      if (Draw(3) == 0 || rest_.empty()) rest_ += New(Size());
      switch (Draw(3)) {
        case 0:
          rest_.erase(0, stream.TryWrite(rest_));
          break;
        case 1:
          stream.Send(rest_);
          break;
        default:
          break;
      }
      return 0;
    });
  }
  /// Stops the pauses, and sends what is left. Returns whether all is sent.
  bool Finish() {
    end_.space_bytes = SIZE_MAX;
    end_.wire->window_bytes = SIZE_MAX;
    return end_.In([this](Stream& stream) {
      stream.StartReading();
      return stream.Send(rest_) && stream.Unwritten() == 0;
    });
  }
  [[nodiscard]] const std::string& sent() const { return sent_; }

 private:
  uint64_t Draw(uint64_t bound) { return ScaleBits(random_.Next(), bound); }
  /// Mostly few bytes, but also several records.
  size_t Size() { return Draw(uint64_t{1} << Draw(17)); }
  std::string New(size_t size_bytes) {
    std::string bytes(size_bytes, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random_.Next());
    sent_ += bytes;
    return bytes;
  }

  TlsEnd& end_;
  SeededRandom& random_;
  std::string sent_;
  std::string rest_;
};

TEST(TlsRandomTest, EachEndGetsWhatTheOtherHasSent) {
  for (uint64_t seed = 1; seed <= SeedCount(20); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SeededRandom random(seed);
    TlsPair pair(Context(), Context());
    RandomUser client(pair.client, random);
    RandomUser server(pair.server, random);
    for (int i = 0; i < 100; ++i) {
      client.Act();
      server.Act();
      pair.Step(ScaleBits(random.Next(), uint64_t{1} << ScaleBits(random.Next(), 18)));
    }
    for (bool done = false; !done;) {
      done = client.Finish();
      done = server.Finish() && done;
      pair.Run();
    }
    pair.Run();
    ASSERT_TRUE(pair.server.received == client.sent());
    ASSERT_TRUE(pair.client.received == server.sent());
    pair.client.stream.reset();
    pair.Run();
    EXPECT_EQ(pair.server.events.back(), 'E');
    EXPECT_EQ(pair.server.events.find('B'), std::string::npos);
  }
}

}  // namespace
}  // namespace cloakroom
