#pragma once

#include "redis_compat/command/reply.h"
#include "store/sessions/session_value.h"
#include "store/types/token.h"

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

/// Writes "handle" and the handle of a session.
inline void WriteHandle(const SessionHandle& handle, Reply& reply) {
  char text[kHandleChars];
  PutHandleText(text, handle);
  reply.Pair("handle", {text, kHandleChars});
}

}  // namespace cloakroom
