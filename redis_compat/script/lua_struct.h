#pragma once

struct lua_State;

namespace cloakroom {

/// Pushes the `struct` library table. Its functions pack, unpack and size convert between Lua
/// values and bytes according to a format string.
///
///   >  <         big-endian; little-endian
///   !  !n        align to 8 bytes; align to n bytes
///   b B  h H     1-byte integers; 2-byte integers. Upper case is unsigned
///   l L  T       8-byte integers; an unsigned 8-byte integer
///   i[n]  I[n]   n-byte integers, where n is 0 to 32 and defaults to 4
///   f  d  x      float; double; one byte of padding
///   s            a NUL-terminated string
///   c[n]  c0     a string of n bytes; a string whose length is the preceding value
///   space        ignored
///
/// For example, struct.pack('>I2c0', 2, 'ab') returns the bytes 00 02 61 62, and
/// struct.unpack('>I2c0', bytes) returns 'ab' and the next position, 5. Positions count from 1.
///
/// Raises a Lua error when memory runs out. Returns 1, the number of values pushed.
int OpenStruct(lua_State* lua);

}  // namespace cloakroom
