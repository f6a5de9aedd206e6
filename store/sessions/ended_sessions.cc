#include "store/sessions/ended_sessions.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "store/base/coding.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

/// Returns the old tokens by which a session's history record can be found: those that are in its
/// slot and were issued since its login.
std::string TokensOf(const Table& table, const SessionView& session) {
  std::string tokens;
  for (size_t i = 0; i < session.rotated_count(); ++i) {
    const SessionKey token = session.rotated_key(i);
    if (token.slot() != SessionKey::FromBytes(session.key).slot()) continue;
    const Entry* const entry = table.Find(token.ref());
    CHECK(entry != nullptr);
    if (session.abs_start == session.created ||
        RotatedToken::Read(*entry).rotated_at > session.abs_start)
      tokens += token.view();
  }
  return tokens;
}

/// Builds the history record of an ended session that is not freed yet. Returns nullopt if the
/// session is live or leaves no record.
std::optional<std::string> RecordOfDead(const SessionSpace& space, const Entry& entry, TimeMs now) {
  const SessionView session = space.View(entry);
  const std::optional<SessionEnding> ending = space.EndOf(entry, session, now);
  if (!ending) return std::nullopt;
  return RecordOf(space, session, *ending, now);
}

}  // namespace

std::optional<std::string> RecordOf(const SessionTable& sessions, const SessionView& session,
                                    const SessionEnding& ending, TimeMs now) {
  const Namespace& ns = sessions.NamespaceOf(session);
  return RecordOf(ns, {sessions.PolicyOf(&ns).history_ms, ns.policy_id(), &sessions.history_cuts()},
                  sessions.table(), session, ending, now);
}

std::optional<std::string> RecordOf(const Namespace& ns, const Retention& retention,
                                    const Table& table, const SessionView& session,
                                    const SessionEnding& ending, TimeMs now) {
  if (retention.history_ms == 0 || session.anonymous()) return std::nullopt;
  EndedSession record{.key = SessionKey::FromBytes(session.key),
                      .ns = ns.name,
                      .user = session.user,
                      .handle = session.handle(),
                      .cause = ending.cause,
                      .by = ending.by,
                      .created = session.created,
                      .seen = session.seen,
                      .ended = ending.at,
                      .serial = ending.serial,
                      .tokens = {},
                      .meta = {}};
  const TimeMs history_ms =
      std::min(retention.history_ms, retention.cuts->LimitMs(ns.id, retention.policy_id, record));
  if (history_ms == 0 || ending.at + history_ms <= now) return std::nullopt;
  record.until = std::min(ending.at + history_ms, kDeadlineMax);
  const std::string tokens = TokensOf(table, session);
  std::string meta;
  ForEachMeta(session, *ns.names, [&meta](const SessionItem& item) {
    if (item.name != kDeviceMeta) {
      AppendSized(meta, item.name);
      AppendSized(meta, item.value);
    } else if (const std::string kept = SessionDevice::Read(item.value).EncodeForHistory();
               !kept.empty()) {
      AppendSized(meta, item.name);
      AppendSized(meta, kept);
    }
  });
  record.tokens = tokens;
  record.meta = meta;
  return EncodeEnded(record);
}

void KeepNewest(std::vector<std::string>& records, size_t records_max) {
  std::ranges::sort(records, std::greater(),
                    [](const std::string& record) { return ViewEnded(record).order(); });
  for (size_t i = 0; i < records.size(); ++i) {
    const EndedSession record = ViewEnded(records[i]);
    if (i < records_max && !record.is_gap()) continue;
    records[i] = EncodeEnded(record.AsGap());
    return records.resize(i + 1);
  }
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
    }
  }
  KeepNewest(records, space.PolicyOf(found).history_max);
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
    entry =
        RotatedToken::HasSession(*entry) ? space.At(RotatedToken::Read(*entry).session) : nullptr;
  if (entry != nullptr)
    if (auto record = RecordOfDead(space, *entry, now); record && ViewEnded(*record).Has(token))
      records.push_back(*std::move(record));
  KeepNewest(records, SIZE_MAX);
  return records;
}

}  // namespace cloakroom
