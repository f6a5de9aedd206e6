#include "redis_compat/script/lua_json.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <lua.hpp>
#include <string_view>
#include <utility>

#include "redis_compat/script/lua_wrap.h"
#include "redis_compat/script/protected_tables.h"
#include "redis_compat/script/script_state.h"

// cjson allocates buffers outside of Lua's memory. It aborts the process if an allocation fails,
// and leaks the buffer if Lua runs out of memory. It is therefore called only when both have room.

namespace cloakroom {
namespace {

constexpr uint64_t kNumberBytes = 32;
constexpr uint64_t kNullBytes = 5;    // the length of "null,"
constexpr uint64_t kEscapeBytes = 6;  // cjson reserves six bytes per byte of a string
// cjson's buffer grows by doubling, and its size is an int.
constexpr uint64_t kBufferBytesMax = 500'000'000;
// cjson buffers above these sizes are freed after each call. Extra instances keep less, because a
// script can create any number of them.
constexpr lua_Integer kFirstKeepsBytes = 1 << 20;
constexpr lua_Integer kOthersKeepBytes = 1 << 10;
constexpr int kUsualDepthMax = 1000;
constexpr const char* kNewInstance = "new cjson";  // the registry key of cjson's constructor

/// How many bytes escaping adds to each character.
constexpr auto kEscapeGrowth = [] {
  std::array<uint8_t, 256> growth{};
  std::fill_n(growth.begin(), ' ', kEscapeBytes - 1);
  growth[127] = kEscapeBytes - 1;
  growth['"'] = growth['\\'] = growth['/'] = 1;
  return growth;
}();

/// The Lua upvalues of the wrapper around cjson.encode.
enum Upvalue : int { kOriginal = 1, kKeepBuffer, kSparseArray, kMaxDepth, kKeepsBytes };

/// Pushes the `count` values of a cjson setting.
void PushSetting(lua_State* lua, Upvalue setting, int count) {
  luaL_checkstack(lua, count, "too many nested tables");
  lua_pushvalue(lua, lua_upvalueindex(setting));
  lua_call(lua, 0, count);
}

/// Computes an upper bound on the length of a value's JSON encoding.
struct TextSize {
  lua_State* lua;
  uint64_t most;  // the JSON size estimate stops at this limit
  uint64_t bytes = 0;
  uint64_t longest_string = 0;

  void AddString(int index) {
    size_t size = 0;
    const char* const text = lua_tolstring(lua, index, &size);
    longest_string = std::max<uint64_t>(longest_string, size);
    bytes += size + 3;
    uint64_t escapes = 0;
    for (const unsigned char c : std::string_view(text, size)) escapes += kEscapeGrowth[c];
    bytes += escapes;
  }

  /// Adds the size of the value on top of the stack, which is nested in `depth` tables.
  void Add(int depth) {
    if (lua_type(lua, -1) == LUA_TSTRING) return AddString(-1);
    if (!lua_istable(lua, -1) || IsTooDeep(depth)) {
      bytes += kNumberBytes;
      return;
    }
    luaL_checkstack(lua, 3, "too many nested tables");
    const int table = lua_gettop(lua);
    double items = 0;
    double last = 0;
    bytes += 2;
    for (lua_pushnil(lua); bytes <= most && lua_next(lua, table) != 0; lua_pop(lua, 1)) {
      Add(depth + 1);
      if (lua_type(lua, -2) == LUA_TSTRING) {
        AddString(-2);
      } else {
        bytes += kNumberBytes;  // the estimate also covers a few holes in an array
        last = std::max(last, lua_tonumber(lua, -2));
        ++items;
      }
    }
    lua_settop(lua, table);
    if (last > 2 * items && FillsHoles(items, last))
      bytes += static_cast<uint64_t>(std::min(last, 1e15)) * kNullBytes;
  }

  [[nodiscard]] bool IsTooDeep(int depth) const {
    if (depth <= kUsualDepthMax) return false;
    PushSetting(lua, kMaxDepth, 1);
    const bool is_refused = depth > lua_tointeger(lua, -1);
    lua_pop(lua, 1);
    return is_refused;
  }

  /// Whether cjson writes a null for each missing index of an array.
  [[nodiscard]] bool FillsHoles(double items, double last) const {
    PushSetting(lua, kSparseArray, 3);
    const double ratio = lua_tonumber(lua, -2);
    const double safe = lua_tonumber(lua, -1);
    lua_pop(lua, 3);
    return ratio == 0 || last <= items * ratio || last <= safe;
  }
};

void KeepBuffer(lua_State* lua, bool keeps) {
  lua_pushvalue(lua, lua_upvalueindex(kKeepBuffer));
  lua_pushboolean(lua, keeps ? 1 : 0);
  lua_call(lua, 1, 0);
}

/// Calls the original cjson function with its single argument and no Lua memory limit. Leaves the
/// result or the error on the stack, and returns whether the call succeeded.
bool CallLibrary(lua_State* lua) {
  ScriptState& state = ScriptState::Of(lua);
  lua_pushvalue(lua, lua_upvalueindex(kOriginal));
  lua_insert(lua, 1);
  const size_t most = std::exchange(state.memory_bytes_max, SIZE_MAX);
  const int status = lua_pcall(lua, 1, 1, 0);
  state.memory_bytes_max = most;
  return status == 0;
}

/// Rethrows the error of CallLibrary with the script's line number, which cjson did not know.
int RaiseAgain(lua_State* lua) {
  luaL_where(lua, 1);
  lua_insert(lua, -2);
  lua_concat(lua, 2);
  return lua_error(lua);
}

int Encode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  ScriptState& state = ScriptState::Of(lua);
  TextSize text{lua, std::min<uint64_t>(kBufferBytesMax, state.memory_bytes_max / 2)};
  text.Add(0);
  const uint64_t buffer_bytes = text.bytes + kEscapeBytes * text.longest_string;
  if (buffer_bytes > kBufferBytesMax || !state.EnsureCapacity(2 * text.bytes))
    return luaL_error(lua, "not enough memory for the text of cjson.encode");
  const bool is_long =
      buffer_bytes > static_cast<uint64_t>(lua_tointeger(lua, lua_upvalueindex(kKeepsBytes)));
  bool keeps = false;
  if (is_long) {
    PushSetting(lua, kKeepBuffer, 1);
    keeps = lua_toboolean(lua, -1) != 0;
    lua_pop(lua, 1);
  }
  if (keeps) KeepBuffer(lua, false);
  const bool has_succeeded = CallLibrary(lua);
  if (keeps) KeepBuffer(lua, true);
  return has_succeeded ? 1 : RaiseAgain(lua);
}

/// Estimates the peak memory for decoding a JSON text, including cjson's copy of it.
uint64_t BytesOfValues(std::string_view text) {
  constexpr uint64_t kTableBytes = 96, kItemBytes = 48, kPairBytes = 96, kStringBytes = 40;
  uint64_t bytes = 2 * text.size();
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') in_string = !in_string;
    if (in_string && c == '\\') ++i;
    if (in_string) continue;
    if (c == '[' || c == '{') bytes += kTableBytes;
    if (c == ',') bytes += kItemBytes;
    if (c == ':') bytes += kPairBytes;
    if (c == '"') bytes += kStringBytes;
  }
  return bytes;
}

int Decode(lua_State* lua) {
  constexpr uint64_t kGrowthMax = 100;  // upper bound of BytesOfValues per input byte
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  size_t size = 0;
  const char* const text = luaL_checklstring(lua, 1, &size);
  ScriptState& state = ScriptState::Of(lua);
  if (size * kGrowthMax > state.available() &&
      (size > kBufferBytesMax || !state.EnsureCapacity(BytesOfValues({text, size}))))
    return luaL_error(lua, "not enough memory for the values of cjson.decode");
  return CallLibrary(lua) ? 1 : RaiseAgain(lua);
}

void Limit(lua_State* lua, lua_Integer keeps_bytes);

template <lua_Integer kKeptBytes>
int New(lua_State* lua) {
  lua_pushvalue(lua, lua_upvalueindex(kOriginal));
  lua_call(lua, 0, 1);
  Limit(lua, kKeptBytes);
  return 1;
}

/// Adds memory checks to the functions of the cjson instance on top of the stack.
void Limit(lua_State* lua, lua_Integer keeps_bytes) {
  const int instance = lua_gettop(lua);
  for (const char* const name :
       {"encode", "encode_keep_buffer", "encode_sparse_array", "encode_max_depth"})
    lua_getfield(lua, instance, name);
  lua_pushinteger(lua, keeps_bytes);
  lua_pushcclosure(lua, Encode, kKeepsBytes);
  lua_setfield(lua, instance, "encode");
  Wrap(lua, "decode", Decode);
  Wrap(lua, "new", New<kOthersKeepBytes>);
}

}  // namespace

void LimitJsonSize(lua_State* lua) {
  lua_getglobal(lua, "cjson");
  lua_getfield(lua, -1, "new");
  lua_pushcclosure(lua, New<kFirstKeepsBytes>, 1);
  lua_setfield(lua, LUA_REGISTRYINDEX, kNewInstance);
  Limit(lua, kFirstKeepsBytes);
  lua_pop(lua, 1);
}

void PushJsonOf(lua_State* lua, const char* account) {
  const char* const name = lua_pushfstring(lua, "cjson of %s", account);
  lua_getfield(lua, LUA_REGISTRYINDEX, name);
  if (lua_isnil(lua, -1)) {
    lua_pop(lua, 1);
    lua_getfield(lua, LUA_REGISTRYINDEX, kNewInstance);
    lua_call(lua, 0, 1);
    Protect(lua);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, LUA_REGISTRYINDEX, name);
  }
  lua_remove(lua, -2);
}

}  // namespace cloakroom
