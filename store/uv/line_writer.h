#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>

namespace cloakroom {

/// Writes log lines on its own thread, so that a hung disk or a full pipe does not stop the loop.
/// It is never destroyed, because its thread may never return.
class LineWriter {
 public:
  static constexpr size_t kQueueBytesMax = size_t{64} << 10;

  /// `write` may block. If no thread can be created, Write calls it synchronously.
  explicit LineWriter(std::function<void(std::string_view lines)> write,
                      size_t queue_bytes_max = kQueueBytesMax);
  ~LineWriter() = delete;

  /// Queues `line` and waits briefly for it to be written, so that a crash does not lose it. Skips
  /// the wait while earlier lines are overdue. Allocates only for a line above kQueueBytesMax.
  ///   returns  false: the queue is full, and the line was dropped
  [[nodiscard]] bool Write(std::string_view line);
  /// Like Write, but never waits.
  [[nodiscard]] bool Queue(std::string_view lines);
  /// Waits up to `limit` until all lines are written.
  void Flush(std::chrono::milliseconds limit);

 private:
  [[noreturn]] void Run();
  [[nodiscard]] bool is_idle() const { return queued_.empty() && writing_.empty(); }

  const std::function<void(std::string_view lines)> write_;
  const size_t queue_bytes_max_;
  bool has_thread_ = false;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::string queued_;
  std::string writing_;
};

}  // namespace cloakroom
