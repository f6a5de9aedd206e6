#include "store/sessions/ended_sessions.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "store/base/coding.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

/// The earlier tokens of a session that lead to its record: those in its slot, since its login.
std::string TokensOf(const Table& table, const SessionView& session) {
  std::string tokens;
  for (size_t i = 0; i < session.spent_count(); ++i) {
    const SessionKey token = session.spent_key(i);
    if (token.slot() != SessionKey::FromBytes(session.key).slot()) continue;
    const Entry* const entry = table.Find(token.ref());
    CHECK(entry != nullptr);
    if (session.abs_start == session.created ||
        SpentToken::Read(*entry).rotated_at > session.abs_start)
      tokens += token.view();
  }
  return tokens;
}

/// The record of a session in memory. No value: it lives, or has none.
std::optional<std::string> RecordOfDead(const SessionSpace& space, const Entry& entry, TimeMs now) {
  const SessionView session = space.View(entry);
  const std::optional<SessionEnding> ending = space.EndOf(entry, session, now);
  if (!ending) return std::nullopt;
  return RecordOf(space.namespaces(), space.table(), session, *ending, now);
}

}  // namespace

std::optional<std::string> RecordOf(const Namespaces& namespaces, const Table& table,
                                    const SessionView& session, const SessionEnding& ending,
                                    TimeMs now) {
  const Namespace& ns = namespaces.At(session.ns);
  const TimeMs history_ms = namespaces.PolicyOf(&ns).history_ms;
  if (history_ms == 0 || session.anonymous() || ending.at + history_ms <= now) return std::nullopt;
  const std::string tokens = TokensOf(table, session);
  std::string meta;
  ForEachMeta(session, *ns.names, [&meta](const SessionItem& item) {
    AppendSized(meta, item.name);
    AppendSized(meta, item.value);
  });
  return EncodeEnded({.key = SessionKey::FromBytes(session.key),
                      .ns = ns.name,
                      .user = session.user,
                      .handle = session.handle(),
                      .cause = ending.cause,
                      .by = ending.by,
                      .created = session.created,
                      .seen = session.seen,
                      .ended = ending.at,
                      .until = std::min(ending.at + history_ms, kDeadlineMax),
                      .serial = ending.serial,
                      .tokens = tokens,
                      .meta = meta});
}

void KeepNewest(std::vector<std::string>& records) {
  std::ranges::sort(records, std::greater(),
                    [](const std::string& record) { return ViewEnded(record).order(); });
  if (records.size() > SessionHistory::kUserRecordsMax)
    records.resize(SessionHistory::kUserRecordsMax);
}

std::vector<std::string> EndedOfUser(const SessionSpace& space, std::string_view ns,
                                     std::string_view user, TimeMs now) {
  std::vector<std::string> records;
  space.history().ForEachOfUser(ns, user, [&](std::string_view record) {
    if (ViewEnded(record).until > now) records.emplace_back(record);
  });
  const Namespace* const found = space.FindNamespace(ns);
  if (found != nullptr && space.PolicyOf(found).history_ms != 0) {
    for (const SessionKey& key : space.users().DeadOf(*found, user, now)) {
      if (auto record = RecordOfDead(space, *space.At(key), now))
        records.push_back(*std::move(record));
      if (records.size() == 4 * SessionHistory::kUserRecordsMax) KeepNewest(records);
    }
  }
  KeepNewest(records);
  std::erase_if(records, [&space](const std::string& record) {
    return !space.Owns(ViewEnded(record).key.slot());
  });
  return records;
}

std::vector<std::string> EndedOfToken(const SessionSpace& space, const SessionKey& token,
                                      TimeMs now) {
  std::vector<std::string> records;
  space.history().ForEachOfToken(token, [&](std::string_view record) {
    if (ViewEnded(record).until > now) records.emplace_back(record);
  });
  const Entry* entry = space.table().Find(token.ref());
  if (entry != nullptr && entry->type() == ValueType::kTombstone)
    entry = SpentToken::HasSession(*entry) ? space.At(SpentToken::Read(*entry).session) : nullptr;
  if (entry != nullptr)
    if (auto record = RecordOfDead(space, *entry, now); record && ViewEnded(*record).Has(token))
      records.push_back(*std::move(record));
  KeepNewest(records);
  return records;
}

}  // namespace cloakroom
