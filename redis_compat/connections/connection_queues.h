#pragma once

#include <array>
#include <cstddef>
#include <utility>

#include "redis_compat/connections/connection.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// The FIFO queues from which Iteration schedules connections. A connection is in the queue that
/// Connection::queue names, or in none if that is kIdle. The queues do not own it.
class ConnectionQueues {
 public:
  using Queue = Connection::Queue;

  explicit ConnectionQueues(Scheduler& scheduler) : scheduler_(scheduler) {}

  /// nullptr: the queue is empty. Connection::next_in_queue leads to the others.
  [[nodiscard]] Connection* First(Queue queue) const {
    return lists_[static_cast<size_t>(queue)].first;
  }
  [[nodiscard]] bool Empty(Queue queue) const { return First(queue) == nullptr; }

  /// Moves a connection to the back of `queue`, or to its front.
  void MoveTo(Connection& connection, Queue queue, bool front = false);
  /// Moves a connection to `queue` and rewinds its parser. Stops reading unless the command blocks.
  void Suspend(Connection& connection, Queue queue);
  /// Resumes reading from a suspended connection. Its requests count as new input.
  void Resume(Connection& connection);

  /// Closes a connection at the end of this iteration or the next, or when its slow script ends.
  /// Unsent output is lost.
  void Close(Connection& connection);
  /// Whether Close was called for the client of the slow script that has just ended.
  [[nodiscard]] bool TakeDeferredClose() { return std::exchange(close_is_deferred_, false); }
  /// Removes the oldest closed connection, for destruction. Returns nullptr if there is none.
  [[nodiscard]] Connection* PopClosed();

 private:
  struct List {
    Connection* first = nullptr;
    Connection* last = nullptr;
  };

  void Unlink(Connection& connection);

  Scheduler& scheduler_;
  std::array<List, static_cast<size_t>(Queue::kClosed) + 1> lists_;
  bool close_is_deferred_ = false;
};

}  // namespace cloakroom
