#pragma once

#include <string_view>

#include "store/base/time.h"
#include "store/op/session_key.h"

namespace cloakroom {

class SessionSpace;
class WriteBatch;

/// A new token in a reply that waits for replicas. If an error replaces the reply, the client
/// never receives the token, and `operation` ends the session or records the failed delivery.
struct UndeliveredToken {
  using Operation = void (*)(const SessionSpace& space, const SessionKey& token, TimeMs now,
                             WriteBatch& batch);

  Operation operation =
      nullptr;               // fills a batch, which is then committed; nullptr: there is no token
  std::string_view outcome;  // the beginning of the error message
  SessionKey token;
  /// Replaces this object if the reply fails because of a failover.
  const UndeliveredToken* elsewhere = nullptr;
};

}  // namespace cloakroom
