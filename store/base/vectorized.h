#pragma once

/// Marks a function whose loops gain from newer instructions than all processors have. On x86-64,
/// the compiler builds it once for each level, and the loader picks one. What it calls must be
/// inlined to gain too. Sanitizers would instrument the picking, which runs before they are ready.
#if defined(__x86_64__) && !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
#define CLOAKROOM_VECTORIZED \
  __attribute__((target_clones("arch=x86-64-v3", "arch=x86-64-v2", "default")))
#else
#define CLOAKROOM_VECTORIZED
#endif
