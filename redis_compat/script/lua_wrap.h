#pragma once

#include <lua.hpp>

namespace cloakroom {

// Helpers for wrapping Lua library functions, to check or change their arguments.

/// Replaces the field `name` of the table on top of the stack with `function`. The original
/// value becomes upvalue 1 of `function`.
inline void Wrap(lua_State* lua, const char* name, lua_CFunction function) {
  lua_getfield(lua, -1, name);
  lua_pushcclosure(lua, function, 1);
  lua_setfield(lua, -2, name);
}

/// Calls the original function from inside its wrapper. The original must have no upvalues.
inline int CallOriginal(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

}  // namespace cloakroom
