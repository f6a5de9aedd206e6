#include "redis_compat/script/protected_tables.h"

#include <initializer_list>
#include <lua.hpp>

#include "redis_compat/script/lua_wrap.h"

namespace cloakroom {
namespace {

// In the metatable of a read-only table, the address of kReal is the key of the real table.
constexpr char kReal = 0;
constexpr const char* kRefusal = "Attempt to modify a readonly table";

void PushKey(lua_State* lua) { lua_pushlightuserdata(lua, const_cast<char*>(&kReal)); }

/// If the value at `index` is a read-only proxy, pushes its real table and returns true.
bool PushReal(lua_State* lua, int index) {
  if (!lua_istable(lua, index) || lua_getmetatable(lua, index) == 0) return false;
  PushKey(lua);
  lua_rawget(lua, -2);
  lua_remove(lua, -2);
  if (lua_istable(lua, -1)) return true;
  lua_pop(lua, 1);
  return false;
}

int RefuseAssignment(lua_State* lua) { return luaL_error(lua, "%s", kRefusal); }

/// Raises an error if the first argument is a read-only table.
void CheckMayChange(lua_State* lua) {
  if (!PushReal(lua, 1)) return;
  lua_pushstring(lua, kRefusal);
  lua_error(lua);
}

/// Wraps a Lua function that modifies a table, so that it rejects read-only tables.
int ChangeTable(lua_State* lua) {
  CheckMayChange(lua);
  return CallOriginal(lua);
}

/// Wraps a Lua function that reads a table, so that it sees through read-only proxies.
int ReadTable(lua_State* lua) {
  if (PushReal(lua, 1)) lua_replace(lua, 1);
  return CallOriginal(lua);
}

/// Wraps a Lua function that reorders or removes elements, so that read-only tables look empty.
int ChangeElements(lua_State* lua) {
  if (PushReal(lua, 1)) {
    lua_pop(lua, 1);
    lua_newtable(lua);
    lua_replace(lua, 1);
  }
  return CallOriginal(lua);
}

int Pairs(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_settop(lua, 1);
  lua_pushvalue(lua, lua_upvalueindex(1));  // the upvalue is Lua's `next` function
  lua_insert(lua, 1);
  lua_pushnil(lua);
  return 3;
}

int GetMetatable(lua_State* lua) {
  if (!PushReal(lua, 1)) return CallOriginal(lua);
  if (luaL_getmetafield(lua, 1, "__metatable") == 0) lua_pushnil(lua);
  return 1;
}

}  // namespace

void Protect(lua_State* lua) {
  lua_newtable(lua);
  lua_createtable(lua, 0, 4);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, RefuseAssignment);
  lua_setfield(lua, -2, "__newindex");
  PushKey(lua);
  lua_pushvalue(lua, -4);
  lua_rawset(lua, -3);
  lua_setmetatable(lua, -2);
  lua_replace(lua, -2);
}

bool IsProtected(lua_State* lua, int index) {
  const bool is_protected = PushReal(lua, index);
  if (is_protected) lua_pop(lua, 1);
  return is_protected;
}

void ReplaceTableFunctions(lua_State* lua) {
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  Wrap(lua, "next", ReadTable);
  lua_getfield(lua, -1, "next");
  lua_pushcclosure(lua, Pairs, 1);
  lua_setfield(lua, -2, "pairs");
  Wrap(lua, "rawget", ReadTable);
  Wrap(lua, "rawset", ChangeTable);
  Wrap(lua, "setmetatable", ChangeTable);
  Wrap(lua, "getmetatable", GetMetatable);
  lua_getfield(lua, -1, "table");
  Wrap(lua, "insert", ChangeTable);
  Wrap(lua, "remove", ChangeElements);
  Wrap(lua, "sort", ChangeElements);
  for (const char* const name : {"foreach", "maxn", "getn"}) Wrap(lua, name, ReadTable);
  lua_pop(lua, 2);
}

}  // namespace cloakroom
