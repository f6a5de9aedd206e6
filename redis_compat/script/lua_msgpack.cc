#include "redis_compat/script/lua_msgpack.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>
#include <lua.hpp>
#include <type_traits>

// A Lua error is a longjmp, which runs no destructor, so all objects on the C stack are trivial.

namespace cloakroom {
namespace {

static_assert(std::numeric_limits<float>::is_iec559 && std::numeric_limits<double>::is_iec559);

/// The largest depth of nested tables that pack writes. Deeper ones become nil, because a table may
/// contain itself.
constexpr int kDepthMax = 16;
/// Stack slots that pack needs beside its arguments: a key and a value for each open table, and two
/// for the output buffer while it grows.
constexpr int kPackSlots = 2 * kDepthMax + 2;

/// The first byte of an object. The fix types carry a small value or size in their low bits.
enum Tag : uint8_t {
  kFixMap = 0x80,
  kFixArray = 0x90,
  kFixString = 0xA0,
  kNil = 0xC0,
  kFalse = 0xC2,
  kTrue = 0xC3,
  kFloat32 = 0xCA,
  kFloat64 = 0xCB,
  kUint8 = 0xCC,
  kUint16 = 0xCD,
  kUint32 = 0xCE,
  kUint64 = 0xCF,
  kInt8 = 0xD0,
  kInt16 = 0xD1,
  kInt32 = 0xD2,
  kInt64 = 0xD3,
  kString8 = 0xD9,
  kString16 = 0xDA,
  kString32 = 0xDB,
  kArray16 = 0xDC,
  kArray32 = 0xDD,
  kMap16 = 0xDE,
  kMap32 = 0xDF,
  kFixNegative = 0xE0,
};

/// The output of cmsgpack.pack. It starts in a buffer on the C stack, and moves to a userdata at
/// stack index `slot` when it grows, so that the garbage collector frees it after an error.
struct Output {
  lua_State* lua;
  int slot;
  char* data;
  size_t size;
  size_t capacity;
};

/// The bytes that unpack has not read yet.
struct Input {
  lua_State* lua;
  const char* at;
  const char* end;
};

static_assert(std::is_trivially_destructible_v<Output> && std::is_trivially_destructible_v<Input>);

/// Reserves `bytes` more bytes, and returns where to write them.
char* Extend(Output& out, size_t bytes) {
  if (bytes > out.capacity - out.size) {
    const size_t capacity = std::max(2 * out.capacity, out.size + bytes);
    auto* data = static_cast<char*>(lua_newuserdata(out.lua, capacity));
    std::memcpy(data, out.data, out.size);
    lua_replace(out.lua, out.slot);
    out.data = data;
    out.capacity = capacity;
  }
  char* at = out.data + out.size;
  out.size += bytes;
  return at;
}

/// Writes `tag`, then the low `bytes` bytes of `value`, big-endian.
void PutTagged(Output& out, uint8_t tag, uint64_t value, size_t bytes) {
  char* at = Extend(out, 1 + bytes);
  *at = static_cast<char>(tag);
  for (; bytes > 0; --bytes, value >>= 8) at[bytes] = static_cast<char>(value);
}

void PutByte(Output& out, uint8_t byte) { PutTagged(out, byte, 0, 0); }

void PackInteger(Output& out, int64_t value) {
  const auto bits = static_cast<uint64_t>(value);
  if (value >= 0) {
    if (value < 0x80) return PutByte(out, static_cast<uint8_t>(value));
    if (value <= UINT8_MAX) return PutTagged(out, kUint8, bits, 1);
    if (value <= UINT16_MAX) return PutTagged(out, kUint16, bits, 2);
    if (value <= UINT32_MAX) return PutTagged(out, kUint32, bits, 4);
    return PutTagged(out, kUint64, bits, 8);
  }
  if (value >= -32) return PutByte(out, static_cast<uint8_t>(value));
  if (value >= INT8_MIN) return PutTagged(out, kInt8, bits, 1);
  if (value >= INT16_MIN) return PutTagged(out, kInt16, bits, 2);
  if (value >= INT32_MIN) return PutTagged(out, kInt32, bits, 4);
  PutTagged(out, kInt64, bits, 8);
}

/// Writes a number as an integer if that is exact, and otherwise as the shortest exact float.
void PutNumber(Output& out, lua_Number number) {
  if (number >= -0x1p63 && number < 0x1p63 && std::trunc(number) == number)
    return PackInteger(out, static_cast<int64_t>(number));
  const auto narrow = static_cast<float>(number);
  if (static_cast<lua_Number>(narrow) == number)
    return PutTagged(out, kFloat32, std::bit_cast<uint32_t>(narrow), 4);
  PutTagged(out, kFloat64, std::bit_cast<uint64_t>(number), 8);
}

void PutString(Output& out, int index) {
  size_t length = 0;
  const char* text = lua_tolstring(out.lua, index, &length);
  if (length < 32) {
    PutByte(out, static_cast<uint8_t>(kFixString | length));
  } else if (length <= UINT8_MAX) {
    PutTagged(out, kString8, length, 1);
  } else if (length <= UINT16_MAX) {
    PutTagged(out, kString16, length, 2);
  } else if (length <= UINT32_MAX) {
    PutTagged(out, kString32, length, 4);
  } else {
    luaL_error(out.lua, "A string of 4 GiB or more does not fit MessagePack.");
  }
  std::memcpy(Extend(out, length), text, length);
}

/// Writes the header of an array or a map with `count` entries.
void PutCount(Output& out, uint8_t fix_tag, uint8_t tag16, size_t count) {
  if (count < 16) return PutByte(out, static_cast<uint8_t>(fix_tag | count));
  if (count <= UINT16_MAX) return PutTagged(out, tag16, count, 2);
  PutTagged(out, tag16 + 1, count, 4);
}

struct TableShape {
  size_t count;
  bool is_array;  // whether the table's keys are exactly 1 to `count`
};

TableShape ShapeOf(lua_State* lua, int table) {
  size_t count = 0;
  bool natural = true;
  lua_Number largest = 0;
  for (lua_pushnil(lua); lua_next(lua, table) != 0; lua_pop(lua, 1)) {
    ++count;
    if (!natural) continue;
    const lua_Number key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
    natural = key >= 1 && std::trunc(key) == key;
    largest = std::max(largest, key);
  }
  return {.count = count, .is_array = natural && largest == static_cast<lua_Number>(count)};
}

void PutValue(Output& out, int index, int depth);

void PutTable(Output& out, int table, int depth) {
  lua_State* lua = out.lua;
  const TableShape shape = ShapeOf(lua, table);
  if (shape.is_array) {
    PutCount(out, kFixArray, kArray16, shape.count);
    for (size_t i = 1; i <= shape.count; ++i) {
      lua_rawgeti(lua, table, static_cast<int>(i));
      PutValue(out, lua_gettop(lua), depth);
      lua_pop(lua, 1);
    }
    return;
  }
  PutCount(out, kFixMap, kMap16, shape.count);
  for (lua_pushnil(lua); lua_next(lua, table) != 0; lua_pop(lua, 1)) {
    const int value = lua_gettop(lua);
    PutValue(out, value - 1, depth);
    PutValue(out, value, depth);
  }
}

/// Writes the value at stack index `index`, which is nested in `depth` tables.
void PutValue(Output& out, int index, int depth) {
  switch (lua_type(out.lua, index)) {
    case LUA_TBOOLEAN:
      return PutByte(out, lua_toboolean(out.lua, index) != 0 ? kTrue : kFalse);
    case LUA_TNUMBER:
      return PutNumber(out, lua_tonumber(out.lua, index));
    case LUA_TSTRING:
      return PutString(out, index);
    case LUA_TTABLE:
      return depth < kDepthMax ? PutTable(out, index, depth + 1) : PutByte(out, kNil);
    default:
      return PutByte(out, kNil);
  }
}

/// cmsgpack.pack(values...) -> bytes.
int MsgpackPack(lua_State* lua) {
  const int count = lua_gettop(lua);
  luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
  luaL_argcheck(lua, lua_checkstack(lua, count) != 0, 0,
                "Too many arguments for MessagePack pack.");
  luaL_checkstack(lua, kPackSlots, "in pack");
  lua_pushnil(lua);
  char first_buffer[1024];
  Output out{.lua = lua,
             .slot = count + 1,
             .data = first_buffer,
             .size = 0,
             .capacity = sizeof first_buffer};
  for (int i = 1; i <= count; ++i) PutValue(out, i, 0);
  lua_pushlstring(lua, out.data, out.size);
  return 1;
}

/// Consumes the next `bytes` bytes of the input.
const char* Take(Input& in, size_t bytes) {
  if (bytes > static_cast<size_t>(in.end - in.at)) luaL_error(in.lua, "Missing bytes in input.");
  const char* at = in.at;
  in.at += bytes;
  return at;
}

/// Consumes a big-endian integer of 1 to 8 bytes.
uint64_t TakeInteger(Input& in, size_t bytes) {
  const char* at = Take(in, bytes);
  uint64_t value = 0;
  for (size_t i = 0; i < bytes; ++i) value = value << 8 | static_cast<unsigned char>(at[i]);
  return value;
}

void PushString(Input& in, size_t length) {
  const char* text = Take(in, length);
  lua_pushlstring(in.lua, text, length);
}

void PushInteger(lua_State* lua, int64_t value) {
  lua_pushnumber(lua, static_cast<lua_Number>(value));
}

void PushValue(Input& in);

// The table is not preallocated, because `count` comes from untrusted input.
void PushArray(Input& in, size_t count) {
  luaL_checkstack(in.lua, 2, "in function mp_decode_to_lua_array");
  lua_newtable(in.lua);
  for (size_t i = 1; i <= count; ++i) {
    PushInteger(in.lua, static_cast<int64_t>(i));
    PushValue(in);
    lua_rawset(in.lua, -3);
  }
}

void PushMap(Input& in, size_t count) {
  lua_newtable(in.lua);
  for (; count > 0; --count) {
    PushValue(in);
    PushValue(in);
    lua_rawset(in.lua, -3);
  }
}

/// Decodes and pushes one object. Each open table takes one or two slots of Lua's stack, so
/// LUAI_MAXCSTACK also limits the recursion.
void PushValue(Input& in) {
  lua_State* lua = in.lua;
  luaL_checkstack(lua, 1,
                  "too many return values at once; use unpack_one or unpack_limit instead.");
  const auto tag = static_cast<uint8_t>(*Take(in, 1));
  if (tag < kFixMap) return PushInteger(lua, tag);
  if (tag < kFixArray) return PushMap(in, tag & 0x0F);
  if (tag < kFixString) return PushArray(in, tag & 0x0F);
  if (tag < kNil) return PushString(in, tag & 0x1F);
  if (tag >= kFixNegative) return PushInteger(lua, static_cast<int8_t>(tag));
  switch (tag) {
    case kNil:
      return lua_pushnil(lua);
    case kFalse:
    case kTrue:
      return lua_pushboolean(lua, tag == kTrue);
    case kFloat32:
      return lua_pushnumber(lua, std::bit_cast<float>(static_cast<uint32_t>(TakeInteger(in, 4))));
    case kFloat64:
      return lua_pushnumber(lua, std::bit_cast<double>(TakeInteger(in, 8)));
    case kUint8:
    case kUint16:
    case kUint32:
    case kUint64:
      // As in Redis, unsigned integers of 2^63 and above become negative.
      return PushInteger(lua, static_cast<int64_t>(TakeInteger(in, size_t{1} << (tag - kUint8))));
    case kInt8:
      return PushInteger(lua, static_cast<int8_t>(TakeInteger(in, 1)));
    case kInt16:
      return PushInteger(lua, static_cast<int16_t>(TakeInteger(in, 2)));
    case kInt32:
      return PushInteger(lua, static_cast<int32_t>(TakeInteger(in, 4)));
    case kInt64:
      return PushInteger(lua, static_cast<int64_t>(TakeInteger(in, 8)));
    case kString8:
    case kString16:
    case kString32:
      return PushString(in, TakeInteger(in, size_t{1} << (tag - kString8)));
    case kArray16:
    case kArray32:
      return PushArray(in, TakeInteger(in, tag == kArray16 ? 2 : 4));
    case kMap16:
    case kMap32:
      return PushMap(in, TakeInteger(in, tag == kMap16 ? 2 : 4));
    default:
      luaL_error(lua, "Bad data format in input.");
  }
}

/// cmsgpack.unpack(bytes) -> every value.
int MsgpackUnpack(lua_State* lua) {
  size_t length = 0;
  const char* data = luaL_checklstring(lua, 1, &length);
  lua_settop(lua, 1);
  Input in{.lua = lua, .at = data, .end = data + length};
  while (in.at < in.end) PushValue(in);
  return lua_gettop(lua) - 1;
}

/// Returns the offset after the last value, or -1 at the end, then at most `limit` values.
int UnpackSome(lua_State* lua, lua_Integer limit, lua_Integer offset) {
  size_t length = 0;
  const char* data = luaL_checklstring(lua, 1, &length);
  // Lua 5.1 cannot format integers wider than int. Redis truncates them in this error too.
  if (limit < 0 || offset < 0)
    return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                      static_cast<int>(offset), static_cast<int>(length));
  if (static_cast<size_t>(offset) > length)
    return luaL_error(lua, "Start offset %d greater than input length %d.",
                      static_cast<int>(offset), static_cast<int>(length));
  lua_settop(lua, 1);
  Input in{.lua = lua, .at = data + offset, .end = data + length};
  for (; limit > 0 && in.at < in.end; --limit) PushValue(in);
  luaL_checkstack(lua, 1, "in function mp_unpack_full");
  lua_pushinteger(lua, in.at == in.end ? -1 : in.at - data);
  lua_insert(lua, 2);
  return lua_gettop(lua) - 1;
}

/// cmsgpack.unpack_one(bytes [, offset]) -> next offset, value.
int UnpackOne(lua_State* lua) { return UnpackSome(lua, 1, luaL_optinteger(lua, 2, 0)); }

/// cmsgpack.unpack_limit(bytes, limit [, offset]) -> next offset, values...
int UnpackLimit(lua_State* lua) {
  const lua_Integer limit = luaL_checkinteger(lua, 2);
  const lua_Integer offset = luaL_optinteger(lua, 3, 0);
  // As in Redis, limit 0 at offset 0 returns all values and no next offset.
  return limit == 0 && offset == 0 ? MsgpackUnpack(lua) : UnpackSome(lua, limit, offset);
}

void SetFunction(lua_State* lua, const char* name, lua_CFunction function) {
  lua_pushcfunction(lua, function);
  lua_setfield(lua, -2, name);
}

void SetText(lua_State* lua, const char* name, const char* text) {
  lua_pushstring(lua, text);
  lua_setfield(lua, -2, name);
}

}  // namespace

int OpenMessagePack(lua_State* lua) {
  luaL_checkstack(lua, 3, "in OpenMessagePack");
  lua_createtable(lua, 0, 8);
  SetFunction(lua, "pack", MsgpackPack);
  SetFunction(lua, "unpack", MsgpackUnpack);
  SetFunction(lua, "unpack_one", UnpackOne);
  SetFunction(lua, "unpack_limit", UnpackLimit);
  SetText(lua, "_NAME", "cmsgpack");
  SetText(lua, "_VERSION", "lua-cmsgpack 0.4.0");
  SetText(lua, "_COPYRIGHT", "Cloakroom");
  SetText(lua, "_DESCRIPTION", "MessagePack for Lua scripts");
  return 1;
}

}  // namespace cloakroom
