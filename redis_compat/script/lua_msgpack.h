#pragma once

struct lua_State;

namespace cloakroom {

/// Pushes the `cmsgpack` library table, which converts between Lua values and MessagePack.
///
///   pack(values...)                       -> bytes, the objects concatenated
///   unpack(bytes)                         -> every value
///   unpack_one(bytes [, offset])          -> next offset, value
///   unpack_limit(bytes, limit [, offset]) -> next offset, at most `limit` values
///
/// Offsets count from 0, and the next offset is -1 at the end of the input. A table with keys 1
/// to n becomes an array, and any other table a map. Values that MessagePack cannot represent
/// become nil, as do tables nested inside 16 others. Binary and extension objects are rejected.
///
/// Raises a Lua error when memory runs out. Returns 1, the number of values pushed.
int OpenMessagePack(lua_State* lua);

}  // namespace cloakroom
