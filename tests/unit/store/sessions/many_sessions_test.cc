#include "store/sessions/many_sessions.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <tuple>
#include <vector>

#include "store/base/coding.h"

namespace cloakroom {
namespace {

SessionHandle HandleOf(uint64_t number) {
  SessionHandle handle;
  StoreInt(handle.bytes.data(), number);
  return handle;
}

SessionKey NumberedKey(uint64_t number) {
  SessionKey key;
  StoreInt(key.bytes.data(), ~number);
  return key;
}

size_t BytesIn(const SlabHeap& heap) { return heap.slab_used_bytes() + heap.malloc_bytes(); }

class ManySessionsTest : public ::testing::Test {
 protected:
  // Any number of them, none twice, used at times of which many are the same.
  void AddSome(size_t count) {
    for (size_t i = 0; i < count; ++i) {
      const uint64_t number = random();
      const TimeMs seen = static_cast<TimeMs>(random() % 1000);
      ASSERT_TRUE(many.Add({seen, number, HandleOf(number), NumberedKey(number)}));
      seen_of[number] = seen;
    }
  }
  std::map<SeenSerial, uint64_t> InOrder() const {
    std::map<SeenSerial, uint64_t> order;
    for (const auto& [number, seen] : seen_of) order[{seen, number}] = number;
    return order;
  }

  std::mt19937_64 random{5};
  SlabHeap heap;
  size_t histogram_bytes = 0;
  ManySessions many{heap, histogram_bytes, 0};
  std::map<uint64_t, TimeMs> seen_of;
};

TEST_F(ManySessionsTest, KeepsThemInTheOrderOfTheirUse) {
  AddSome(3000);
  for (auto it = seen_of.begin(); it != seen_of.end();) {
    const uint64_t what = random() % 3;
    if (what == 0) {
      it->second += 500;
      many.SetTimes(HandleOf(it->first), it->second, kDeadlineMax);
    }
    if (what == 1) {
      EXPECT_TRUE(many.Remove(HandleOf(it->first)));
      EXPECT_FALSE(many.Remove(HandleOf(it->first)));
      EXPECT_EQ(many.Find(HandleOf(it->first)), nullptr);
      it = seen_of.erase(it);
    } else {
      ++it;
    }
  }
  const std::map<SeenSerial, uint64_t> order = InOrder();
  ASSERT_EQ(many.size(), order.size());

  auto oldest = order.begin();
  many.OldestFirst({}, [&](const UserSession& session) {
    EXPECT_EQ(session.order(), oldest->first);
    EXPECT_EQ(session.key, NumberedKey(oldest->second));
    EXPECT_EQ(*many.Find(session.handle), session.key);
    return ++oldest != order.end();
  });
  EXPECT_EQ(oldest, order.end());

  // From the midst on, those before it.
  auto newest = std::make_reverse_iterator(std::next(order.begin(), order.size() / 2));
  const SeenSerial after = std::next(order.begin(), order.size() / 2)->first;
  many.NewestFirst(&after, {}, [&](const UserSession& session) {
    EXPECT_EQ(session.order(), newest->first);
    return ++newest != order.rend();
  });
  EXPECT_EQ(newest, order.rend());
}

/// The keys of the 20 last of `sessions` by `order`.
std::set<SessionKey> LastKeys(std::vector<UserSession> sessions, const auto& order) {
  std::ranges::sort(sessions, std::greater(), order);
  std::set<SessionKey> keys;
  for (size_t i = 0; i < std::min<size_t>(sessions.size(), 20); ++i) keys.insert(sessions[i].key);
  return keys;
}

void ExpectAsAScan(const ManySessions& many, const SessionFilter& filter) {
  std::vector<UserSession> live;
  std::vector<UserSession> expired;
  std::vector<uint64_t> matching;
  many.OldestFirst({}, [&](const UserSession& each) {
    (each.deadline > filter.live_at ? live : expired).push_back(each);
    if (each.deadline > filter.live_at && filter.Has(each.key.slot()))
      matching.push_back(each.serial);
    return true;
  });
  EXPECT_EQ(many.Count(filter), matching.size());
  std::vector<uint64_t> listed;
  const auto list = [&listed](const UserSession& each) {
    listed.push_back(each.serial);
    return true;
  };
  many.OldestFirst(filter, list);
  EXPECT_EQ(std::exchange(listed, {}), matching);
  many.NewestFirst(nullptr, filter, list);
  std::ranges::reverse(listed);
  EXPECT_EQ(listed, matching);

  std::set<SessionKey> keys;
  const auto take = [&keys](const SessionKey& key) { keys.insert(key); };
  many.LastExpired(filter.live_at, 20, take);
  EXPECT_EQ(std::exchange(keys, {}), LastKeys(expired, [](const UserSession& each) {
              return std::tuple(each.deadline, each.handle.bytes);
            }));
  many.LastRevoked(filter.live_at, 20, take);
  EXPECT_EQ(keys, LastKeys(live, [](const UserSession& each) { return each.handle.bytes; }));
}

// Long stretches have one deadline and one slot, with rare exceptions that no list may skip.
TEST_F(ManySessionsTest, FiltersAnswerAsAScanWhileItGrowsAndShrinks) {
  const SlotSet slots = SlotSet().set(1);
  std::vector<uint64_t> numbers;
  for (TimeMs step = 0; step < 9000; ++step) {
    const auto mostly = [&](TimeMs usual) {
      return random() % 300 == 0 ? static_cast<TimeMs>(random() % 5) : usual;
    };
    const TimeMs deadline = 1 + mostly(step / 700 % 4);
    if (step < 4500) {
      const uint64_t number = numbers.emplace_back(random());
      SessionKey key = NumberedKey(number);
      StoreInt(key.bytes.data(), static_cast<uint16_t>(mostly(step / 1100 % 2)));
      ASSERT_TRUE(many.Add({step, number, HandleOf(number), key, deadline}));
    }
    std::swap(numbers[random() % numbers.size()], numbers.back());
    if (step % 3 == 0) many.SetTimes(HandleOf(numbers.back()), step, deadline);
    if (step >= 4500) {
      ASSERT_TRUE(many.Remove(HandleOf(numbers.back())));
      numbers.pop_back();
    }
    if (step % 100 == 0)
      ExpectAsAScan(many, {step / 100 % 6, random() % 2 == 0 ? &slots : nullptr});
  }
}

TEST_F(ManySessionsTest, RefusesASecondOfTheSameHandleOrOrder) {
  ASSERT_TRUE(many.Add({10, 1, HandleOf(1), NumberedKey(1)}));
  EXPECT_FALSE(many.Add({20, 2, HandleOf(1), NumberedKey(2)}));
  EXPECT_FALSE(many.Add({10, 1, HandleOf(2), NumberedKey(2)}));
  EXPECT_EQ(many.size(), 1U);
  EXPECT_EQ(many.Find(HandleOf(2)), nullptr);
}

TEST_F(ManySessionsTest, TakesAboutWhatItSaysAndGivesAllBack) {
  const size_t empty = BytesIn(heap);
  AddSome(100'000);
  const size_t each = (BytesIn(heap) - empty) / many.size();
  EXPECT_GT(each, many.memory_bytes() / many.size() * 3 / 4);
  EXPECT_LT(each, many.memory_bytes() / many.size() * 5 / 4);
  while (many.size() > 0) {
    const SessionKey key = many.TakeAny();
    EXPECT_EQ(seen_of.erase(~LoadInt<uint64_t>(key.bytes.data())), 1U);
  }
  EXPECT_TRUE(seen_of.empty());
  EXPECT_LE(BytesIn(heap), empty);
}

}  // namespace
}  // namespace cloakroom
