#include "redis_compat/script/lua_struct.h"

#include <algorithm>
#include <bit>
#include <climits>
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

constexpr size_t kIntegerBytesMax = 32;
constexpr size_t kAlignmentDefault = 8;

/// The unparsed rest of a format string, and the settings parsed so far.
struct Format {
  const char* rest;
  size_t alignment = 1;  // the alignment is always a power of two
  bool big_endian = std::endian::native == std::endian::big;
};

struct StructOption {
  char letter;
  size_t size;     // the packed size; 0 for `s`, `c0`, marks and unknown letters
  size_t padding;  // alignment bytes before the value
};

static_assert(std::is_trivially_destructible_v<Format> &&
              std::is_trivially_destructible_v<StructOption>);

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

/// Whether `c` is an ASCII letter or digit, regardless of the locale.
bool IsLetterOrDigit(char c) {
  return IsDigit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/// Takes a number of at most INT_MAX from the format. Returns `fallback` if there are no digits.
size_t TakeNumber(lua_State* lua, Format& format, size_t fallback) {
  if (!IsDigit(*format.rest)) return fallback;
  size_t number = 0;
  for (; IsDigit(*format.rest); ++format.rest) {
    number = number * 10 + static_cast<size_t>(*format.rest - '0');
    if (number > INT_MAX) luaL_error(lua, "integral size overflow");
  }
  return number;
}

size_t TakeSize(lua_State* lua, Format& format, char letter) {
  switch (letter) {
    case 'b':
    case 'B':
    case 'x':
      return 1;
    case 'h':
    case 'H':
      return 2;
    case 'f':
      return sizeof(float);
    case 'l':
    case 'L':
    case 'T':
    case 'd':
      return 8;
    case 'c':
      return TakeNumber(lua, format, 1);
    case 'i':
    case 'I': {
      const size_t size = TakeNumber(lua, format, 4);
      if (size > kIntegerBytesMax)
        luaL_error(lua, "integral size %d is larger than limit of %d", static_cast<int>(size),
                   static_cast<int>(kIntegerBytesMax));
      return size;
    }
    default:
      return 0;
  }
}

/// Takes the next option, whose value is at `position` of the data. Precondition: the format is not
/// at its end.
StructOption TakeOption(lua_State* lua, Format& format, size_t position) {
  StructOption option{.letter = *format.rest++, .size = 0, .padding = 0};
  option.size = TakeSize(lua, format, option.letter);
  const size_t alignment = std::min(option.size, format.alignment);
  // A size that is not a power of two gives no proper alignment, but Redis pads in the same way.
  if (option.letter != 'c' && alignment > 1)
    option.padding = (alignment - (position & (alignment - 1))) & (alignment - 1);
  return option;
}

/// Applies an option that has no value, such as the byte order.
void ApplyMark(lua_State* lua, Format& format, char letter) {
  switch (letter) {
    case ' ':
      return;
    case '<':
    case '>':
      format.big_endian = letter == '>';
      return;
    case '!': {
      const size_t alignment = TakeNumber(lua, format, kAlignmentDefault);
      if (!std::has_single_bit(alignment))
        luaL_error(lua, "alignment %d is not a power of 2", static_cast<int>(alignment));
      format.alignment = alignment;
      return;
    }
    default:
      luaL_argerror(lua, 1, lua_pushfstring(lua, "invalid format option '%c'", letter));
  }
}

/// Converts a number to an integer as Redis does on x86. Fractions are cut off. Negative numbers
/// are in two's complement, and at least -2^63. Numbers from 2^64 on become 0, and NaN becomes
/// 2^63.
uint64_t Truncate(lua_Number number) {
  constexpr uint64_t kTopBit = uint64_t{1} << 63;
  if (!(number > -0x1p63)) return kTopBit;
  if (number < 0) return static_cast<uint64_t>(static_cast<int64_t>(number));
  return number < 0x1p64 ? static_cast<uint64_t>(number) : 0;
}

/// Appends `value` in `size` bytes, at most kIntegerBytesMax. Bytes beyond the low eight are zero.
void AddInteger(luaL_Buffer* out, uint64_t value, size_t size, bool big_endian) {
  char bytes[kIntegerBytesMax] = {};
  for (size_t i = 0; i < std::min(size, sizeof value); ++i)
    bytes[big_endian ? size - 1 - i : i] = static_cast<char>(value >> (8 * i));
  luaL_addlstring(out, bytes, size);
}

/// Reads an integer of `size` bytes, keeping only the low eight bytes.
uint64_t LoadInteger(const char* bytes, size_t size, bool big_endian) {
  uint64_t value = 0;
  for (size_t i = 0; i < std::min(size, sizeof value); ++i) {
    const auto byte = static_cast<unsigned char>(bytes[big_endian ? size - 1 - i : i]);
    value |= uint64_t{byte} << (8 * i);
  }
  return value;
}

/// Reads the low `size` bytes of `value` as a signed integer. If `size` is 8 or more, all of
/// `value` is read. Redis returns other numbers for most sizes above 8, because its shifts
/// overflow.
int64_t ExtendSign(uint64_t value, size_t size) {
  if (size == 0 || size >= sizeof value) return static_cast<int64_t>(value);
  const size_t unused = 64 - 8 * size;
  return static_cast<int64_t>(value << unused) >> unused;
}

/// Appends argument `arg` for the option `s` or `c`. Returns the number of appended bytes.
size_t AddString(lua_State* lua, luaL_Buffer* out, const StructOption& option, int arg) {
  size_t length = 0;
  const char* text = luaL_checklstring(lua, arg, &length);
  if (option.letter == 's') {
    luaL_addlstring(out, text, length);
    luaL_addchar(out, '\0');
    return length + 1;
  }
  const size_t size = option.size == 0 ? length : option.size;
  // As in Redis, the error names the argument after the one that is too short.
  luaL_argcheck(lua, length >= size, arg + 1, "string too short");
  luaL_addlstring(out, text, size);
  return size;
}

/// struct.pack(format, values...) -> bytes.
int StructPack(lua_State* lua) {
  Format format{.rest = luaL_checkstring(lua, 1)};
  // The buffer keeps its pieces on Lua's stack, after the arguments. The nil between them is read
  // in place of a missing argument.
  lua_pushnil(lua);
  luaL_Buffer out;
  luaL_buffinit(lua, &out);
  int arg = 2;
  size_t position = 0;
  while (*format.rest != '\0') {
    const StructOption option = TakeOption(lua, format, position);
    for (size_t i = 0; i < option.padding; ++i) luaL_addchar(&out, '\0');
    position += option.padding + option.size;
    switch (option.letter) {
      case 'b':
      case 'B':
      case 'h':
      case 'H':
      case 'i':
      case 'I':
      case 'l':
      case 'L':
      case 'T':
        AddInteger(&out, Truncate(luaL_checknumber(lua, arg++)), option.size, format.big_endian);
        break;
      case 'f': {
        const auto number = static_cast<float>(luaL_checknumber(lua, arg++));
        AddInteger(&out, std::bit_cast<uint32_t>(number), option.size, format.big_endian);
        break;
      }
      case 'd': {
        const lua_Number number = luaL_checknumber(lua, arg++);
        AddInteger(&out, std::bit_cast<uint64_t>(number), option.size, format.big_endian);
        break;
      }
      case 'x':
        luaL_addchar(&out, '\0');
        break;
      case 's':
      case 'c':
        position += AddString(lua, &out, option, arg++) - option.size;
        break;
      default:
        ApplyMark(lua, format, option.letter);
    }
  }
  luaL_pushresult(&out);
  return 1;
}

/// Pushes the string at `data` for the option `s` or `c`. Returns the number of bytes that it
/// takes.
///   values  the number of values on the stack; `c0` replaces the last one, which is its length
size_t PushString(lua_State* lua, const StructOption& option, const char* data, size_t left,
                  int& values) {
  if (option.letter == 's') {
    const void* end = std::memchr(data, '\0', left);
    if (end == nullptr) return static_cast<size_t>(luaL_error(lua, "unfinished string in data"));
    const auto length = static_cast<size_t>(static_cast<const char*>(end) - data);
    lua_pushlstring(lua, data, length);
    ++values;
    return length + 1;
  }
  size_t size = option.size;
  if (size == 0) {
    if (values == 0 || lua_isnumber(lua, -1) == 0)
      luaL_error(lua, "format 'c0' needs a previous size");
    size = Truncate(lua_tonumber(lua, -1));
    luaL_argcheck(lua, size <= left, 2, "data string too short");
    lua_pop(lua, 1);
    --values;
  }
  lua_pushlstring(lua, data, size);
  ++values;
  return size;
}

/// struct.unpack(format, bytes [, position]) -> values..., the position after them.
int StructUnpack(lua_State* lua) {
  Format format{.rest = luaL_checkstring(lua, 1)};
  size_t length = 0;
  const char* data = luaL_checklstring(lua, 2, &length);
  // A negative position counts as one far beyond the end, as in Redis.
  size_t position = static_cast<size_t>(luaL_optinteger(lua, 3, 1)) - 1;
  luaL_argcheck(lua, position != SIZE_MAX, 3, "offset must be 1 or greater");
  int values = 0;
  while (*format.rest != '\0') {
    const StructOption option = TakeOption(lua, format, position);
    luaL_argcheck(lua, position <= length && option.padding + option.size <= length - position, 2,
                  "data string too short");
    // Reserve Lua stack slots for the unpacked value and the final position.
    luaL_checkstack(lua, 2, "too many results");
    position += option.padding;
    const char* at = data + position;
    switch (option.letter) {
      case 'b':
      case 'h':
      case 'i':
      case 'l': {
        const uint64_t value = LoadInteger(at, option.size, format.big_endian);
        lua_pushnumber(lua, static_cast<lua_Number>(ExtendSign(value, option.size)));
        ++values;
        break;
      }
      case 'B':
      case 'H':
      case 'I':
      case 'L':
      case 'T':
        lua_pushnumber(lua,
                       static_cast<lua_Number>(LoadInteger(at, option.size, format.big_endian)));
        ++values;
        break;
      case 'f': {
        const auto bits = static_cast<uint32_t>(LoadInteger(at, option.size, format.big_endian));
        lua_pushnumber(lua, std::bit_cast<float>(bits));
        ++values;
        break;
      }
      case 'd':
        lua_pushnumber(lua,
                       std::bit_cast<lua_Number>(LoadInteger(at, option.size, format.big_endian)));
        ++values;
        break;
      case 'x':
        break;
      case 's':
      case 'c':
        position += PushString(lua, option, at, length - position, values) - option.size;
        break;
      default:
        ApplyMark(lua, format, option.letter);
    }
    position += option.size;
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(position + 1));
  return values + 1;
}

/// struct.size(format) -> the number of bytes that pack returns.
int Size(lua_State* lua) {
  Format format{.rest = luaL_checkstring(lua, 1)};
  size_t position = 0;
  while (*format.rest != '\0') {
    const StructOption option = TakeOption(lua, format, position);
    position += option.padding + option.size;
    if (option.letter == 's') luaL_argerror(lua, 1, "option 's' has no fixed size");
    if (option.letter == 'c' && option.size == 0)
      luaL_argerror(lua, 1, "option 'c0' has no fixed size");
    // As in Redis, struct.size ignores unknown letters.
    if (!IsLetterOrDigit(option.letter)) ApplyMark(lua, format, option.letter);
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(position));
  return 1;
}

}  // namespace

int OpenStruct(lua_State* lua) {
  luaL_checkstack(lua, 2, "in OpenStruct");
  lua_createtable(lua, 0, 3);
  lua_pushcfunction(lua, StructPack);
  lua_setfield(lua, -2, "pack");
  lua_pushcfunction(lua, StructUnpack);
  lua_setfield(lua, -2, "unpack");
  lua_pushcfunction(lua, Size);
  lua_setfield(lua, -2, "size");
  return 1;
}

}  // namespace cloakroom
