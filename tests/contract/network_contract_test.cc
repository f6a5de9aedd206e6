// What a Network and its streams promise, asked of libuv's and of the simulated one alike: the
// server is tested on the latter and runs on the former. Streams with TLS promise the same over
// both.

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <utility>

#include "store/env/network.h"
#include "tests/contract/network_worlds.h"
#include "tests/contract/tls_world.h"

namespace cloakroom {
namespace {

/// Keeps what a stream tells.
struct Recorder final : StreamEvents {
  [[nodiscard]] std::span<char> ReadSpace() override {
    return full ? std::span<char>() : std::span<char>(space);
  }
  void Received(size_t size_bytes) override { received.append(space.data(), size_bytes); }
  void Ended() override { ++ended; }
  void Written() override { ++written; }
  void Broken() override { ++broken; }

  std::array<char, 64> space{};
  bool full = false;
  std::string received;
  int ended = 0;
  int written = 0;
  int broken = 0;
};

ListenAddress Address(std::string host, uint16_t port) {
  ListenAddress address;
  address.host = std::move(host);
  address.port = port;
  return address;
}

template <typename World>
class NetworkContract : public testing::Test {
 protected:
  void SetUp() override {
    Result<ListenerPtr> listening =
        world.network().Listen(Address("127.0.0.1", world.AnyPort()), [this](StreamPtr accepted) {
          stream = std::move(accepted);
          stream->SetEvents(&seen);
        });
    ASSERT_TRUE(listening.has_value());
    listener = *std::move(listening);
    world.Connect(listener->port());
    PollUntil([this] { return stream != nullptr; });
  }

  void PollMore() {
    for (int i = 0; i < 20; ++i) world.Poll();
  }

  /// Loopback is quick, but not within one poll.
  template <typename Condition>
  void PollUntil(Condition done) {
    for (int i = 0; i < 100'000; ++i) {
      if (done()) return;
      world.Poll();
    }
    FAIL() << "the condition did not come true";
  }

  World world;
  Recorder seen;
  ListenerPtr listener;
  StreamPtr stream;
};

struct WorldName {
  template <typename T>
  static std::string GetName(int index) {
    return std::array{"Simulated", "Libuv", "TlsSimulated", "TlsLibuv"}[index];
  }
};
using NetworkWorlds = testing::Types<SimWorld, UvWorld, TlsWorld<SimWorld>, TlsWorld<UvWorld>>;
TYPED_TEST_SUITE(NetworkContract, NetworkWorlds, WorldName);

TYPED_TEST(NetworkContract, KnowsWhoIsThere) {
  const Stream::Info info = this->stream->info();
  EXPECT_EQ(info.peer.substr(0, 10), "127.0.0.1:");
  EXPECT_EQ(info.local, "127.0.0.1:" + std::to_string(this->listener->port()));
  EXPECT_TRUE(info.loopback);
  EXPECT_FALSE(info.unix_socket);
}

TYPED_TEST(NetworkContract, NothingIsReadBeforeItIsStartedOrWithoutSpace) {
  this->world.Send("hello");
  this->PollMore();
  EXPECT_EQ(this->seen.received, "");
  this->seen.full = true;
  this->stream->StartReading();
  this->PollMore();
  EXPECT_EQ(this->seen.received, "");
  this->seen.full = false;
  this->PollUntil([this] { return this->seen.received == "hello"; });
  this->stream->StopReading();
  this->world.Send("more");
  this->PollMore();
  EXPECT_EQ(this->seen.received, "hello");
}

TYPED_TEST(NetworkContract, LongBytesComeInPiecesAndInOrder) {
  std::string bytes;
  for (int i = 0; i < 1000; ++i) bytes += std::to_string(i) + ",";
  this->stream->StartReading();
  this->world.Send(bytes);
  this->PollUntil([&] { return this->seen.received.size() == bytes.size(); });
  EXPECT_EQ(this->seen.received, bytes);
}

// The end comes once, after all that was sent, and leaves our side open.
TYPED_TEST(NetworkContract, TheEndComesOnceAndAfterTheBytes) {
  this->stream->StartReading();
  this->world.Send("bye");
  this->world.End();
  this->PollUntil([this] { return this->seen.ended == 1; });
  EXPECT_EQ(this->seen.received, "bye");
  EXPECT_EQ(this->stream->TryWrite("still"), 5U);
  std::string got;
  this->PollUntil([&] { return (got += this->world.Take()) == "still"; });
  this->PollMore();
  EXPECT_EQ(this->seen.ended, 1);
  EXPECT_EQ(this->seen.broken, 0);
}

// What the kernel does not take at once leaves by Write, in order, and Written says when.
TYPED_TEST(NetworkContract, WhatDoesNotFitIsWrittenLater) {
  std::string bytes(20'000'000, 'x');
  bytes.back() = '!';
  const size_t taken = this->stream->TryWrite(bytes);
  EXPECT_GT(taken, 0U);
  ASSERT_LT(taken, bytes.size());
  this->stream->Write(bytes, taken);
  EXPECT_GT(this->stream->Unwritten(), 0U);
  EXPECT_EQ(this->stream->TryWrite("y"), 0U) << "nothing may overtake it";
  size_t got = 0;
  char last = 0;
  this->PollUntil([&] {
    const std::string part = this->world.Take();
    got += part.size();
    if (!part.empty()) last = part.back();
    return got == bytes.size();
  });
  EXPECT_EQ(last, '!');
  this->PollUntil([this] { return this->seen.written == 1; });
  EXPECT_EQ(this->stream->Unwritten(), 0U);
}

// Who sends twice in a turn would else begin a second Write in the first.
TYPED_TEST(NetworkContract, AWriteIsUnderWayUntilItsEndIsTold) {
  this->stream->Write("a", 0);
  EXPECT_GT(this->stream->Unwritten(), 0U) << "though the kernel may have it";
  std::string more = "b";
  EXPECT_FALSE(this->stream->Send(more));
  EXPECT_EQ(more, "b");
  this->PollUntil([this] { return this->seen.written == 1; });
  EXPECT_TRUE(this->stream->Send(more));
  EXPECT_EQ(more, "");
  std::string got;
  this->PollUntil([&] { return (got += this->world.Take()) == "ab"; });
}

// Whoever is about to write may hear of the end only after that.
TYPED_TEST(NetworkContract, WritesAfterABreakAreIgnored) {
  this->stream->StartReading();
  this->world.Reset();
  this->PollUntil([this] { return this->seen.broken == 1; });
  EXPECT_EQ(this->stream->TryWrite("late"), 0U);
  this->stream->Write("late", 0);
  this->PollMore();
  EXPECT_EQ(this->seen.written, 0);
  EXPECT_EQ(this->seen.broken, 1);
}

TYPED_TEST(NetworkContract, AfterCloseThereAreNoEvents) {
  this->stream->StartReading();
  this->world.Send("late");
  this->stream.reset();
  this->PollMore();
  EXPECT_EQ(this->seen.received, "");
  EXPECT_EQ(this->seen.ended + this->seen.broken, 0);
}

}  // namespace
}  // namespace cloakroom
