#include "redis_compat/script/script_libraries.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <lua.hpp>
#include <string_view>

#include "redis_compat/script/lua_compile.h"
#include "redis_compat/script/lua_json.h"
#include "redis_compat/script/lua_msgpack.h"
#include "redis_compat/script/lua_patterns.h"
#include "redis_compat/script/lua_struct.h"
#include "redis_compat/script/lua_wrap.h"
#include "redis_compat/script/protected_tables.h"
#include "redis_compat/script/redis_library.h"
#include "redis_compat/script/script_state.h"

extern "C" {
// Only Debian installs headers for lua-bitop and lua-cjson, so their entry points are declared
// here.
int luaopen_bit(lua_State* lua);
int luaopen_cjson(lua_State* lua);
}

namespace cloakroom {
namespace {

/// Replaces Lua's unpack, whose 32-bit element count can overflow.
int Unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const int first = luaL_optint(lua, 2, 1);
  const int last = luaL_opt(lua, luaL_checkint, 3, static_cast<int>(lua_objlen(lua, 1)));
  if (first > last) return 0;
  const int64_t count = int64_t{last} - first + 1;
  if (count > INT32_MAX || lua_checkstack(lua, static_cast<int>(count)) == 0)
    return luaL_error(lua, "too many results to unpack");
  for (int64_t i = first; i <= last; ++i) lua_rawgeti(lua, 1, static_cast<int>(i));
  return static_cast<int>(count);
}

/// Compiles for load and loadstring. Returns the function, or nil and the error.
int Compile(lua_State* lua, std::string_view text, const char* name) {
  if (CompileLua(lua, text, name) == 0) return 1;
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int LoadString(lua_State* lua) {
  size_t size = 0;
  const char* const text = luaL_checklstring(lua, 1, &size);
  return Compile(lua, {text, size}, luaL_optstring(lua, 2, text));
}

/// Replaces Lua's load, and reads the whole source before compiling. The reader function runs Lua
/// code, which must not happen while the parser runs.
int Load(lua_State* lua) {
  const char* const name = luaL_optstring(lua, 2, "=(load)");
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  lua_settop(lua, 2);
  lua_newtable(lua);
  for (int parts = 1;; ++parts) {
    lua_pushvalue(lua, 1);
    if (lua_pcall(lua, 0, 1, 0) != 0) {
      lua_pushnil(lua);
      lua_insert(lua, -2);
      return 2;
    }
    size_t size = 0;
    if (!lua_isnil(lua, -1) && lua_isstring(lua, -1) == 0) {
      lua_pushnil(lua);
      lua_pushliteral(lua, "reader function must return a string");
      return 2;
    }
    if (lua_isnil(lua, -1) || (lua_tolstring(lua, -1, &size), size == 0)) break;
    lua_rawseti(lua, 3, parts);
  }
  lua_settop(lua, 3);
  luaL_Buffer buffer;
  luaL_buffinit(lua, &buffer);
  for (int i = 1;; ++i) {
    lua_rawgeti(lua, 3, i);
    if (lua_isnil(lua, -1)) break;
    luaL_addvalue(&buffer);
  }
  lua_pop(lua, 1);
  luaL_pushresult(&buffer);
  size_t size = 0;
  const char* const text = lua_tolstring(lua, -1, &size);
  return Compile(lua, {text, size}, name);
}

/// Replaces Lua's pcall. As in Redis, an error table is reduced to its message.
int ProtectedCall(lua_State* lua) {
  luaL_checkany(lua, 1);
  const int status = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
  if (status != 0 && lua_istable(lua, -1)) {
    lua_getfield(lua, -1, "err");
    if (lua_isstring(lua, -1) != 0)
      lua_replace(lua, -2);
    else
      lua_pop(lua, 1);
  }
  luaL_checkstack(lua, 1, nullptr);
  lua_pushboolean(lua, status == 0 ? 1 : 0);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

int HandleUnlessKilled(lua_State* lua) {
  if (ScriptState::Of(lua).killed) return 1;
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, 1);
  return 1;
}

/// Lua's xpcall, except that it does not call the handler of a killed script. The handler would run
/// without interruption.
int ProtectedCallWithHandler(lua_State* lua) {
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  lua_pushcclosure(lua, HandleUnlessKilled, 1);
  lua_insert(lua, 1);
  const int status = lua_pcall(lua, 0, LUA_MULTRET, 1);
  lua_pushboolean(lua, status == 0 ? 1 : 0);
  lua_replace(lua, 1);
  return lua_gettop(lua);
}

/// Limits the digits of bit.tohex, which overflows its buffer for the smallest integer.
int ToHex(lua_State* lua) {
  constexpr int kDigitsMax = 8;
  if (lua_gettop(lua) > 1 && !lua_isnil(lua, 2)) {
    const int digits = std::clamp(luaL_checkint(lua, 2), -kDigitsMax, kDigitsMax);
    lua_pushinteger(lua, digits);
    lua_replace(lua, 2);
  }
  return CallOriginal(lua);
}

int RefuseGlobal(lua_State* lua) {
  const char* const name = lua_tostring(lua, 2);
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                    name != nullptr ? name : luaL_typename(lua, 2));
}

void Open(lua_State* lua, const char* name, lua_CFunction open) {
  lua_pushcfunction(lua, open);
  lua_pushstring(lua, name);
  lua_call(lua, 1, 1);
  if (lua_istable(lua, -1) && *name != '\0') lua_setglobal(lua, name);
  lua_settop(lua, 1);
}

/// Pushes an `os` library that has only `clock`. Lua's other functions reach files and processes.
int OpenOs(lua_State* lua) {
  luaopen_os(lua);
  lua_createtable(lua, 0, 1);
  lua_getfield(lua, -2, "clock");
  lua_setfield(lua, -2, "clock");
  lua_getfield(lua, LUA_REGISTRYINDEX, "_LOADED");  // drops the registry's copy of the full library
  lua_pushnil(lua);
  lua_setfield(lua, -2, LUA_OSLIBNAME);
  lua_pop(lua, 1);
  return 1;
}

void WrapIn(lua_State* lua, const char* library, const char* name, lua_CFunction function) {
  lua_getglobal(lua, library);
  Wrap(lua, name, function);
  lua_pop(lua, 1);
}

void Set(lua_State* lua, const char* name, lua_CFunction function) {
  lua_pushcfunction(lua, function);
  lua_setglobal(lua, name);
}

/// Makes the metatable of strings read-only. ("").name still finds the functions of `string`.
void SealStrings(lua_State* lua) {
  lua_pushliteral(lua, "");
  lua_getmetatable(lua, -1);
  lua_newtable(lua);
  lua_getglobal(lua, "string");
  Protect(lua);
  lua_setfield(lua, -2, "__index");
  Protect(lua);
  lua_setfield(lua, -2, "__metatable");
  lua_pop(lua, 2);
}

}  // namespace

void OpenScriptLibraries(lua_State* lua) {
  PushRedisLibrary(lua);
  lua_setglobal(lua, "redis");
  // A placeholder for the one value that Open leaves on the Lua stack.
  lua_pushnil(lua);
  Open(lua, "", luaopen_base);
  Open(lua, LUA_TABLIBNAME, luaopen_table);
  Open(lua, LUA_STRLIBNAME, luaopen_string);
  Open(lua, LUA_MATHLIBNAME, luaopen_math);
  Open(lua, LUA_OSLIBNAME, OpenOs);
  Open(lua, "cjson", luaopen_cjson);
  Open(lua, "bit", luaopen_bit);
  Open(lua, "struct", OpenStruct);
  Open(lua, "cmsgpack", OpenMessagePack);
  for (const char* const name :
       {"dofile", "loadfile", "print", "newproxy", "getfenv", "setfenv", "require", "module"}) {
    lua_pushnil(lua);
    lua_setglobal(lua, name);
  }
  Set(lua, "unpack", Unpack);
  Set(lua, "loadstring", LoadString);
  Set(lua, "load", Load);
  Set(lua, "pcall", ProtectedCall);
  Set(lua, "xpcall", ProtectedCallWithHandler);
  ReplacePatternFunctions(lua);
  WrapIn(lua, "bit", "tohex", ToHex);
  ReplaceRandom(lua);
  LimitJsonSize(lua);
  ReplaceTableFunctions(lua);
  SealStrings(lua);

  lua_settop(lua, 0);
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  for (const char* const name : {"redis", "table", "string", "math", "os", "coroutine", "cjson",
                                 "bit", "struct", "cmsgpack"}) {
    lua_getfield(lua, 1, name);
    Protect(lua);
    lua_setfield(lua, 1, name);
  }
  lua_getfield(lua, 1, "redis");
  lua_setfield(lua, 1, "server");  // Valkey calls the `redis` library `server`
  // Scripts get read-only globals. Reading an unknown one is an error.
  lua_createtable(lua, 0, 1);
  lua_pushcfunction(lua, RefuseGlobal);
  lua_setfield(lua, -2, "__index");
  lua_pushvalue(lua, -1);
  lua_setmetatable(lua, 1);
  lua_pushvalue(lua, 1);
  Protect(lua);
  lua_getmetatable(lua, -1);
  lua_pushvalue(lua, 2);
  Protect(lua);
  lua_setfield(lua, -2, "__metatable");
  lua_pop(lua, 1);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, 1, "_G");
  lua_replace(lua, LUA_GLOBALSINDEX);
  lua_settop(lua, 1);
}

}  // namespace cloakroom
