#pragma once

#include <array>
#include <cstddef>
#include <utility>

#include "redis_compat/connections/connection.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// The queues in which connections wait for the turn, each in order. A connection stands in the one
/// that Connection::queue names, and in none if that is kIdle. The queues do not own it.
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
  /// Has a connection wait in `queue` without reading, unless its command is a blocking one. Its
  /// parsed requests return to its input.
  void Suspend(Connection& connection, Queue queue);
  /// Lets a suspended connection read again. Its requests count as new input.
  void Resume(Connection& connection);

  /// Closes a connection at the end of this turn or the next. If its slow script is under way,
  /// closes it when the script ends. Unsent output is lost.
  void Close(Connection& connection);
  /// Whether Close was called for the client of the slow script that has just ended.
  [[nodiscard]] bool TakeDeferredClose() { return std::exchange(close_is_deferred_, false); }
  /// Takes out the connection that was closed first, for its destruction. nullptr: there is none.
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
