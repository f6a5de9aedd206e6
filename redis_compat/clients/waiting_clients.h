#pragma once

#include <functional>
#include <memory>

#include "store/base/time.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Wakes the clients whose command WAIT is waiting for replicas: when a replica has acknowledged
/// more, and when one of them has waited long enough. All of them then run WAIT again. A client
/// that must wait longer is added again. So only the earliest deadline is stored here.
class WaitingClients {
 public:
  /// `resume` lets the clients run their commands again.
  WaitingClients(Scheduler& scheduler, std::function<void()> resume);

  /// Adds a client that waits until `until_ms`, or without limit if that is kNoDeadline. Times are
  /// those of Shard::steady().
  void Add(TimeMs until_ms, TimeMs now_ms);
  /// Wakes all. Does nothing if there is none.
  void Wake();

 private:
  const std::function<void()> resume_;
  bool any_ = false;
  TimeMs timer_due_ms_ = kNoDeadline;  // when timer_ fires; kNoDeadline: it is stopped
  std::unique_ptr<Timer> timer_;
};

}  // namespace cloakroom
