#include "store/uv/line_writer.h"

#include <uv.h>

#include <utility>

namespace cloakroom {
namespace {

// Logging must block for much less time than a primary's lease lasts.
constexpr std::chrono::milliseconds kLineWait{50};
constexpr size_t kWriterStackBytes = size_t{256} << 10;

}  // namespace

LineWriter::LineWriter(std::function<void(std::string_view lines)> write, size_t queue_bytes_max)
    : write_(std::move(write)), queue_bytes_max_(queue_bytes_max) {
  queued_.reserve(kQueueBytesMax);
  writing_.reserve(kQueueBytesMax);
  const uv_thread_options_t options{UV_THREAD_HAS_STACK_SIZE, kWriterStackBytes};
  const auto run = [](void* self) { static_cast<LineWriter*>(self)->Run(); };
  uv_thread_t thread{};
  has_thread_ = uv_thread_create_ex(&thread, &options, run, this) == 0;
}

bool LineWriter::Write(std::string_view line) {
  std::unique_lock lock(mutex_);
  const bool was_idle = is_idle();
  lock.unlock();
  if (!Queue(line)) return false;
  if (was_idle) Flush(kLineWait);
  return true;
}

bool LineWriter::Queue(std::string_view lines) {
  if (!has_thread_) {
    write_(lines);
    return true;
  }
  std::unique_lock lock(mutex_);
  if (!queued_.empty() && queued_.size() + lines.size() > queue_bytes_max_) return false;
  queued_.append(lines);
  lock.unlock();
  changed_.notify_all();
  return true;
}

void LineWriter::Flush(std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, limit, [this] { return is_idle(); });
}

void LineWriter::Run() {
  for (;;) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !queued_.empty(); });
    writing_.swap(queued_);
    lock.unlock();
    write_(writing_);
    lock.lock();
    writing_.clear();
    lock.unlock();
    changed_.notify_all();
  }
}

}  // namespace cloakroom
