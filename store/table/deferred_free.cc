#include "store/table/deferred_free.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>

namespace cloakroom {
namespace {

constexpr size_t kBudgetPageBytes = 4096;

/// Releases to the kernel the whole pages of block `at` that end within the byte range (from, to].
/// The block itself stays allocated.
void GiveBackPages(char* at, size_t from, size_t to) {
  const auto page = static_cast<size_t>(getpagesize());
  const auto start = reinterpret_cast<uintptr_t>(at);
  const uintptr_t first = (start + std::max(from, page - 1)) / page * page;
  const uintptr_t last = (start + to) / page * page;
  // If madvise fails, free() releases the pages later.
  if (first < last) (void)madvise(at + (first - start), last - first, MADV_DONTNEED);
}

}  // namespace

DeferredFree::~DeferredFree() {
  for (const Block& block : blocks_) std::free(block.at);
}

void DeferredFree::Add(void* block, size_t bytes) {
  blocks_.push_back({static_cast<char*>(block), bytes, 0});
  bytes_ += bytes;
}

size_t DeferredFree::Step(size_t budget) {
  while (budget > 0 && !blocks_.empty()) {
    Block& block = blocks_.back();
    const size_t left = block.bytes - block.given_back;
    const size_t pages = std::min(budget, (left + kBudgetPageBytes - 1) / kBudgetPageBytes);
    const size_t bytes = std::min(left, pages * kBudgetPageBytes);
    GiveBackPages(block.at, block.given_back, block.given_back + bytes);
    block.given_back += bytes;
    bytes_ -= bytes;
    budget -= pages;
    if (block.given_back == block.bytes) {
      std::free(block.at);
      blocks_.pop_back();
    }
  }
  return budget;
}

}  // namespace cloakroom
