#pragma once

#include <cstdint>

namespace cloakroom {

class Connection;

/// Sends kExecuted on a forwarded channel while the reply to a logout waits for fsync. The client's
/// next logouts can then start, and share that fsync or the next.
class ExecutionNotices {
 public:
  /// Called if the channel's greeting asks for notices.
  void Enable() { state_ = State::kIdle; }
  /// Called after each command. `is_logout`: its reply waits for a background fsync.
  void OnExecuted(bool is_logout) {
    if (state_ == State::kSent || (state_ == State::kIdle && is_logout)) state_ = State::kDue;
  }
  /// Called when a hold begins inside a reply. A notice could split that reply.
  void OnPartialHold() {
    if (state_ != State::kDisabled) state_ = State::kSuspended;
  }
  /// Called after each flush of the connection's output.
  void AfterFlush(Connection& connection) {
    if (state_ > State::kIdle) [[unlikely]]
      Step(connection);
  }

 private:
  /// The last three states end when no output is held.
  enum class State : uint8_t { kDisabled, kIdle, kDue, kSent, kSuspended };

  void Step(Connection& connection);

  State state_ = State::kDisabled;
};

}  // namespace cloakroom
