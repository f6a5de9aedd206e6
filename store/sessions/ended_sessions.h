#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/sessions/session_table.h"

namespace cloakroom {

class SessionSpace;

// Reads the session history. A record is stored when its session is freed, which happens at a
// different time on each node. These functions therefore also build the records of ended
// sessions that are still in memory. Records are encoded by EncodeEnded.

/// The settings that determine how long a namespace's records are kept.
struct Retention {
  TimeMs history_ms = 0;
  uint32_t policy_id = 0;
  const HistoryCuts* cuts = nullptr;
};

/// The record of an ended session, or nullopt if no record is retained at `now`.
[[nodiscard]] std::optional<std::string> RecordOf(const SessionTable& sessions,
                                                  const SessionView& session,
                                                  const SessionEnding& ending, TimeMs now);
/// Like the above, for a session in `table` and a `retention` that was saved earlier.
[[nodiscard]] std::optional<std::string> RecordOf(const Namespace& ns, const Retention& retention,
                                                  const Table& table, const SessionView& session,
                                                  const SessionEnding& ending, TimeMs now);

/// The records of a user in the shard's own slots, newest first. The last may be a gap.
[[nodiscard]] std::vector<std::string> EndedOfUser(const SessionSpace& space, std::string_view ns,
                                                   std::string_view user, TimeMs now);
/// The records of the sessions that had `token`, newest first.
[[nodiscard]] std::vector<std::string> EndedOfToken(const SessionSpace& space,
                                                    const SessionKey& token, TimeMs now);

/// Sorts `records` newest first and replaces those beyond `records_max` by a gap.
void KeepNewest(std::vector<std::string>& records, size_t records_max);

}  // namespace cloakroom
