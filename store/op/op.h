#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "store/base/time.h"

namespace cloakroom {

/// The changes of the keyspace. Ops hold absolute values. On the wire and in the log an op is
///   kind u8 | db varint | key (varint size, bytes) | payload by kind
/// with integers little-endian or LEB128 varints. Numbers are part of the format: never reuse one.
enum class OpKind : uint8_t {
  kPutString = 1,       // deadline varint, value (varint size, bytes)
  kAppendString = 2,    // offset varint (the current length), bytes
  kWriteString = 3,     // offset varint, bytes: overwrites, and fills a gap with zeros
  kSetDeadline = 4,     // deadline varint, 0 = none
  kDelete = 5,          //
  kRename = 6,          // db2 varint, key2: moves the entry with its deadline; replaces key2
  kCopy = 7,            // db2 varint, key2: copies the entry with its deadline; replaces key2
  kHashSet = 8,         // count varint, then so many pairs of field and value, without deadlines
  kHashDelete = 9,      // count varint, then fields; deletes a hash that is left empty
  kSetAdd = 10,         // count varint, then members
  kSetRemove = 11,      // count varint, then members; deletes a set that is left empty
  kFlushDb = 12,        // no key
  kFlushAll = 13,       // no key, db 0: ends every key of every database, and every session
  kSwapDb = 14,         // no key; db2 varint
  kPutText = 15,        // as kPutString, for a value that OBJECT ENCODING never calls an int
  kHashDeadlines = 16,  // count varint, then so many pairs of field and deadline varint, 0 = none
  kSetOrigin = 17,      // no key, db 0; bytes: see Keyspace::origin
  // The indexes of lists and sorted sets count from 0. What lies beyond the end is left out.
  kListSplice = 18,  // index varint, removed varint, count varint, then elements that replace those
  kListRemove = 19,  // index varint, removed varint; deletes a list that is left empty
  kSortedAdd = 20,   // count varint, then so many pairs of member and score: 8 bytes, a double
  kSortedRemove = 21,       // count varint, then members; deletes a set that is left empty
  kSortedRemoveRanks = 22,  // as kListRemove
  // Ops of sessions are numbered from 64 on: see session_op.h. Payload: varint size, bytes.
  kSessionFirst = 64,
};

/// What every record carries besides its ops.
struct RecordHeader {
  uint64_t sequence = 0;  // 1, 2, 3, ... with no gap
  uint64_t epoch = 0;     // counts the primaries of the shard
  TimeMs time_ms = 0;     // the primary's time; never goes back
};

}  // namespace cloakroom
