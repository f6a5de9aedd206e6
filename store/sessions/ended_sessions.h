#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/sessions/session_table.h"

namespace cloakroom {

class SessionSpace;

// Reads the history. A session gets its record when it is freed, and each role frees when it likes.
// So these functions also make the records of sessions that have ended and are still in memory.
// Records are the bytes of EncodeEnded.

/// The record of a session in `table` that has ended. No value: it has none at `now`.
[[nodiscard]] std::optional<std::string> RecordOf(const Namespaces& namespaces, const Table& table,
                                                  const SessionView& session,
                                                  const SessionEnding& ending, TimeMs now);

/// The records of a user in the shard's own slots, the newest first.
///   cost  O(the user's ended sessions that are not freed yet)
[[nodiscard]] std::vector<std::string> EndedOfUser(const SessionSpace& space, std::string_view ns,
                                                   std::string_view user, TimeMs now);
/// The records to which a token leads, the newest first.
[[nodiscard]] std::vector<std::string> EndedOfToken(const SessionSpace& space,
                                                    const SessionKey& token, TimeMs now);

/// Sorts records, the newest first, and keeps as many as a user may have.
void KeepNewest(std::vector<std::string>& records);

}  // namespace cloakroom
