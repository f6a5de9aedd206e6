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

/// What decides how long the records of a namespace are kept.
struct Retention {
  TimeMs history_ms = 0;
  uint32_t policy_id = 0;
  const HistoryCuts* cuts = nullptr;
};

/// The record of a session that has ended. No value: it has none at `now`.
[[nodiscard]] std::optional<std::string> RecordOf(const SessionTable& sessions,
                                                  const SessionView& session,
                                                  const SessionEnding& ending, TimeMs now);
/// The record of an ended session in `table`, under the retention of an earlier moment.
[[nodiscard]] std::optional<std::string> RecordOf(const Namespace& ns, const Retention& retention,
                                                  const Table& table, const SessionView& session,
                                                  const SessionEnding& ending, TimeMs now);

/// The records of a user in the shard's own slots, the newest first.
[[nodiscard]] std::vector<std::string> EndedOfUser(const SessionSpace& space, std::string_view ns,
                                                   std::string_view user, TimeMs now);
/// The records to which a token leads, the newest first.
[[nodiscard]] std::vector<std::string> EndedOfToken(const SessionSpace& space,
                                                    const SessionKey& token, TimeMs now);

/// Sorts records, the newest first, and keeps as many as a user may have.
void KeepNewest(std::vector<std::string>& records);

}  // namespace cloakroom
