#include "store/base/wipe_stack.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>

namespace cloakroom {
namespace {

// A whole word, because any single byte also turns up in randomized addresses and stack canaries.
constexpr uint64_t kMark = 0x7365637265742121;
constexpr size_t kWords = 1024;
// AddressSanitizer puts a red zone at the top of WipeStack's frame, which is not overwritten.
constexpr size_t kTopWords = 64;

/// Fills its stack frame with kMark.
[[gnu::noinline, gnu::no_sanitize_address]] void Leave() {
  volatile uint64_t left[kWords];
  for (volatile uint64_t& word : left) word = kMark;
}

/// Counts the marks where the frame of Leave was.
[[gnu::noinline, gnu::no_sanitize_address]] size_t Find() {
  volatile uint64_t found[kWords];
  asm volatile("" : "=m"(found));  // or it would count as never written
  size_t count = 0;
  for (size_t i = 0; i < kWords - kTopWords; ++i) count += found[i] == kMark ? 1 : 0;
  return count;
}

// Without WipeStack between the calls, Find sees the marks of Leave.
TEST(WipeStackTest, NothingIsLeftOfEarlierCalls) {
  Leave();
  EXPECT_GT(Find(), kWords / 2);
  Leave();
  WipeStack();
  EXPECT_EQ(Find(), 0U);
}

}  // namespace
}  // namespace cloakroom
