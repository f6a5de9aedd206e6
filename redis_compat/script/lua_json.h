#pragma once

struct lua_State;

namespace cloakroom {

/// Replaces cjson.encode with a version that rejects values whose JSON would exceed Lua's memory
/// limit. The library allocates outside that limit, and counts sizes in an int that can overflow.
///   precondition  `cjson` is open, and not yet read-only
void LimitJsonSize(lua_State* lua);

/// Pushes the account's own read-only `cjson` table, whose settings persist across scripts.
///   precondition  LimitJsonSize was called
void PushJsonOf(lua_State* lua, const char* account);

}  // namespace cloakroom
