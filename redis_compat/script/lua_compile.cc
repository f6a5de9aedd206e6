#include "redis_compat/script/lua_compile.h"

#include <lua.hpp>

namespace cloakroom {
namespace {

struct Source {
  std::string_view text;
  bool needs_blank;  // a leading space keeps Lua from loading the text as bytecode
};

const char* Read(lua_State* /*lua*/, void* data, size_t* bytes) {
  Source& source = *static_cast<Source*>(data);
  if (source.needs_blank) {
    source.needs_blank = false;
    *bytes = 1;
    return " ";
  }
  const std::string_view text = source.text;
  source.text = {};
  *bytes = text.size();
  return text.data();
}

}  // namespace

/// The garbage collector is stopped during compilation, because Lua's parser holds an unrooted
/// string.
int CompileLua(lua_State* lua, std::string_view source, const char* name) {
  Source from{source, source.starts_with(LUA_SIGNATURE[0])};
  lua_gc(lua, LUA_GCSTOP, 0);
  const int status = lua_load(lua, Read, &from, name);
  lua_gc(lua, LUA_GCRESTART, 0);
  return status;
}

}  // namespace cloakroom
