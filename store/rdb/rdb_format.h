#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "store/table/entry.h"

namespace cloakroom {

/// Redis's dump format (RDB). A file is
///
///   "REDIS" and four digits | item ... | EOF | CRC-64 of all before it (u64, from version 5 on)
///   "VALKEY" and three digits, from Valkey 9 on
///
/// An item is an opcode with its arguments, or a key: type u8 | key string | value by type. Opcodes
/// before a key give its deadline and access statistics. A length has 1, 2, 5 or 9 bytes, see
/// RdbCursor::Length. A string is a length and its bytes, or an integer, or an LZF stream. A dump
/// payload (DUMP, RESTORE) is: type u8 | value | version u16 | CRC-64 of all before it.

/// The server that wrote a file. From version 12 on, some numbers mean different things in Redis
/// and Valkey.
enum class RdbDialect : uint8_t { kRedis, kValkey };

/// How a listpack encodes a string for which IsVersionDependent holds. Redis 8.8 and Valkey 9.1
/// changed that without a new RDB version. A server loads the other form, and crashes on reading
/// it.
enum class ListpackForm : uint8_t { kOld, kNew };

inline constexpr uint64_t kVersionDependentBytesMin = 16'378;
/// Whether the two forms differ for a string of this size.
[[nodiscard]] constexpr bool IsVersionDependent(uint64_t string_bytes) {
  return string_bytes == kVersionDependentBytesMin || string_bytes == 2'097'146 ||
         string_bytes == 268'435'450;
}

/// The version that we write. Redis 7.0 reads it.
inline constexpr uint16_t kRdbVersionWritten = 10;
/// The version that we write for Redis if hash fields have deadlines. Redis 7.4 reads it.
inline constexpr uint16_t kRdbVersionWithFieldDeadlines = 12;
/// The latest deadline that Redis commands accept for a hash field, in unix milliseconds.
inline constexpr int64_t kRedisFieldDeadlineMax = (int64_t{1} << 46) - 1;
/// The first version of Valkey 9; older ones write version 11. No version is too new to be read,
/// because both servers give a changed layout a new type number.
inline constexpr uint16_t kValkeyRdbVersionMin = 80;
inline constexpr uint16_t kRdbChecksumSince = 5;

/// The first byte of an item that is not a key.
enum class RdbOpcode : uint8_t {
  kNoEvict = 241,      // Redis: the next key is exempt from eviction
  kTemplate = 242,     // Redis: see rdb_templates.h
  kSlotImport = 243,   // Valkey: a slot being moved here. Redis: kRdbKeyMetadata
  kSlotInfo = 244,     // slot, keys, keys with a deadline
  kFunction = 245,     // the source of a library
  kOldFunction = 246,  // written only by release candidates of Redis 7.0
  kModuleAux = 247,    // module data that belongs to no key
  kIdle = 248,         // seconds since the next key was used
  kFrequency = 249,    // the next key's LFU counter, u8
  kAux = 250,          // file metadata: a name and a value
  kResizeDb = 251,     // how many keys follow, and how many of them have a deadline
  kDeadlineMs = 252,   // of the next key, unix milliseconds, i64
  kDeadline = 253,     // of the next key, unix seconds, i32
  kSelectDb = 254,
  kEof = 255,
};

/// Redis's opcode for module metadata on the next key: n (class u32, module parts). A DUMP payload
/// may also start with it.
inline constexpr uint8_t kRdbKeyMetadata = 243;

/// The types that we write. Those that we read are in rdb_type.cc.
inline constexpr uint8_t kRdbString = 0;
inline constexpr uint8_t kRdbList = 1;
inline constexpr uint8_t kRdbSet = 2;
inline constexpr uint8_t kRdbHash = 4;
inline constexpr uint8_t kRdbSortedSet = 5;
inline constexpr uint8_t kRdbSetIntset = 11;
inline constexpr uint8_t kRdbHashListpack = 16;
inline constexpr uint8_t kRdbSortedListpack = 17;
inline constexpr uint8_t kRdbListNodes = 18;
inline constexpr uint8_t kRdbStream = 19;
inline constexpr uint8_t kRdbValkeyTimedHash = 22;
inline constexpr uint8_t kRdbRedisTimedHash = 24;

/// What a node of a list of type kRdbListNodes holds.
inline constexpr uint8_t kRdbPlainNode = 1;     // one element
inline constexpr uint8_t kRdbListpackNode = 2;  // a listpack

/// A length whose two top bits are set is an encoded string. The other bits say how it is encoded.
inline constexpr uint8_t kRdbInt8 = 0;
inline constexpr uint8_t kRdbInt16 = 1;
inline constexpr uint8_t kRdbInt32 = 2;
inline constexpr uint8_t kRdbLzf = 3;
/// The maximum expansion ratio of LZF: 3 bytes can copy 264.
inline constexpr size_t kLzfGrowthMax = 264 / 3;

/// How the bytes of a value are laid out. "n" is a length, and the part in (..) comes n times.
enum class RdbLayout : uint8_t {
  kString,            // string
  kPairs,             // n (field, value)
  kPairsDeadlines,    // n (deadline length or 0, field, value), release candidates only
  kPairsTimes,        // first i64, n (deadline - first + 1 or 0 as a length, field, value)
  kPairsEndings,      // n (field, value, deadline i64 or -1)
  kMembers,           // n (member)
  kTextScores,        // n (member, score: size u8 up to 252 and its text, or 253 .. 255)
  kScores,            // n (member, score f64)
  kZiplists,          // n (string that holds a ziplist)
  kNodes,             // n (kind of node as a length, string)
  kZipmap,            // a string that holds a zipmap; the next ones hold other compact forms
  kZiplistPairs,      // field and value, or member and score
  kListpackPairs,     // as kZiplistPairs
  kListpackTriples,   // listpack of field, value, deadline or 0
  kListpackTriplesX,  // i64, then as kListpackTriples
  kZiplistMembers,    //
  kListpackMembers,   //
  kIntset,            //
  kTemplateListpack,  // see rdb_templates.h
  kTemplateValues,    //
  kSharedListpack,    //
  kSharedValues,      //
  kStream1,           // see rdb_stream.h
  kStream2,
  kStream3,
  kStream4,
  kStream5,
  // These are skipped:
  kArray,  // n, 0 or 1 and a cursor, then n times: index, tag, string or 8 bytes
  kPaths,  // n (path, n (field, value))
  kModule,
  kUnreadable,  // only the module that wrote it knows where it ends
};

struct RdbType {
  uint8_t number;
  std::string_view name;                // "list"
  std::optional<ValueType> value_type;  // no value: unsupported
  RdbLayout layout;
};

/// The type with this number, or nullptr.
[[nodiscard]] const RdbType* FindRdbType(uint8_t number, RdbDialect dialect);

}  // namespace cloakroom
