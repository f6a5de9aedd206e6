#include "store/uv/uv_huge_pages.h"

#include <sched.h>
#include <sys/mman.h>
#include <unistd.h>

#include <fstream>
#include <utility>

#include "store/base/check.h"
#include "store/base/chunk_arena.h"

namespace cloakroom {
namespace {

// How long to wait after the kernel has refused a huge page.
constexpr TimeMs kRetryAfterRefusalMs = 5000;
constexpr size_t kSmallPageBytes = 4096;  // the smallest page size of any kernel or hypervisor

// Detects a huge page by checking that the region's last page is resident after only its first byte
// was touched. Kernels with 16 or 64 KiB pages rarely offer huge pages of this size.
bool IsHuge(char* page) {
  unsigned char there = 0;
  char* const last = page + ChunkArena::kRegionBytes - getpagesize();
  return mincore(last, 1, &there) == 0 && (there & 1) != 0;
}

// Returns the system's limit on memory mappings per process, or 0 if it is unknown.
size_t MappingsMax() {
  size_t mappings = 0;
  std::ifstream("/proc/sys/vm/max_map_count") >> mappings;
  return mappings;
}

}  // namespace

UvHugePages::UvHugePages(UvLoop& loop)
    : loop_(loop), timer_(loop.MakeTimer([this] { StartPreparing(); })) {
  CHECK(uv_sem_init(&wanted_, 0) == 0);
  constexpr uv_thread_options_t kOptions = {.flags = UV_THREAD_HAS_STACK_SIZE,
                                            .stack_size = 64 << 10};
  has_thread_ = uv_thread_create_ex(&thread_, &kOptions, OnThread, this) == 0;
  if (!has_thread_) return;  // Huge pages are not used without the helper thread.
  if (const size_t mappings = MappingsMax(); mappings != 0)
    ChunkArena::Get().set_mappings_max(mappings);
  ChunkArena::Get().OnWantsHugePage([this] { RequestPage(); });
}

UvHugePages::~UvHugePages() {
  ChunkArena::Get().OnWantsHugePage(nullptr);
  if (has_thread_) {
    ends_ = true;
    uv_sem_post(&wanted_);
    CHECK(uv_thread_join(&thread_) == 0);
  }
  if (page_ != nullptr) ChunkArena::UnmapHugePage(page_);
  uv_sem_destroy(&wanted_);
}

void UvHugePages::RequestPage() {
  if (made_.exchange(false)) return Finish();
  if (busy_) return;
  busy_ = true;
  // Start preparing the page from the event loop, just before it yields its core.
  timer_->Start(0);
}

void UvHugePages::StartPreparing() {
  page_ = static_cast<char*>(ChunkArena::MapForHugePage());
  if (page_ != nullptr) return loop_.LendCoreTo(&wanted_);
  is_huge_ = false;  // Treat a failed mmap like a refused huge page.
  Finish();
}

// The helper thread touches every 4 KiB of the huge page, because a hypervisor must also back each
// part. It runs at idle priority, or it could keep the event loop off a shared core for
// milliseconds. It signals completion with a flag, because the loop would spin if the thread were
// preempted inside uv_async_send.
void UvHugePages::OnThread(void* self) {
  auto* const pages = static_cast<UvHugePages*>(self);
  constexpr sched_param kNoPriority{};
  // Give the helper thread idle priority. The other threads are unaffected.
  (void)sched_setscheduler(0, SCHED_IDLE, &kNoPriority);
  for (;;) {
    uv_sem_wait(&pages->wanted_);
    if (pages->ends_) return;
    auto* const page = static_cast<volatile char*>(pages->page_);
    page[0] = 0;
    pages->is_huge_ = IsHuge(pages->page_);
    for (size_t at = 0; pages->is_huge_ && at < ChunkArena::kRegionBytes; at += kSmallPageBytes)
      page[at] = 0;
    pages->loop_.TakeCoreBack();
    pages->made_ = true;
  }
}

void UvHugePages::Finish() {
  char* const page = std::exchange(page_, nullptr);
  if (is_huge_)
    ChunkArena::Get().AddHugePage(page);
  else if (page != nullptr)
    ChunkArena::UnmapHugePage(page);
  busy_ = !is_huge_;
  if (busy_) timer_->Start(kRetryAfterRefusalMs);
}

}  // namespace cloakroom
