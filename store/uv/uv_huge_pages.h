#pragma once

#include <atomic>
#include <memory>

#include "store/uv/uv_loop.h"

namespace cloakroom {

/// Keeps a huge page ready for the next ChunkArena region. Faulting one in can take 4 ms or more if
/// the machine has never used that memory, so an idle-priority thread does it. That thread never
/// holds anything that the event loop waits for.
class UvHugePages {
 public:
  explicit UvHugePages(UvLoop& loop);
  /// Joins the thread, which may be preparing a page.
  ~UvHugePages();
  UvHugePages(const UvHugePages&) = delete;
  UvHugePages& operator=(const UvHugePages&) = delete;

 private:
  void RequestPage();
  void StartPreparing();
  static void OnThread(void* self);
  void Finish();

  UvLoop& loop_;
  std::unique_ptr<Timer> timer_;  // retries after the kernel has refused a huge page
  uv_sem_t wanted_{};             // wakes the thread
  uv_thread_t thread_{};
  bool has_thread_ = false;
  std::atomic<bool> ends_ = false;
  std::atomic<bool> made_ = false;  // the thread is done with the page
  bool busy_ = false;               // the timer is running, or a page is being prepared
  char* page_ = nullptr;            // being prepared; the thread owns it until made_ is set
  bool is_huge_ = false;
};

}  // namespace cloakroom
