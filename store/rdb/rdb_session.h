#pragma once

#include <string>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/sessions/namespaces.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

/// The key of a session in an exported dump file: "session:" and 32 lower-case hex digits, the
/// first half of its token's SHA-256. A token's holder can thus find the session in plain Redis:
///
///   HGETALL session:$(printf %s "$TOKEN" | sha256sum | cut -c 1-32)
[[nodiscard]] std::string RdbSessionKey(const SessionKey& key);

/// Calls `visit` for each field of a session's exported hash, which expires with the session. The
/// session's own fields keep their names. The additional fields start with @:
///
///   @ns @user @handle @version    the namespace, the owner, the public name, the version
///   @created @seen @auth_at @abs  unix milliseconds: created, last used, authenticated, latest end
///   @idle                         the idle timeout in milliseconds
///   @slot                         the slot of the token, which cannot be computed from its hash
///   @meta:NAME                    each metadata entry
///   @field:@NAME                  a field of the session whose name begins with @
///
/// No current or rotated token is included. The views are valid only during the callback.
/// `wall_offset_ms` is the wall clock minus store time.
void ForEachColumn(const SessionView& session, const Namespace& ns, TimeMs wall_offset_ms,
                   FunctionRef<void(std::string_view name, std::string_view value)> visit);

}  // namespace cloakroom
