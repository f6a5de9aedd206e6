#pragma once

#include <cstdint>
#include <string>

#include "store/base/time.h"

namespace cloakroom {

/// The status of copying out to a Redis, for COPYOUT STATUS and INFO replication.
struct CopyStatus {
  enum class State : uint8_t {
    kNone,        // nothing was copied since the start
    kConnecting,  // the first connection is being made, and the copy may yet be refused
    kCopying,     // a full copy is under way
    kFollowing,   // the full copy is done, and changes follow it
    kPaused,      // there is no connection, for the reason in `error`; it is tried again
    kStopping,    // the last changes are on their way
    kStopped,     // the copying has ended; `error` is empty if the copy is complete
    kFailed,      // the copy could not begin, for the reason in `error`
  };

  State state = State::kNone;
  uint64_t job = 0;           // counts the copies that were begun
  std::string target;         // "host:port/db"
  uint64_t sent = 0;          // keys and sessions that the current full copy has sent
  uint64_t total = 0;         // about how many it has to send
  uint64_t waiting = 0;       // changes that are not sent yet
  TimeMs lag_ms = 0;          // all changes older than this have arrived
  uint64_t copies = 0;        // number of full copies
  std::string error;          // the last error
  bool is_abandoned = false;  // a copy has ended without COPYOUT STOP, perhaps in another process

  [[nodiscard]] bool active() const {
    return state != State::kNone && state != State::kStopped && state != State::kFailed;
  }
};

}  // namespace cloakroom
