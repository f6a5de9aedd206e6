#pragma once

namespace cloakroom {

/// Excludes the malloc heap, which holds requests, replies, passwords and tokens, from core dumps.
/// Stacks and globals are still dumped. Adds a system call whenever the allocator maps memory. Call
/// it once, before loading secrets or starting threads. A no-op without jemalloc (sanitizer
/// builds).
void KeepHeapOutOfCoreDumps();

}  // namespace cloakroom
