#include "redis_compat/script/lua_struct.h"

#include <gtest/gtest.h>

#include <lua.hpp>
#include <string>
#include <string_view>

#include "tests/unit/redis_compat/script/lua_chunk.h"

namespace cloakroom {
namespace {

class LuaStructTest : public testing::Test {
 protected:
  LuaStructTest() {
    luaL_openlibs(lua_);
    EXPECT_EQ(OpenStruct(lua_), 1);
    lua_setglobal(lua_, "struct");
    EXPECT_EQ(Run("function hex(s)"
                  "  return (s:gsub('.', function(c) return ('%02x'):format(c:byte()) end))"
                  "end"),
              "");
  }
  ~LuaStructTest() override { lua_close(lua_); }

  std::string Run(std::string_view source) { return RunChunk(lua_, source); }
  std::string Eval(std::string_view expression) { return Run("return " + std::string(expression)); }

  lua_State* lua_ = luaL_newstate();
};

TEST_F(LuaStructTest, IntegersOfEachWidthInBothOrders) {
  EXPECT_EQ(Eval("hex(struct.pack('>bhilI3', 1, 2, 3, 4, 5))"),
            "01000200000003"
            "0000000000000004000005 ");
  EXPECT_EQ(Eval("hex(struct.pack('<BHIT>I2<I2', 1, 2, 3, 4, 5, 6))"),
            "01020003000000"
            "040000000000000000050600 ");
  EXPECT_EQ(Eval("struct.unpack('>bBhHi3I3', '\\255\\255\\255\\254\\255\\254\\255\\255\\253"
                 "\\255\\255\\253')"),
            "-1 255 -2 65534 -3 16777213 13 ");
  EXPECT_EQ(Eval("struct.unpack('<lL', ('\\255'):rep(16))"), "-1 1.844674407371e+19 17 ");
}

// Only 64 bits carry a value; the bytes of a wider integer beyond them are zero.
TEST_F(LuaStructTest, IntegersWiderThan64Bits) {
  EXPECT_EQ(Eval("hex(struct.pack('>i9', -10))"), "00fffffffffffffff6 ");
  EXPECT_EQ(Eval("hex(struct.pack('<i9', -10))"), "f6ffffffffffffff00 ");
  for (const char* format : {"i8", "i9", "i12", "i16", "i31", "i32", ">i17"})
    EXPECT_EQ(
        Eval("struct.unpack('" + std::string(format) + "', struct.pack('" + format + "', -300))")
            .substr(0, 5),
        "-300 ")
        << format;
  EXPECT_EQ(Eval("struct.unpack('i0', struct.pack('i0', 7))"), "0 1 ");
}

TEST_F(LuaStructTest, NumbersOutOfRangeAreCutAsInRedis) {
  EXPECT_EQ(Eval("hex(struct.pack('>bI8', 300, 2^63))"), "2c8000000000000000 ");
  EXPECT_EQ(Eval("hex(struct.pack('>I8I8I8I8', 0/0, 1/0, -1/0, -1e300))"),
            "80000000000000000000000000000000"
            "80000000000000008000000000000000 ");
  EXPECT_EQ(Eval("hex(struct.pack('>f', 1e300))"), "7f800000 ");
}

TEST_F(LuaStructTest, FloatsInBothOrders) {
  EXPECT_EQ(Eval("hex(struct.pack('>f<f>d<d', 1, 1, 1.5, '0x10'))"),
            "3f8000000000803f3ff80000000000000000000000003040 ");
  EXPECT_EQ(Eval("struct.unpack('>f<d', struct.pack('>f<d', -0.5, 0.1))"), "-0.5 0.1 13 ");
}

TEST_F(LuaStructTest, StringsOfEachForm) {
  EXPECT_EQ(Eval("hex(struct.pack('scc2c0x', 'a', 'bcd', 'bcd', 'bcd'))"), "610062626362636400 ");
  EXPECT_EQ(Eval("struct.unpack('scc2x', 'ab\\000cdefg')"), "ab c de 8 ");
  EXPECT_EQ(Eval("struct.unpack('>I2c0b', '\\0\\2ab\\7')"), "ab 7 6 ");
  EXPECT_EQ(Eval("struct.unpack('sc0', '2\\000ab')"), "ab 5 ") << "a numeral is a size, too";
  EXPECT_EQ(Eval("struct.unpack('s', 'ab')"), "unfinished string in data");
  EXPECT_EQ(Eval("struct.pack('c5', 'abc')"), "bad argument #3 to 'pack' (string too short)");
}

TEST_F(LuaStructTest, AlignmentAddsPadding) {
  EXPECT_EQ(Eval("hex(struct.pack('>!bi', 1, 2))"), "0100000000000002 ");
  EXPECT_EQ(Eval("hex(struct.pack('>!2bi', 1, 2))"), "010000000002 ");
  EXPECT_EQ(Eval("hex(struct.pack('>!8bxc3h', 1, 'abc', 2))"), "0100616263000002 ");
  EXPECT_EQ(Eval("struct.unpack('>!bi', '\\1\\0\\0\\0\\0\\0\\0\\2')"), "1 2 9 ");
  EXPECT_EQ(Eval("hex(struct.pack('>!1073741824bh', 1, 2))"), "01000002 ");
  EXPECT_EQ(Eval("struct.pack('!3i', 1)"), "alignment 3 is not a power of 2");
  EXPECT_EQ(Eval("struct.pack('!0i', 1)"), "alignment 0 is not a power of 2");
}

// `c0` takes the size from the data. No size may reach beyond the end of the data.
TEST_F(LuaStructTest, SizesFromTheDataStayWithinThem) {
  const std::string too_short = "bad argument #2 to 'unpack' (data string too short)";
  EXPECT_EQ(Eval("struct.unpack('bc0', '\\3ab')"), too_short);
  EXPECT_EQ(Eval("struct.unpack('bc0', '\\255ab')"), too_short);
  EXPECT_EQ(Eval("struct.unpack('Lc0', ('\\255'):rep(8) .. 'ab')"), " 9 ");
  EXPECT_EQ(Eval("struct.unpack('lc0', ('\\255'):rep(8) .. 'ab')"), too_short);
  for (const char* size : {"0/0", "-1/0", "-1e300", "2^63", "2^64-2048", "-1"})
    EXPECT_EQ(Eval("struct.unpack('dc0', struct.pack('d', " + std::string(size) + ") .. 'ab')"),
              too_short)
        << size;
  EXPECT_EQ(Eval("struct.unpack('c0', 'ab', 1)"), "format 'c0' needs a previous size");
  EXPECT_EQ(Eval("struct.unpack('bc0c0', '\\2ab')"), "format 'c0' needs a previous size");
}

TEST_F(LuaStructTest, SizesInTheFormatCannotOverflow) {
  const std::string overflow = "integral size overflow";
  for (const char* number : {"2147483648", "4294967297", "18446744073709551617"})
    for (const char* option : {"I", "i", "c", "!"})
      for (const char* call :
           {"struct.pack('>%', 10)", "struct.unpack('>%', 'ab')", "struct.size('>%')"}) {
        std::string source = call;
        source.replace(source.find('%'), 1, std::string(option) + number);
        EXPECT_EQ(Eval(source), overflow) << source;
      }
  EXPECT_EQ(Eval("struct.pack('I2147483647', 10)"),
            "integral size 2147483647 is larger than limit of 32");
  EXPECT_EQ(Eval("struct.pack('I33', 10)"), "integral size 33 is larger than limit of 32");
  EXPECT_EQ(Eval("struct.pack('c2147483647', 'a')"),
            "bad argument #3 to 'pack' (string too short)");
  EXPECT_EQ(Eval("struct.unpack('xc2147483647', 'ab')"),
            "bad argument #2 to 'unpack' (data string too short)");
  EXPECT_EQ(Eval("struct.size(('c2147483647'):rep(3))"), "6442450941 ");
}

TEST_F(LuaStructTest, PositionsOutsideTheDataAreRefused) {
  const std::string too_short = "bad argument #2 to 'unpack' (data string too short)";
  EXPECT_EQ(Eval("struct.unpack('b', 'ab', 2)"), "98 3 ");
  EXPECT_EQ(Eval("struct.unpack('', 'ab', 3)"), "3 ");
  EXPECT_EQ(Eval("struct.unpack('b', 'ab', 0)"),
            "bad argument #3 to 'unpack' (offset must be 1 or greater)");
  EXPECT_EQ(Eval("struct.unpack('b', 'ab', 3)"), too_short);
  // Lua converts NaN as the processor does: to -2^63 on x86-64, and to 0 on arm64.
  const std::string nan = Eval("string.format('%d', 0/0) == '0' and 0 or -1");
  for (const std::string format : {"b", "!8i", "s", "x", ">"})
    EXPECT_EQ(Eval("struct.unpack('" + format + "', 'ab', 0/0)"),
              Eval("struct.unpack('" + format + "', 'ab', " + nan + ")"));
  for (const char* position : {"4", "-1", "-2", "2^31", "2^32+1", "2^63", "-2^63"})
    for (const char* format : {"b", "!8i", "s", "x", ">"})
      EXPECT_EQ(Eval("struct.unpack('" + std::string(format) + "', 'ab', " + position + ")"),
                too_short)
          << format << " at " << position;
}

TEST_F(LuaStructTest, MissingAndWrongArguments) {
  EXPECT_EQ(Eval("struct.pack()"), "bad argument #1 to 'pack' (string expected, got no value)");
  EXPECT_EQ(Eval("struct.pack('sb', ('a'):rep(99999))"),
            "bad argument #3 to 'pack' (number expected, got nil)")
      << "a missing argument must not be read from the buffer";
  EXPECT_EQ(Eval("struct.pack('q', 1)"), "bad argument #1 to 'pack' (invalid format option 'q')");
  EXPECT_EQ(Eval("struct.unpack('=', '')"),
            "bad argument #1 to 'unpack' (invalid format option '=')");
  EXPECT_EQ(Eval("struct.unpack('b', {})"),
            "bad argument #2 to 'unpack' (string expected, got table)");
}

TEST_F(LuaStructTest, SizeNeedsAFormatOfFixedSize) {
  EXPECT_EQ(Eval("struct.size('BbHhlLiITfdx')"), "51 ");
  EXPECT_EQ(Eval("struct.size('!BbHhlLiITfdx')"), "57 ");
  EXPECT_EQ(Eval("struct.size('s')"), "bad argument #1 to 'size' (option 's' has no fixed size)");
  EXPECT_EQ(Eval("struct.size('c0')"), "bad argument #1 to 'size' (option 'c0' has no fixed size)");
  EXPECT_EQ(Eval("struct.size('%')"), "bad argument #1 to 'size' (invalid format option '%')");
  EXPECT_EQ(Eval("struct.size('q5')"), "0 ");
}

// A C function in Lua has 8,000 stack slots. Beyond them lie other values.
TEST_F(LuaStructTest, MoreResultsThanTheStackHolds) {
  EXPECT_EQ(Eval("select('#', struct.unpack(('b'):rep(7997), ('a'):rep(99999)))"), "7998 ");
  EXPECT_EQ(Eval("struct.unpack(('b'):rep(7998), ('a'):rep(99999))"),
            "stack overflow (too many results)");
}

}  // namespace
}  // namespace cloakroom
