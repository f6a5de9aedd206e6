#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "redis_compat/command/reply.h"
#include "store/operations/sessions/token.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

/// Writes the meta of a session as a map.
inline void WriteMeta(const SessionView& session, const FieldNames& names, Reply& reply) {
  reply.Map(session.meta_count);
  ForEachMeta(session, names, [&](const SessionItem& item) { reply.Pair(item.name, item.value); });
}

/// How many fields a session has.
[[nodiscard]] inline size_t CountFields(const SessionView& session, const FieldNames& names) {
  size_t live = session.field_count;
  if (session.may_have_deleted())
    ForEachStoredField(session, names,
                       [&](const SessionItem& item) { live -= item.deleted ? 1 : 0; });
  return live;
}

/// Writes the name and the value of each field of a session.
inline void WriteFields(const SessionView& session, const FieldNames& names, Reply& reply) {
  ForEachField(session, names, [&](const SessionItem& item) {
    if (!item.deleted) reply.Pair(item.name, item.value);
  });
}

/// Writes `head`, then the names and values of the meta and the fields that are asked for, as one
/// string. A byte that none of them contains precedes each. Without such a byte, writes an array.
/// Clients in scripting languages split a string much faster than they parse an array.
inline void WriteJoined(std::initializer_list<std::string_view> head, const SessionView& session,
                        const FieldNames& names, bool meta, bool fields, Reply& reply) {
  const auto for_each = [&](auto visit) {
    for (const std::string_view text : head) visit(text);
    const auto pair = [&visit](const SessionItem& item) {
      if (item.deleted) return;
      visit(item.name);
      visit(item.value);
    };
    if (meta) ForEachMeta(session, names, pair);
    if (fields) ForEachField(session, names, pair);
  };
  std::string joined;
  std::vector<size_t> separators;
  for_each([&](std::string_view text) {
    separators.push_back(joined.size());
    joined.append(1, '\xff').append(text);
  });
  std::array<bool, 256> is_used{};
  for (const char byte : joined) is_used[static_cast<uint8_t>(byte)] = true;
  const auto unused = std::ranges::find(is_used, false);
  if (unused == is_used.end()) {
    reply.Array(separators.size());
    return for_each([&reply](std::string_view text) { reply.Bulk(text); });
  }
  for (const size_t at : separators) joined[at] = static_cast<char>(unused - is_used.begin());
  reply.Bulk(joined);
}

/// Writes "handle" and the handle of a session.
inline void WriteHandle(const SessionHandle& handle, Reply& reply) {
  char text[kHandleChars];
  PutHandleText(text, handle);
  reply.Pair("handle", {text, kHandleChars});
}

}  // namespace cloakroom
