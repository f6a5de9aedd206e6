#include "store/operations/sessions/history_scan.h"

#include <set>
#include <utility>

#include "store/base/hash.h"
#include "store/sessions/ended_sessions.h"

namespace cloakroom {

HistoryPage ScanHistory(const SessionSpace& space, std::string_view ns, const SessionMatch& match,
                        ScanScope scope, uint64_t cursor, size_t count, TimeMs now) {
  constexpr uint64_t kEnd = uint64_t{kSlotCount} << Table::kSlotOfCursorShift;
  if (cursor >= kEnd) return {};
  const uint64_t run_end =
      scope == ScanScope::kOwnRun ? Table::CursorAfterRun(*space.own_slots(), cursor) : 0;
  const auto is_listed = [&](const EndedSession& record) {
    return record.ns == ns && !record.is_gap() && match.Matches(record);
  };
  std::set<std::pair<uint64_t, std::string_view>> users;
  const auto collect = [&](uint64_t position, const EndedSession& record) {
    if (is_listed(record)) users.emplace(position, record.user);
  };
  HistoryPage page;
  page.cursor =
      space.history().ScanByUser(cursor, run_end == 0 ? kEnd : run_end, count, collect) % kEnd;
  // Only EndedOfUser applies the retention, history-max and the ownership of slots.
  for (const auto& [position, user] : users)
    for (std::string& bytes : EndedOfUser(space, ns, user, now))
      if (is_listed(ViewEnded(bytes))) page.records.push_back({position, std::move(bytes)});
  return page;
}

}  // namespace cloakroom
