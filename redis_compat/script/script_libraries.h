#pragma once

struct lua_State;

namespace cloakroom {

/// Opens the script libraries in a new Lua state and makes them read-only: the base functions,
/// table, string, math, coroutine, cjson, cmsgpack, struct, bit, os.clock and `redis`. Removes or
/// replaces functions that access the OS, load bytecode or can overflow the stack. Leaves the
/// real globals table on the stack, so that the caller can set KEYS and ARGV.
void OpenScriptLibraries(lua_State* lua);

}  // namespace cloakroom
