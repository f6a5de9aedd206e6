#pragma once

#include <string_view>

#include "store/base/time.h"
#include "store/op/session_key.h"

namespace cloakroom {

class SessionSpace;
class WriteBatch;

/// A new token in a reply that waits for replicas. If the reply becomes an error instead, nobody
/// gets the token, and `verb` undoes or notes that.
struct UndeliveredToken {
  using Verb = void (*)(const SessionSpace& space, const SessionKey& token, TimeMs now,
                        WriteBatch& batch);

  Verb verb = nullptr;       // fills a batch, which is then committed; nullptr: there is no token
  std::string_view outcome;  // how the text of the error begins
  SessionKey token;
  /// Used instead of this if the reply fails because of a failover.
  const UndeliveredToken* elsewhere = nullptr;
};

}  // namespace cloakroom
