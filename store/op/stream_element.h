#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/coding.h"
#include "store/base/put.h"

namespace cloakroom {

// The elements of a stream, as ops and snapshots store them. An element's name is a StreamId. The
// element 0-0, which no entry can have, is the StreamHead. All other values are StreamFields.

struct StreamId {
  uint64_t ms = 0;
  uint64_t sequence = 0;

  /// Both numbers, big-endian.
  struct Name {
    std::array<char, 16> bytes;
    [[nodiscard]] std::string_view view() const { return {bytes.data(), bytes.size()}; }
  };
  /// Precondition: `name` has the size of a Name.
  [[nodiscard]] static StreamId Of(std::string_view name) {
    return {__builtin_bswap64(LoadInt<uint64_t>(name.data())),
            __builtin_bswap64(LoadInt<uint64_t>(name.data() + sizeof ms))};
  }
  [[nodiscard]] Name name() const {
    Name name{};
    StoreInt(name.bytes.data(), __builtin_bswap64(ms));
    StoreInt(name.bytes.data() + sizeof ms, __builtin_bswap64(sequence));
    return name;
  }
  /// The adjacent ids. They wrap around at both ends.
  [[nodiscard]] StreamId Next() const {
    return {sequence == UINT64_MAX ? ms + 1 : ms, sequence + 1};
  }
  [[nodiscard]] StreamId Previous() const { return {sequence == 0 ? ms - 1 : ms, sequence - 1}; }
  /// A number that never decreases with the id, and that differs for most ids of today's clocks.
  [[nodiscard]] double SortKey() const {
    constexpr uint64_t kSequences = 1024;
    constexpr uint64_t kExactMsMax = uint64_t{1} << 42;
    const uint64_t part = ms < kExactMsMax ? std::min(sequence, kSequences - 1) : 0;
    return static_cast<double>(ms) + static_cast<double>(part) / kSequences;
  }

  auto operator<=>(const StreamId&) const = default;
};
inline constexpr StreamId kZeroStreamId{};
inline constexpr StreamId kStreamIdMax{UINT64_MAX, UINT64_MAX};

/// An id as clients write it: 1700000000000-3.
class StreamIdText {
 public:
  explicit StreamIdText(StreamId id);
  [[nodiscard]] std::string_view view() const { return {text_.data(), size_}; }

 private:
  std::array<char, 41> text_{};
  size_t size_ = 0;
};

/// What a stream keeps even if it has no entries. Stored as five varints, in this order.
struct StreamHead {
  StreamId last{};         // new entries must have a greater id
  StreamId max_deleted{};  // by XDEL
  uint64_t added = 0;      // the number of entries ever added

  [[nodiscard]] static StreamHead Read(ByteReader& bytes) {
    return {{bytes.Varint(), bytes.Varint()}, {bytes.Varint(), bytes.Varint()}, bytes.Varint()};
  }
  [[nodiscard]] static StreamHead Of(std::string_view value) {
    ByteReader bytes(value);
    return Read(bytes);
  }
  [[nodiscard]] std::string Encode() const;
};

/// The fields of an entry. The names are stored together, so that entries can share them:
///
///   size of the names varint | size varint, name ... | size varint, value ...
struct StreamFields {
  /// The limit on the encoded size of a new entry, which is also Redis's.
  static constexpr size_t kBytesMax = size_t{1} << 30;

  std::string_view names;
  std::string_view values;

  /// Precondition: `value` is valid.
  [[nodiscard]] static StreamFields Of(std::string_view value) {
    ByteReader bytes(value);
    return {bytes.Sized(), bytes.Bytes(bytes.left())};
  }
  [[nodiscard]] size_t size_bytes() const {
    return VarintBytes(names.size()) + names.size() + values.size();
  }
  /// Writes size_bytes() at `out`, and returns their end.
  [[nodiscard]] char* Put(char* out) const {
    return PutBytes(PutBytes(PutVarint(out, names.size()), names), values);
  }
  /// Calls `visit` with the name and the value of each field.
  template <typename Visit>
  void ForEach(Visit&& visit) const {
    for (ByteReader name(names), value(values); name.left() > 0;)
      visit(name.Sized(), value.Sized());
  }
  [[nodiscard]] size_t Count() const;
};

/// About how many entries Redis keeps in one node of a stream with these totals: up to 100, or 4
/// KiB.
[[nodiscard]] inline size_t EntriesPerRedisNode(size_t entries, size_t bytes) {
  return std::clamp<size_t>(4096 * (entries + 1) / (bytes + 1), 1, 100);
}

/// Whether the untrusted `name` and `value` are a head, or an entry with at least one field.
[[nodiscard]] bool IsStreamElement(std::string_view name, std::string_view value);

}  // namespace cloakroom
