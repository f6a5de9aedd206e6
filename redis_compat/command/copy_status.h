#pragma once

#include <cstdint>
#include <string>

#include "store/base/time.h"

namespace cloakroom {

/// The status of a COPYOUT to Redis, for COPYOUT STATUS and INFO replication.
struct CopyStatus {
  enum class State : uint8_t {
    kNone,        // no copy since the server started
    kConnecting,  // making the first connection; the copy may still be refused
    kCopying,     // a full copy is in progress
    kFollowing,   // the full copy is done, and changes are being streamed
    kPaused,      // disconnected for the reason in `error`; retrying
    kStopping,    // sending the last changes
    kStopped,     // ended; `error` is empty if the copy is complete
    kFailed,      // the copy could not begin, for the reason in `error`
  };

  State state = State::kNone;
  uint64_t job = 0;           // incremented for each copy that is started
  std::string target;         // "host:port/db"
  uint64_t sent = 0;          // keys and sessions that the current full copy has sent
  uint64_t total = 0;         // the estimated final value of `sent`
  uint64_t waiting = 0;       // changes not yet sent
  TimeMs lag_ms = 0;          // all changes older than this have arrived
  uint64_t copies = 0;        // number of full copies
  std::string error;          // the last error
  bool is_abandoned = false;  // a copy has ended without COPYOUT STOP, perhaps in another process

  [[nodiscard]] bool active() const {
    return state != State::kNone && state != State::kStopped && state != State::kFailed;
  }
};

}  // namespace cloakroom
