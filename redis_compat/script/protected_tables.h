#pragma once

struct lua_State;

namespace cloakroom {

// Read-only tables for libraries and globals, which Lua 5.1 lacks. Scripts see an empty proxy
// whose metatable forwards reads to the real table and rejects writes.

/// Replaces the table on top of the stack with a read-only proxy for it.
void Protect(lua_State* lua);

/// Whether the value at `index` is a read-only table.
[[nodiscard]] bool IsProtected(lua_State* lua, int index);

/// Replaces the Lua functions that would otherwise see the empty proxy: next, pairs, rawget,
/// rawset, getmetatable, setmetatable, and the `table` library.
///   precondition  the libraries are open, and the globals are not yet read-only
void ReplaceTableFunctions(lua_State* lua);

}  // namespace cloakroom
