#pragma once

struct lua_State;

namespace cloakroom {

/// Pushes the `redis` library table.
void PushRedisLibrary(lua_State* lua);
/// Replaces math.random and math.randomseed with versions that produce the same sequence as
/// Redis on every machine.
///   precondition  `math` is open, and not yet read-only
void ReplaceRandom(lua_State* lua);

}  // namespace cloakroom
