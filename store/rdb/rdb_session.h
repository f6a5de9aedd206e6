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
/// first half of its token's SHA-256. So the holder of a token finds the session in a plain Redis:
///
///   HGETALL session:$(printf %s "$TOKEN" | sha256sum | cut -c 1-32)
[[nodiscard]] std::string RdbSessionKey(const SessionKey& key);

/// Visits a session as a hash in Redis, which ends when the session does. Its fields keep their
/// names. There are more columns, whose names begin with @:
///
///   @ns @user @handle @version    the namespace, the owner, the public name, the version
///   @created @seen @auth_at @abs  unix milliseconds: created, last used, authenticated, latest end
///   @idle                         milliseconds without a use after which the session ends
///   @slot                         the slot of the token, which cannot be computed from its hash
///   @meta:NAME                    each entry of its meta
///   @field:@NAME                  a field of the session whose name begins with @
///
/// Neither the token nor earlier ones are in it. The views are valid during the visit. The wall
/// clock is `ahead_ms` ahead of store time.
void ForEachColumn(const SessionView& session, const Namespace& ns, TimeMs ahead_ms,
                   FunctionRef<void(std::string_view name, std::string_view value)> visit);

}  // namespace cloakroom
