#include "store/keyspace/idle_compressor.h"
#include "store/keyspace/memory_plan.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <random>
#include <string>
#include <vector>

namespace cloakroom {
namespace {

class IdleCompressorTest : public testing::Test {
 protected:
  static constexpr TimeMs kIdleMs = 10'000;
  using Maker = std::function<std::string()>;

  IdleCompressorTest() {
    options_.idle_ms = kIdleMs;
    keys_.compressor().set_options(options_);
  }

  void Commit() {
    keys_.Apply({++sequence_, 1, now_}, batch_.bytes(), batch_.positions());
    batch_.Clear();
  }
  void Put(const std::string& prefix, int first, int count, const Maker& make) {
    for (int i = first; i < first + count; ++i) {
      const std::string key = prefix + std::to_string(i);
      batch_.PutString(0, keys_.Ref(key), values_[key] = make(), kNoDeadline);
      Commit();
    }
  }
  /// Lets time pass, and the compressor work until it is done.
  void Wait(TimeMs span_ms = kIdleMs + 1000) {
    now_ += span_ms;
    for (int steps = 0; keys_.compressor().IsDue(now_); ++steps) {
      ASSERT_LT(steps, 100'000) << "it never comes to rest";
      (void)keys_.compressor().Step(now_, 16, SIZE_MAX);
    }
    for (const auto& [key, value] : values_) ASSERT_EQ(keys_.Plain(At(key)).value(), value);
  }
  [[nodiscard]] const Entry& At(const std::string& key) const {
    return *keys_.Find(0, keys_.Ref(key), now_);
  }
  [[nodiscard]] IdleCompressor::Figures Figures() const { return keys_.compressor().figures(); }

  std::string Noise(size_t bytes) {
    std::string noise(bytes, '\0');
    for (char& c : noise) c = static_cast<char>(random_());
    return noise;
  }
  /// Values that have a long part in common, and no repeats within themselves.
  Maker Alike(size_t common_bytes = 200) {
    return [this, common = Noise(common_bytes)] { return common + Noise(12); };
  }

  std::mt19937_64 random_{1};
  Keyspace keys_{2, 7};
  CompressOptions options_;
  WriteBatch batch_;
  TimeMs now_ = 1'000'000;
  uint64_t sequence_ = 0;
  std::map<std::string, std::string> values_;
};

TEST(KeyPrefixTest, EndsBeforeTheId) {
  for (const auto& [key, prefix] : std::map<std::string, std::string>{
           {"sess:Zk3-_9aQ", "sess:"},
           {"PHPREDIS_SESSION:a81f0c", "PHPREDIS_SESSION:"},
           {"app2:cache:81723:cart", "app2:cache:"},
           {"user:7:cart", "user:"},
           {"spring:session:sessions:expires:33f", "spring:session:sessions:"},
           {"sess_81ab_cd", "sess_"},
           {"Zk3-_9aQ", ""},
           {"", ""}})
    EXPECT_EQ(KeyPrefix(key), prefix) << key;
}

TEST_F(IdleCompressorTest, OnlyIdleValuesAreCompressed) {
  Put("a:", 0, 2000, Alike());
  Wait(kIdleMs - 1);
  EXPECT_EQ(Figures().entries, 0U);
  At("a:7").set_clock(keys_.access_clock().Fresh(now_));
  Wait(3000);
  EXPECT_EQ(Figures().entries, 1999U);
  EXPECT_FALSE(At("a:7").compressed());
  EXPECT_LT(Figures().stored_bytes, Figures().plain_bytes / 5);
  Wait();
  EXPECT_TRUE(At("a:7").compressed());
  const uint64_t passes = Figures().passes;
  Wait(100 * kIdleMs);
  EXPECT_EQ(Figures().passes, passes) << "nothing has changed";
}

TEST_F(IdleCompressorTest, AllSizesComeBack) {
  const std::string common = Noise(40);
  size_t size = 0;
  Put("a:", 0, 700, [&] {
    size += size < 600 ? 1 : 330;
    std::string value;
    while (value.size() < size) value += common;
    return value.substr(0, size);
  });
  Wait();
  EXPECT_TRUE(At("a:254").compressed() && At("a:255").compressed() && At("a:690").compressed());
  EXPECT_FALSE(At("a:5").compressed() || At("a:699").compressed());
}

TEST_F(IdleCompressorTest, TheThirdReadExpandsAValueIfThereIsRoom) {
  Put("a:", 0, 100, Alike());
  Wait();
  const auto read = [this](int times, size_t room_bytes) {
    for (int i = 0; i < times; ++i) keys_.RecordRead(0, At("a:1"));
    (void)keys_.compressor().Step(now_, 16, room_bytes);
    return At("a:1").compressed();
  };
  EXPECT_TRUE(read(3, 0));
  EXPECT_TRUE(read(2, SIZE_MAX));
  EXPECT_FALSE(read(1, SIZE_MAX));
  EXPECT_EQ(At("a:1").value(), values_["a:1"]);
}

TEST_F(IdleCompressorTest, EachCommonPrefixHasADictionaryUpToABound) {
  for (const char* prefix : {"a:", "b:", "c:"}) Put(prefix, 0, 100, Alike());
  Wait();
  EXPECT_EQ(Figures().dictionaries, 3U);
  EXPECT_EQ(Figures().entries, 300U);
  const Maker alike = Alike();
  for (int i = 0; i < 50; ++i) Put(fmt::format("p{}:", i), 0, 100, alike);
  Wait();
  EXPECT_LE(Figures().dictionaries, ValueKinds::kKindsMax + 1);
  EXPECT_EQ(Figures().entries, values_.size());
}

TEST_F(IdleCompressorTest, ValuesThatAreIdleLaterThanAFewOthersAreCompressed) {
  const Maker alike = Alike();
  Put("", 0, 10, alike);
  Wait(kIdleMs / 2);
  Put("", 10, 300, alike);
  for (int i = 0; i < 10; ++i) Wait(kIdleMs / 4);
  EXPECT_EQ(Figures().entries, 310U);
}

TEST_F(IdleCompressorTest, ADictionaryGoesWhenItsValuesHaveExpired) {
  const Maker alike = Alike();
  for (int i = 0; i < 100; ++i)
    batch_.PutString(0, keys_.Ref(std::to_string(i)), alike(), now_ + 5 * kIdleMs);
  Commit();
  Wait();
  ASSERT_EQ(Figures().dictionaries, 1U);
  Wait(5 * kIdleMs);
  while (!keys_.Sweep(now_, 1000)) {
  }
  Wait();
  EXPECT_EQ(Figures().dictionaries, 0U);
}

TEST_F(IdleCompressorTest, PassesEndWhateverTheKindsAre) {
  const Maker makers[] = {Alike(), Alike(), [this] { return Noise(100); }};
  for (const uint32_t samples_min : {2U, 3U, 8U}) {
    options_.samples_min = samples_min;
    keys_.compressor().set_options(options_);
    for (int round = 0; round < 150 && !HasFatalFailure(); ++round) {
      Put(fmt::format("p{}:", random_() % 12), static_cast<int>(random_() % 10),
          static_cast<int>(1 + random_() % 6), makers[random_() % 3]);
      Wait();
    }
  }
  EXPECT_GT(Figures().entries, 0U);
}

TEST_F(IdleCompressorTest, ABetterDictionaryReplacesOneThatIsThenFreed) {
  Put("a:", 0, 500, Alike());
  Wait();
  Put("a:", 500, 2000, Alike());
  Wait();
  EXPECT_EQ(Figures().entries, 2500U);
  EXPECT_EQ(Figures().dictionaries, 2U);
  Put("a:", 0, 500, [] { return "short"; });
  Wait();
  EXPECT_EQ(Figures().dictionaries, 1U);
  batch_.FlushAll();
  Commit();
  keys_.SweepDetached();
  values_.clear();
  Wait();
  EXPECT_EQ(Figures().entries + Figures().stored_bytes + Figures().overhead_bytes, 0U);
}

TEST_F(IdleCompressorTest, WhatDoesNotShrinkIsTriedOnce) {
  const Maker alike = Alike();
  const Maker noise = [this] { return Noise(200); };
  Put("sealed:", 0, 500, noise);
  Put("mixed:", 0, 500, alike);
  Wait();
  Put("mixed:", 500, 50, noise);
  Wait();
  EXPECT_EQ(Figures().entries, 500U);
  EXPECT_EQ(Figures().incompressible, std::vector<std::string>{"sealed:"});
  const uint64_t refused = Figures().refused;
  Put("mixed:", 500, 1, alike);
  Wait();
  EXPECT_EQ(Figures().entries, 501U);
  EXPECT_EQ(Figures().refused, refused);
  Put("sealed:", 0, 500, alike);
  Wait(100 * kIdleMs);
  EXPECT_EQ(Figures().entries, 1001U);
}

TEST_F(IdleCompressorTest, ALessonMayOutliveItsKeyspace) {
  std::function<void()> lesson;
  options_.offload = [&lesson](std::function<void()> work) { lesson = std::move(work); };
  keys_.compressor().set_options(options_);
  Put("a:", 0, 100, Alike());
  now_ += 2 * kIdleMs;
  for (int i = 0; i < 1000; ++i) (void)keys_.compressor().Step(now_, 16, SIZE_MAX);
  ASSERT_TRUE(lesson);
  EXPECT_EQ(Figures().dictionaries, 0U);
  keys_.Reset();
  lesson();
  EXPECT_EQ(Figures().dictionaries, 0U);
}

TEST_F(IdleCompressorTest, RoomIsPlannedForTheExpandedValue) {
  Put("a:", 0, 100, Alike(3000));
  Wait();
  ASSERT_TRUE(At("a:1").compressed());
  batch_.WriteString(0, keys_.Ref("a:1"), 0, "x");
  EXPECT_GT(MemoryFor(keys_, batch_), 2900U);
}

TEST_F(IdleCompressorTest, AValueOfAnotherLengthStopsTheProcess) {
  Put("a:", 0, 100, Alike());
  Wait();
  CompressedTrailer trailer = At("a:1").trailer();
  ++trailer.plain_bytes;
  At("a:1").set_trailer(trailer);
  EXPECT_DEATH((void)keys_.Plain(At("a:1")), "packed_value_is_whole");
  EXPECT_DEATH((void)At("a:2").value(), "compressed");
}

}  // namespace
}  // namespace cloakroom
