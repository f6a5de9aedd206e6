#include "store/uv/uv_process.h"

#include <fcntl.h>
#include <jemalloc/jemalloc.h>
#include <malloc.h>
#include <sys/resource.h>
#include <unistd.h>
#include <uv.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "store/base/chunk_arena.h"
#include "store/uv/cgroup.h"

// The jemalloc functions are weak symbols, because sanitizer builds do not link jemalloc.
extern "C" __attribute__((weak)) decltype(mallctl) mallctl;
extern "C" __attribute__((weak)) decltype(malloc_stats_print) malloc_stats_print;

namespace cloakroom {
namespace {

// A busy server's allocator always holds about this much in dirty pages.
constexpr size_t kDirtyBytesIgnored = size_t{1} << 20;
// The allocator's statistics are renewed once the event loop's own memory has changed by this much.
constexpr size_t kDriftBytesMax = size_t{64} << 10;
// The resident memory and address space that code and stacks occupy.
constexpr size_t kResidentOverhead = size_t{8} << 20;
constexpr size_t kMappedOverhead = size_t{80} << 20;

/// Returns the soft limit for `resource`, or 0 if it is unlimited.
size_t SoftRlimit(int resource) {
  rlimit limit{};
  return getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY ? 0 : limit.rlim_cur;
}

size_t JemallocFigure(const char* name) {
  size_t value = 0;
  size_t size = sizeof value;
  return mallctl != nullptr && mallctl(name, &value, &size, nullptr, 0) == 0 ? value : 0;
}

/// What this thread has allocated, less what it has freed, modulo 2^64. It is always up to date.
size_t HeldByThread() {
  return JemallocFigure("thread.allocated") - JemallocFigure("thread.deallocated");
}

}  // namespace

UvProcess::UvProcess()
    : statm_(open("/proc/self/statm", O_RDONLY | O_CLOEXEC)),
      system_bytes_(uv_get_total_memory()),
      cgroup_bytes_(CgroupMemoryLimit("")) {}

UvProcess::~UvProcess() {
  if (statm_ >= 0) close(statm_);
}

int UvProcess::id() const { return static_cast<int>(getpid()); }

UvProcess::Mapped UvProcess::ReadMapped() const {
  std::array<char, 160> text{};
  if (pread(statm_, text.data(), text.size() - 1, 0) <= 0) return {};
  std::array<size_t, 6> bytes{};
  char* at = text.data();
  for (size_t& each : bytes) each = std::strtoull(at, &at, 10) * static_cast<size_t>(getpagesize());
  return {bytes[0], bytes[1], bytes[5]};
}

size_t UvProcess::ResidentBytes() const { return ReadMapped().resident_bytes; }

/// jemalloc's statistics are a snapshot, which takes tens of microseconds to renew.
void UvProcess::RefreshFigures() const {
  uint64_t epoch = 1;
  size_t size = sizeof epoch;
  mallctl("epoch", &epoch, &size, &epoch, size);
  held_at_refresh_ = HeldByThread();
}

size_t UvProcess::AllocatedBytes() const { return AllocatorFigures().allocated; }

// Combines malloc's statistics with those of the chunk arena, which tables use directly.
Process::Allocator UvProcess::AllocatorFigures() const {
  const size_t used = ChunkArena::Get().used_bytes_beside_malloc();
  const size_t free = ChunkArena::Get().free_bytes();
  if (mallctl == nullptr) {
    const struct mallinfo2 info = mallinfo2();
    const size_t held = info.arena + info.hblkhd;
    return {info.uordblks + info.hblkhd + used, held + used, held + used + free};
  }
  if (HeldByThread() - held_at_refresh_ + kDriftBytesMax > 2 * kDriftBytesMax) {
    RefreshFigures();
    is_refreshed_ = true;
  }
  return {JemallocFigure("stats.allocated") + used, JemallocFigure("stats.active") + used,
          JemallocFigure("stats.resident") + used + free};
}

std::string UvProcess::AllocatorReport() const {
  std::string report;
  if (malloc_stats_print == nullptr) return report;
  malloc_stats_print(
      [](void* out, const char* text) { static_cast<std::string*>(out)->append(text); }, &report,
      nullptr);
  return report;
}

size_t UvProcess::ReadHeapLimit(bool within_machine) {
  resident_limit_ = cgroup_bytes_ = CgroupMemoryLimit("");
  system_bytes_ = uv_get_total_memory();
  const size_t machine = within_machine ? system_bytes_ : 0;
  if (machine != 0 && (resident_limit_ == 0 || machine < resident_limit_))
    resident_limit_ = machine;
  address_limit_ = SoftRlimit(RLIMIT_AS);
  data_limit_ = SoftRlimit(RLIMIT_DATA);
  const auto heap = [](size_t limit, size_t overhead) {
    return limit == 0 ? SIZE_MAX : limit - std::min(overhead, limit / 4 * 3);
  };
  const size_t least =
      std::min({heap(resident_limit_, kResidentOverhead), heap(address_limit_, kMappedOverhead),
                heap(data_limit_, kMappedOverhead)});
  return least == SIZE_MAX ? 0 : least;
}

std::optional<size_t> UvProcess::FreeBytes() const {
  // Keep a reserve for small unchecked allocations, and for stacks that are mapped on first use.
  constexpr size_t kReserveMin = size_t{8} << 20;
  std::optional<size_t> least;
  const auto heed = [&least](size_t limit, size_t used) {
    const size_t free = limit - std::min(limit, used + kReserveMin + limit / 32);
    if (limit != 0) least = std::min(least.value_or(free), free);
  };
  if (resident_limit_ == 0 && address_limit_ == 0 && data_limit_ == 0) return least;
  if (mallctl != nullptr) RefreshFigures();  // freed memory may still be resident
  is_refreshed_ = true;
  const size_t heap = AllocatorFigures().resident;
  heed(resident_limit_, heap);
  if (address_limit_ == 0 && data_limit_ == 0) return least;
  const Mapped read = ReadMapped();
  const auto mapped = [&](size_t bytes) {
    if (bytes == 0) return heap + kMappedOverhead;
    // Subtract retained memory, which jemalloc will reuse.
    return bytes - std::min(bytes, JemallocFigure("stats.retained"));
  };
  heed(address_limit_, mapped(read.all_bytes));
  heed(data_limit_, mapped(read.writable_bytes));
  return least;
}

std::string UvProcess::AllocatorName() const {
  if (mallctl == nullptr) return "libc";
  const char* version = "";
  size_t size = sizeof(void*);
  mallctl("version", &version, &size, nullptr, 0);
  const std::string_view text(version);
  return "jemalloc-" + std::string(text.substr(0, text.find('-')));
}

bool UvProcess::ReturnMemory() {
  if (mallctl == nullptr) return false;
  // main.cc configures jemalloc with a single arena.
  mallctl("arena.0.decay", nullptr, nullptr, nullptr, 0);
  // A refresh is slow, and housekeeping has usually just made one to measure the memory.
  if (!std::exchange(is_refreshed_, false)) RefreshFigures();
  return JemallocFigure("stats.arenas.0.pdirty") * JemallocFigure("arenas.page") >
         kDirtyBytesIgnored;
}

void UvProcess::PurgeMemory() {
  ChunkArena::Get().PurgeAll();
  if (mallctl == nullptr) {
    malloc_trim(0);
    return;
  }
  mallctl("thread.tcache.flush", nullptr, nullptr, nullptr, 0);
  mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
  RefreshFigures();
}

size_t UvProcess::RaiseFileLimit(size_t wanted) {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return wanted;
  if (limit.rlim_cur >= wanted) return limit.rlim_cur;
  rlimit raised{wanted, std::max<rlim_t>(wanted, limit.rlim_max)};
  if (setrlimit(RLIMIT_NOFILE, &raised) == 0) return wanted;
  raised = {std::min<rlim_t>(wanted, limit.rlim_max), limit.rlim_max};
  return setrlimit(RLIMIT_NOFILE, &raised) == 0 ? raised.rlim_cur : limit.rlim_cur;
}

}  // namespace cloakroom
