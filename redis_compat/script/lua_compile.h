#pragma once

#include <string_view>

struct lua_State;

namespace cloakroom {

/// Compiles Lua source. Pushes the function and returns true, or pushes the error and returns
/// false. Rejects bytecode, because Lua does not verify it.
///   name  a Lua chunk name: "@file", "=what", or the source
[[nodiscard]] bool CompileLua(lua_State* lua, std::string_view source, const char* name);

}  // namespace cloakroom
