#pragma once

#include <string_view>

struct lua_State;

namespace cloakroom {

/// Compiles Lua source. Pushes the function and returns 0, or pushes the error and returns
/// LUA_ERRSYNTAX or LUA_ERRMEM. Rejects bytecode, because Lua does not verify it.
///   name  a Lua chunk name: "@file", "=what", or the source
[[nodiscard]] int CompileLua(lua_State* lua, std::string_view source, const char* name);

}  // namespace cloakroom
