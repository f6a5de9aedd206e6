#pragma once

struct lua_State;

namespace cloakroom {

/// Replaces string.find, match, gmatch and gsub with equivalents that call the debug hook.
/// Lua's versions never do, so a pattern that backtracks for hours would block the server.
void ReplacePatternFunctions(lua_State* lua);

}  // namespace cloakroom
