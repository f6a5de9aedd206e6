#include "store/uv/core_dump.h"

#include <jemalloc/jemalloc.h>
#include <sys/mman.h>

#include <cinttypes>
#include <cstdio>
#include <fstream>
#include <memory>
#include <string>

#include "store/base/check.h"

// mallctl is a weak symbol, because sanitizer builds do not link jemalloc.
extern "C" __attribute__((weak)) decltype(mallctl) mallctl;

namespace cloakroom {
namespace {

extent_hooks_t* hooks_of_jemalloc = nullptr;
extent_hooks_t hooks;  // a copy of jemalloc's default hooks, with `alloc` replaced

void* AllocateExtent(extent_hooks_t* /*hooks*/, void* wanted, size_t size, size_t alignment,
                     bool* zero, bool* commit, unsigned arena) {
  void* const extent =
      hooks_of_jemalloc->alloc(hooks_of_jemalloc, wanted, size, alignment, zero, commit, arena);
  if (extent != nullptr) (void)madvise(extent, size, MADV_DONTDUMP);
  return extent;
}

/// Excludes the whole memory mapping that contains `address` from core dumps.
void KeepMappingOut(const void* address) {
  const auto wanted = reinterpret_cast<uintptr_t>(address);
  std::ifstream mappings("/proc/self/maps");
  for (std::string line; std::getline(mappings, line);) {
    uintptr_t begin = 0;
    uintptr_t end = 0;
    if (std::sscanf(line.c_str(), "%" SCNxPTR "-%" SCNxPTR, &begin, &end) != 2) continue;
    if (wanted < begin || wanted >= end) continue;
    (void)madvise(reinterpret_cast<void*>(begin), end - begin, MADV_DONTDUMP);
    return;
  }
}

}  // namespace

// The extents that jemalloc allocated before this call all lie in one mapping.
void KeepHeapOutOfCoreDumps() {
  if (mallctl == nullptr) return;
  size_t size = sizeof(void*);  // mallctl reads and writes a pointer to the hooks
  CHECK(mallctl("arena.0.extent_hooks", &hooks_of_jemalloc, &size, nullptr, 0) == 0);
  hooks = *hooks_of_jemalloc;
  hooks.alloc = AllocateExtent;
  extent_hooks_t* ours = &hooks;
  CHECK(mallctl("arena.0.extent_hooks", nullptr, nullptr, &ours, sizeof(void*)) == 0);
  KeepMappingOut(std::make_unique<char>().get());
}

}  // namespace cloakroom
