#include "store/table/page_arena.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <bit>

#include "store/base/check.h"
#include "store/base/chunk_arena.h"

namespace cloakroom {
namespace {

constexpr size_t kChunkBytes = ChunkArena::kChunkBytes;
constexpr size_t kWholeHeadBytes = 8;
constexpr size_t kCutHeadBytes = 32;
// The start of a subdivided chunk always stays in use, because it holds the header.
constexpr size_t kAlwaysUsedBytes = PageArena::kSpans[0];
constexpr size_t kWhole = 2;  // the index of the page size that fills a whole chunk

char* ChunkOf(const void* inside) {
  const auto at = reinterpret_cast<uintptr_t>(inside);
  return reinterpret_cast<char*>(at & ~(kChunkBytes - 1));
}

}  // namespace

// The header of a chunk. An undivided chunk stores only `span`.
struct PageArena::Head {
  uint32_t span;  // the page size in bytes
  uint32_t used;  // a bitmap of the pages in use
  Head* previous;
  Head* next;

  [[nodiscard]] uint32_t all() const { return (uint32_t{1} << (kChunkBytes / span)) - 1; }
  [[nodiscard]] size_t Number() const { return span == kSpans[0] ? 0 : 1; }
  /// Returns the bytes that count as unused while page `number` is free, whatever the kernel's page
  /// size.
  [[nodiscard]] size_t FreeBytes(size_t number) const {
    return number == 0 ? span - kAlwaysUsedBytes : span;
  }
  /// Releases the kernel pages that back the free page `number`, unless they also hold the header
  /// or a page in use. A kernel page can be larger than a span.
  void GiveBack(size_t number) {
    const auto kernel_page = static_cast<size_t>(getpagesize());
    const size_t bytes = std::max<size_t>(span, kernel_page);
    const size_t begin = number * span / bytes * bytes;
    const uint32_t sharing = ((uint32_t{1} << (bytes / span)) - 1) << (begin / span);
    const size_t kept = begin == 0 ? kernel_page : 0;
    if ((used & sharing) != 0 || kept == bytes) return;
    (void)madvise(reinterpret_cast<char*>(this) + begin + kept, bytes - kept, MADV_DONTNEED);
  }
};

PageArena& PageArena::Get() {
  static PageArena arena;
  return arena;
}

char* PageArena::Find(const void* inside) {
  char* const chunk = ChunkOf(inside);
  const uint32_t span = reinterpret_cast<const Head*>(chunk)->span;
  if (span == kChunkBytes) [[likely]]
    return chunk + kWholeHeadBytes;
  const auto offset = static_cast<size_t>(static_cast<const char*>(inside) - chunk);
  const size_t start = offset & ~(size_t{span} - 1);
  return start == 0 ? chunk + kCutHeadBytes : chunk + start;
}

PageArena::Page PageArena::Allocate(size_t span) {
  static_assert(sizeof(Head) <= kCutHeadBytes);
  if (span == kWhole) {
    auto* const chunk = static_cast<char*>(ChunkArena::Get().Allocate(ChunkArena::Use::kWhole));
    reinterpret_cast<Head*>(chunk)->span = kChunkBytes;
    return {chunk + kWholeHeadBytes, kChunkBytes - kWholeHeadBytes};
  }
  Head* const head = with_space_[span] != nullptr ? with_space_[span] : NewCutChunk(span);
  const auto number = static_cast<size_t>(std::countr_one(head->used));
  head->used |= uint32_t{1} << number;
  ChunkArena::Get().TakeFreeParts(head->FreeBytes(number));
  if (head->used == head->all()) Unlink(head);
  char* const chunk = reinterpret_cast<char*>(head);
  if (number == 0) return {chunk + kCutHeadBytes, kSpans[span] - kCutHeadBytes};
  return {chunk + number * kSpans[span], kSpans[span]};
}

void PageArena::Free(char* at) {
  char* const chunk = ChunkOf(at);
  auto* const head = reinterpret_cast<Head*>(chunk);
  if (head->span == kChunkBytes) return ChunkArena::Get().Free(chunk);
  const auto number = static_cast<size_t>(at - chunk) / head->span;
  CHECK((head->used >> number & 1) != 0);
  if (head->used == head->all()) Link(head);
  head->used &= ~(uint32_t{1} << number);
  ChunkArena::Get().AddFreeParts(head->FreeBytes(number));
  if (head->used == 0) {
    Unlink(head);
    ChunkArena::Get().TakeFreeParts(kChunkBytes - kAlwaysUsedBytes);
    return ChunkArena::Get().Free(chunk);
  }
  head->GiveBack(number);
}

PageArena::Head* PageArena::NewCutChunk(size_t span) {
  auto* const head = static_cast<Head*>(ChunkArena::Get().Allocate(ChunkArena::Use::kCut));
  head->span = static_cast<uint32_t>(kSpans[span]);
  head->used = 0;
  ChunkArena::Get().AddFreeParts(kChunkBytes - kAlwaysUsedBytes);
  Link(head);
  return head;
}

void PageArena::Link(Head* chunk) {
  Head*& first = with_space_[chunk->Number()];
  chunk->previous = nullptr;
  chunk->next = first;
  if (first != nullptr) first->previous = chunk;
  first = chunk;
}

void PageArena::Unlink(Head* chunk) {
  (chunk->previous != nullptr ? chunk->previous->next : with_space_[chunk->Number()]) = chunk->next;
  if (chunk->next != nullptr) chunk->next->previous = chunk->previous;
}

}  // namespace cloakroom
