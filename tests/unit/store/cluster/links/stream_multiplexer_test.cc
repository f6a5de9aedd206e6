// Each channel keeps what a Stream promises, whatever the others do.

#include "store/cluster/links/stream_multiplexer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "store/base/random_bits.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"
#include "tests/unit/store/cluster/links/multiplexer_pair.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;
using testing::SizeIs;

constexpr size_t kWindow = LinkChannel::kWindowBytes;

std::string Text(size_t size_bytes) {
  std::string bytes(size_bytes, '\0');
  for (size_t i = 0; i < size_bytes; ++i) bytes[i] = static_cast<char>('a' + i * i % 23);
  return bytes;
}

class StreamMultiplexerTest : public testing::Test {
 protected:
  /// The server's end of the newest channel.
  ChannelEnd& Newest() { return *pair.server.accepted.back(); }

  MultiplexerPair pair;
  MultiplexerPair::Side& client = pair.client;
  MultiplexerPair::Side& server = pair.server;
};

TEST_F(StreamMultiplexerTest, BothSidesOpenChannels) {
  const auto first = client.Open("from client");
  EXPECT_EQ(first->stream->TryWrite("hello"), 5U);
  const auto second = server.Open("from server");
  pair.Run(1);
  ASSERT_THAT(server.accepted, SizeIs(1));
  EXPECT_EQ(Newest().greeting, "from client");
  EXPECT_EQ(Newest().received, "hello");
  ASSERT_THAT(client.accepted, SizeIs(1));
  EXPECT_EQ(client.accepted[0]->greeting, "from server");
  EXPECT_EQ(client.accepted[0]->stream->TryWrite("hi"), 2U);
  EXPECT_EQ(Newest().stream->TryWrite("answer"), 6U);
  pair.Run(1);
  EXPECT_EQ(second->received, "hi");
  EXPECT_EQ(first->received, "answer");
}

TEST_F(StreamMultiplexerTest, OnlySmallRequestsWaitForFurtherInput) {
  pair.network.input_lasts_ms = 1;
  const auto channel = client.Open();
  pair.Run();
  const auto send = [&](ChannelEnd& from, std::string_view bytes) {
    EXPECT_EQ(from.stream->TryWrite(bytes), bytes.size());
    pair.Run();
  };
  send(*channel, "a");
  send(*channel, "b");
  EXPECT_EQ(Newest().received, "");
  pair.clock.Advance(1);
  pair.Run();
  EXPECT_EQ(Newest().received, "ab");
  send(Newest(), "reply");
  EXPECT_EQ(channel->received, "reply");
  send(*channel, "c");
  send(*channel, std::string(2000, 'd'));
  EXPECT_THAT(Newest().received, SizeIs(2003));
}

TEST_F(StreamMultiplexerTest, AChannelHasThePeerOfItsCarrier) {
  const LinkChannelPtr channel = client.multiplexer->Open("");
  EXPECT_EQ(channel->info().peer, "10.0.0.2:7000");
  EXPECT_EQ(channel->info().fd, -1);
}

// A command costs a few bytes, and a pass of the loop one system call.
TEST_F(StreamMultiplexerTest, WhatIsWrittenInOnePassLeavesInOneWrite) {
  std::vector<std::unique_ptr<ChannelEnd>> channels;
  for (int i = 0; i < 10; ++i) channels.push_back(client.Open());
  pair.Run();
  const uint64_t writes = client.wire->writes;
  for (const auto& each : channels) EXPECT_EQ(each->stream->TryWrite("GET"), 3U);
  EXPECT_EQ(client.wire->writes, writes);
  pair.network.Poll();
  EXPECT_EQ(client.wire->writes, writes + 1);
  EXPECT_EQ(client.wire->from_server.size(), 10 * (3 + kChannelFrameHeadBytes));
  EXPECT_EQ(channels[0]->stream->TryWrite("SET"), 3U);
  client.multiplexer->Flush();
  EXPECT_EQ(client.wire->writes, writes + 2);
  pair.Run();
  EXPECT_EQ(server.accepted[0]->received, "GETSET");
}

TEST_F(StreamMultiplexerTest, ASlowChannelDelaysNoOther) {
  const auto slow = client.Open();
  const auto quick = client.Open();
  pair.Run();
  server.accepted[0]->stream->StopReading();
  const std::string bytes = Text(20 * kWindow);
  std::string rest = bytes;
  EXPECT_FALSE(slow->In([&](Stream& stream) { return stream.Send(rest); }));
  pair.Run();
  EXPECT_EQ(slow->stream->Unwritten(), bytes.size() - kWindow) << "the rest takes no memory there";
  EXPECT_EQ(slow->stream->TryWrite("overtakes"), 0U);
  for (int i = 0; i < 100; ++i) {
    quick->stream->Write(Text(kWindow), 0);
    pair.Run();
  }
  EXPECT_EQ(server.accepted[1]->received.size(), 100 * kWindow);
  EXPECT_EQ(server.accepted[0]->received, "");
  server.accepted[0]->In([](Stream& stream) { return stream.StartReading(), 0; });
  pair.Run();
  EXPECT_TRUE(server.accepted[0]->received == bytes);
  EXPECT_EQ(slow->events, "W");
  EXPECT_EQ(slow->stream->Unwritten(), 0U);
}

// Whoever has no space is asked again by the next poll.
TEST_F(StreamMultiplexerTest, AReaderWithoutSpaceGetsAllLater) {
  const auto channel = client.Open();
  pair.Run();
  Newest().space_bytes = 0;
  EXPECT_EQ(channel->stream->TryWrite("hello"), 5U);
  pair.Run();
  EXPECT_EQ(Newest().received, "");
  Newest().space_bytes = 2;
  pair.Run();
  EXPECT_EQ(Newest().received, "hello");
}

// Another event of the same poll may have made space for it.
TEST_F(StreamMultiplexerTest, NewBytesDoNotOvertakeThoseThatWait) {
  const auto other = client.Open();
  const auto channel = client.Open();
  pair.Run();
  Newest().space_bytes = 0;
  EXPECT_EQ(channel->stream->TryWrite("one"), 3U);
  pair.Run();
  server.accepted[0]->acts_at = 'R';
  server.accepted[0]->act = [this] { Newest().space_bytes = SIZE_MAX; };
  EXPECT_EQ(other->stream->TryWrite("x"), 1U);
  EXPECT_EQ(channel->stream->TryWrite("two"), 3U);
  pair.Run();
  EXPECT_EQ(Newest().received, "onetwo");
}

// A carrier that takes nothing must not fill the memory with what many channels write.
TEST_F(StreamMultiplexerTest, AFullCarrierStopsAllChannels) {
  std::vector<std::unique_ptr<ChannelEnd>> channels;
  for (int i = 0; i < 200; ++i) channels.push_back(client.Open());
  pair.Run();
  client.wire->window_bytes = 0;
  size_t taken = 0;
  for (const auto& each : channels) {
    std::string bytes = Text(kWindow);
    taken += each->stream->TryWrite(bytes);
    pair.network.Poll();
  }
  EXPECT_LT(taken, size_t{5} << 19);
  EXPECT_GT(taken, size_t{1} << 20);
  channels.back()->stream->Write("at last", 0);
  pair.Run();
  EXPECT_EQ(channels.back()->events, "");
  client.wire->window_bytes = SIZE_MAX;
  pair.Run();
  EXPECT_EQ(channels.back()->events, "W");
  EXPECT_EQ(Newest().received, "at last");
}

TEST_F(StreamMultiplexerTest, TheEndComesAfterTheBytes) {
  auto channel = client.Open();
  pair.Run();
  Newest().space_bytes = 2;
  EXPECT_EQ(channel->stream->TryWrite("bye"), 3U);
  channel.reset();
  pair.Run();
  EXPECT_EQ(Newest().events, "RRE");
  EXPECT_EQ(Newest().received, "bye");
  EXPECT_EQ(Newest().stream->TryWrite("late"), 0U);
  Newest().In([](Stream& stream) { return stream.Write("late", 0), 0; });
  pair.Run();
  EXPECT_EQ(Newest().events, "RREB");
  EXPECT_EQ(server.broken, "") << "the others go on";
}

// An unfinished command or reply must not look complete.
TEST_F(StreamMultiplexerTest, ACloseThatLosesBytesIsNoCleanEnd) {
  auto channel = client.Open();
  pair.Run();
  channel->stream->Write(Text(2 * kWindow), 0);
  channel.reset();
  pair.Run();
  EXPECT_EQ(Newest().events, "B");
}

// Who waits for room must hear that there will be none, even if it does not read.
TEST_F(StreamMultiplexerTest, AWriterHearsThatThePeerHasGone) {
  auto channel = client.Open();
  pair.Run();
  channel->stream->StopReading();
  Newest().stream->Write(Text(2 * kWindow), 0);
  Newest().stream->StopReading();
  pair.Run();
  channel.reset();
  pair.Run();
  EXPECT_EQ(Newest().events, "B");
}

TEST_F(StreamMultiplexerTest, ABrokenCarrierBreaksAllChannels) {
  const auto first = client.Open();
  const auto second = server.Open();
  pair.Run();
  client.wire->Break();
  pair.Run();
  EXPECT_EQ(first->events, "B");
  EXPECT_EQ(client.accepted[0]->events, "B");
  EXPECT_EQ(client.broken, "the connection broke");
  EXPECT_EQ(client.multiplexer->Open(""), nullptr);
  EXPECT_EQ(server.broken, "the peer closed the connection");
  EXPECT_EQ(second->events, "B");
  EXPECT_EQ(first->stream->TryWrite("late"), 0U);
  first->stream->Write("late", 0);
  pair.Run();
  EXPECT_EQ(first->events, "B");
}

TEST_F(StreamMultiplexerTest, AClosedMultiplexerBreaksItsChannelsFromTheLoop) {
  const auto channel = client.Open();
  pair.Run();
  channel->In([this](Stream& /*stream*/) { return client.multiplexer.reset(), 0; });
  pair.Run();
  EXPECT_EQ(channel->events, "B");
  EXPECT_EQ(client.broken, "") << "its owner knows";
  EXPECT_EQ(Newest().events, "B");
}

TEST_F(StreamMultiplexerTest, NumbersAreUsedAgain) {
  for (int i = 0; i < 100; ++i) {
    auto channel = client.Open();
    pair.network.Poll();
    EXPECT_EQ(ReadChannelFrame(client.wire->from_server)->number, 0U);
    pair.Run();
    if (i % 2 == 0) {
      channel.reset();
      pair.Run();
      server.accepted.clear();
    } else {
      server.accepted.clear();
      pair.Run();
      channel.reset();
    }
    pair.Run();
  }
  EXPECT_EQ(client.multiplexer->channels(), 0U);
  EXPECT_EQ(server.multiplexer->channels(), 0U);
}

std::string Frame(ChannelFrameKind kind, uint32_t number, std::string_view payload) {
  std::string frame;
  AppendChannelFrame(frame, kind, number, payload);
  return frame;
}

TEST_F(StreamMultiplexerTest, UnknownFramesArePassedOver) {
  const auto channel = client.Open();
  pair.Run();
  server.wire->Send(Frame(static_cast<ChannelFrameKind>(99), 0, Text(60'000)));
  EXPECT_EQ(channel->stream->TryWrite("hello"), 5U);
  pair.Run();
  EXPECT_EQ(Newest().received, "hello");
}

TEST(StreamMultiplexerDamageTest, FramesThatCannotBeEndTheConnection) {
  using Kind = ChannelFrameKind;
  const std::string data = Frame(Kind::kData, 0, Text(40'000));
  for (const std::string& frames :
       {Frame(Kind::kData, 2, "x"), Frame(Kind::kData, 1, "x"), Frame(Kind::kOpen, 0, ""),
        Frame(Kind::kOpen, 1, ""), Frame(Kind::kOpen, 4, ""), Frame(Kind::kOpen, 2, Text(5000)),
        Frame(Kind::kCredit, 0, "x"), Frame(Kind::kClose, 0, ""), data + data,
        Frame(Kind::kClose, 0, Text(1)) + Frame(Kind::kData, 0, "x")}) {
    MultiplexerPair pair;
    const auto channel = pair.client.Open();
    pair.Run();
    pair.server.accepted[0]->stream->StopReading();
    pair.server.wire->Send(frames);
    pair.Run();
    EXPECT_NE(pair.server.broken, "") << frames.substr(0, 20);
    EXPECT_TRUE(pair.server.wire->closed);
  }
}

// No event follows, and nothing is used that is gone: this test is for the sanitizers.
TEST(StreamMultiplexerCloseTest, AnEventMayCloseAnything) {
  for (const char event : {'S', 'R', 'W', 'E', 'B'})
    for (const bool all : {false, true}) {
      MultiplexerPair pair;
      auto other = pair.client.Open();
      const auto bystander = pair.client.Open();
      pair.Run();
      ChannelEnd& closes = *pair.server.accepted[0];
      int acts = 0;
      closes.acts_at = event;
      closes.act = [&] {
        ++acts;
        closes.stream.reset();
        if (all) pair.server.multiplexer.reset();
      };
      closes.stream->Write("hello", 0);
      other->stream->Write(Text(30'000), 0);
      pair.Run();
      if (event == 'E') other.reset();
      if (event == 'B') pair.server.wire->Break();
      pair.Run();
      EXPECT_EQ(acts, 1) << event;
      EXPECT_EQ(bystander->events, all || event == 'B' ? "B" : "");
    }
}

/// One end that sends random pieces, and reads with pauses and in random sizes.
class RandomChannelUser {
 public:
  RandomChannelUser(ChannelEnd& end, SeededRandom& random) : end_(end), random_(random) {}

  void Act() {
    end_.space_bytes = Size();
    end_.In([this](Stream& stream) {
      Draw(4) == 0 ? stream.StopReading() : stream.StartReading();
      if (rest_.empty()) rest_ = New(Size());
      if (Draw(2) == 0)
        rest_.erase(0, stream.TryWrite(rest_));
      else
        stream.Send(rest_);
      return 0;
    });
  }
  /// Stops the pauses, and sends what is left. Returns whether all is sent.
  bool Finish() {
    end_.space_bytes = SIZE_MAX;
    return end_.In([this](Stream& stream) {
      stream.StartReading();
      return stream.Send(rest_) && stream.Unwritten() == 0;
    });
  }
  [[nodiscard]] const std::string& sent() const { return sent_; }

 private:
  uint64_t Draw(uint64_t bound) { return ScaleBits(random_.Next(), bound); }
  /// Mostly few bytes, but also more than the other side allows.
  size_t Size() { return Draw(uint64_t{1} << Draw(19)); }
  std::string New(size_t size_bytes) {
    std::string bytes(size_bytes, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random_.Next());
    sent_ += bytes;
    return bytes;
  }

  ChannelEnd& end_;
  SeededRandom& random_;
  std::string sent_;
  std::string rest_;
};

TEST(StreamMultiplexerRandomTest, EachEndGetsWhatTheOtherHasSent) {
  constexpr size_t kChannels = 5;
  for (uint64_t seed = 1; seed <= SeedCount(4); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SeededRandom random(seed);
    MultiplexerPair pair;
    std::vector<std::unique_ptr<ChannelEnd>> opened;
    for (size_t i = 0; i < kChannels; ++i) opened.push_back(pair.client.Open());
    pair.Run();
    std::vector<RandomChannelUser> users;
    for (size_t i = 0; i < kChannels; ++i) {
      users.emplace_back(*opened[i], random);
      users.emplace_back(*pair.server.accepted[i], random);
    }
    const auto size = [&random] {
      return ScaleBits(random.Next(), uint64_t{1} << ScaleBits(random.Next(), 19));
    };
    for (int i = 0; i < 200; ++i) {
      for (RandomChannelUser& each : users) each.Act();
      for (MultiplexerPair::Side* const side : {&pair.client, &pair.server})
        side->wire->window_bytes = side->wire->from_server.size() + size();
      pair.Step(size());
    }
    pair.client.wire->window_bytes = pair.server.wire->window_bytes = SIZE_MAX;
    for (bool done = false; !done;) {
      done = true;
      for (RandomChannelUser& each : users) done = each.Finish() && done;
      pair.Run();
    }
    for (size_t i = 0; i < kChannels; ++i) {
      EXPECT_TRUE(pair.server.accepted[i]->received == users[2 * i].sent());
      EXPECT_TRUE(opened[i]->received == users[2 * i + 1].sent());
    }
  }
}

}  // namespace
}  // namespace cloakroom
