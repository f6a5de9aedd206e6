// Kernels for arm64 use pages of 4, 16 or 64 KiB. To simulate each size, this program overrides the
// two library functions through which the table depends on the page size.

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <random>
#include <vector>

#include "store/base/chunk_arena.h"
#include "store/table/deferred_free.h"
#include "store/table/page_arena.h"

namespace {

size_t fake_page_bytes = 0;  // the simulated page size, or 0 to use the real one
size_t discarded_bytes = 0;

}  // namespace

extern "C" int getpagesize() noexcept {
  return fake_page_bytes != 0 ? static_cast<int>(fake_page_bytes)
                              : static_cast<int>(sysconf(_SC_PAGESIZE));
}

extern "C" int madvise(void* addr, size_t len, int advice) noexcept {
  if (fake_page_bytes == 0 || advice != MADV_DONTNEED)
    return static_cast<int>(syscall(SYS_madvise, addr, len, advice));
  EXPECT_EQ(reinterpret_cast<uintptr_t>(addr) % fake_page_bytes, 0U) << "the kernel would refuse";
  EXPECT_EQ(len % fake_page_bytes, 0U) << "the kernel would discard the rest of the page too";
  std::memset(addr, 0, len);
  discarded_bytes += len;
  return 0;
}

namespace cloakroom {
namespace {

class KernelPagesTest : public testing::TestWithParam<size_t> {
 protected:
  void SetUp() override {
    fake_page_bytes = GetParam();
    discarded_bytes = 0;
  }
  void TearDown() override { fake_page_bytes = 0; }
};

TEST_P(KernelPagesTest, FreeingASlabPageLeavesAdjacentPagesIntact) {
  PageArena arena;
  std::vector<PageArena::Page> pages;
  for (size_t i = 0; i < 300; ++i) {
    pages.push_back(arena.Allocate(i % PageArena::kSpans.size()));
    std::memset(pages.back().at, 'x', pages.back().bytes);
  }
  std::shuffle(pages.begin(), pages.end(), std::mt19937(1));
  for (const PageArena::Page& page : pages) {
    ASSERT_EQ(std::memchr(page.at, 0, page.bytes), nullptr);
    arena.Free(page.at);
    ChunkArena::Get().PurgeAll();
  }
}

TEST_P(KernelPagesTest, ChunkWithOneUsedSlabPageReleasesAllOtherKernelPages) {
  PageArena arena;
  std::vector<char*> pages(ChunkArena::kChunkBytes / PageArena::kSpans[0]);
  for (char*& page : pages) page = arena.Allocate(0).at;
  for (size_t i = 1; i < pages.size(); ++i) arena.Free(pages[i]);
  EXPECT_EQ(discarded_bytes, ChunkArena::kChunkBytes - GetParam());
  arena.Free(pages[0]);
}

// The block is freed in slices that are smaller than a large kernel page and not aligned to it.
TEST_P(KernelPagesTest, FreeingAHugeBlockReleasesOnlyWholeKernelPages) {
  constexpr size_t kBlock = DeferredFree::kBlockBytesMin + 5000;
  void* const block = std::malloc(kBlock);
  const auto start = reinterpret_cast<uintptr_t>(block);
  const size_t whole = (start + kBlock) / GetParam() - (start + GetParam() - 1) / GetParam();
  DeferredFree deferred;
  deferred.Add(block, kBlock);
  while (!deferred.empty()) deferred.Step(3);
  EXPECT_EQ(discarded_bytes, whole * GetParam());
}

INSTANTIATE_TEST_SUITE_P(Bytes, KernelPagesTest, testing::Values(4 << 10, 16 << 10, 64 << 10));

}  // namespace
}  // namespace cloakroom
