#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace cloakroom {

/// Allocates slab pages of 4, 16 or 64 KiB from the ChunkArena. A page can be found from any
/// address inside it, so a block pointer need not identify its page.
///
///   chunk, whole   | head (8) | page                                                  |
///   chunk, cut     | head (32) | page 0 | page 1 | ...             pages of 4 or 16 KiB, aligned
///
/// There is one arena per process. Not thread-safe.
class PageArena {
 public:
  static constexpr std::array<size_t, 3> kSpans = {4 << 10, 16 << 10, 64 << 10};

  /// `at` is 8-byte aligned. `bytes` is slightly below the span if the page follows a chunk's head.
  struct Page {
    char* at = nullptr;
    size_t bytes = 0;
  };

  static PageArena& Get();

  /// Allocates an uninitialized page of size kSpans[span]. O(1).
  [[nodiscard]] Page Allocate(size_t span);
  /// Frees the page that begins at `at`. O(1), and a system call if the page is a part of a chunk.
  void Free(char* at);
  /// The start of the page that contains `inside`. O(1). Reads the chunk's first cache line.
  [[nodiscard]] static char* Find(const void* inside);

 private:
  struct Head;

  [[nodiscard]] Head* NewCutChunk(size_t span);
  void Link(Head* chunk);
  void Unlink(Head* chunk);

  std::array<Head*, 2> with_space_{};  // per span, the cut chunks with a free page
};

}  // namespace cloakroom
