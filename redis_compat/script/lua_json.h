#pragma once

struct lua_State;

namespace cloakroom {

/// Replaces cjson.encode by a function that refuses values whose text would exceed Lua's memory
/// limit. The library allocates outside that limit, and its size counter is an int that can
/// overflow.
///   precondition  the library `cjson` is open, and not protected yet
void LimitJsonSize(lua_State* lua);

/// Pushes the account's own read-only `cjson`, whose settings last from script to script.
///   precondition  LimitJsonSize was called
void PushJsonOf(lua_State* lua, const char* account);

}  // namespace cloakroom
