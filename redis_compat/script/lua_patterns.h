#pragma once

struct lua_State;

namespace cloakroom {

/// Replaces find, match, gmatch and gsub of `string` by functions with the same results. Lua's own
/// never call a hook, so a pattern that backtracks for hours would block the server for that long.
void ReplacePatternFunctions(lua_State* lua);

}  // namespace cloakroom
