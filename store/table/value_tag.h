#pragma once

#include <cstddef>
#include <cstdint>

namespace cloakroom {

/// The type of an entry's value. Snapshots store these numbers: never reuse one.
enum class ValueType : uint8_t {
  kString = 0,
  kHash = 1,
  kSet = 2,
  kSession = 3,
  kTombstone = 4,
  kUserIndex = 5,
  kList = 6,
  kSortedSet = 7,
  kStream = 8,
};

/// The format of the value bytes. Snapshots store these numbers: never reorder them. All numbers
/// are taken, so a type may assign its own meaning to those that are not shared between types.
///   kPlain   the value itself, or a compact collection
///   kRaw     a string written by APPEND or SETRANGE (OBJECT ENCODING reports raw)
///   kIntset  a sorted array of integers
///   kTable   a pointer to a Collection, which the entry owns
///   kText    a string written by INCRBYFLOAT (OBJECT ENCODING never reports int)
///   kWide    a compact hash or sorted set that has or had a long element. OBJECT ENCODING
///            reports Redis's large encoding
///   kTimed, kTimedWide   like kPlain and kWide, for a compact hash with field deadlines
enum class Encoding : uint8_t { kPlain, kRaw, kIntset, kTable, kText, kWide, kTimed, kTimedWide };

/// Whether a value is compressed. This is local to each server. Only strings, hashes and sessions
/// can be compressed.
///   kIncompressible  plain, after a failed attempt to compress it
///   kCompressed      an uncompressed prefix, a zstd block with the rest, and a CompressedTrailer
enum class ValueForm : uint8_t { kPlain, kCompressed, kIncompressible };

/// The numbers below this one are available for a ValueType.
inline constexpr size_t kValueTypesMax = 15;

/// Everything that says how to read a value's bytes.
struct alignas(4) ValueTag {
  ValueType type{};
  Encoding encoding{};
  ValueForm form{};

  /// Types from number 8 on have two encodings: kPlain if the value is small, and kTable.
  [[nodiscard]] constexpr bool IsPossible() const {
    if (form != ValueForm::kPlain)
      return type == ValueType::kString || type == ValueType::kHash || type == ValueType::kSession;
    return type < ValueType{8} || encoding == Encoding::kPlain || encoding == Encoding::kTable;
  }
};

/// Numbers the possible tags, so that one fits into seven bits. The codes exist only in memory.
class TagCodes {
 public:
  constexpr TagCodes() {
    for (uint8_t form = 0; form < kForms; ++form)
      for (uint8_t type = 0; type < uint8_t{kValueTypesMax}; ++type)
        for (uint8_t encoding = 0; encoding < kEncodings; ++encoding) {
          const ValueTag tag{ValueType{type}, Encoding{encoding}, ValueForm{form}};
          if (!tag.IsPossible()) continue;
          tags_[size_] = tags_[size_ + 128U] = tag;
          codes_[form][type][encoding] = size_++;
        }
  }

  [[nodiscard]] constexpr size_t size() const { return size_; }
  /// Ignores the top bit of `code`.
  [[nodiscard]] constexpr const ValueTag& TagOf(uint8_t code) const { return tags_[code]; }
  /// Precondition: the tag is possible.
  [[nodiscard]] constexpr uint8_t CodeOf(ValueTag tag) const {
    return codes_[static_cast<size_t>(tag.form)][static_cast<size_t>(tag.type)]
                 [static_cast<size_t>(tag.encoding)];
  }

 private:
  static constexpr uint8_t kForms = 3;
  static constexpr uint8_t kEncodings = 8;

  ValueTag tags_[256]{};
  uint8_t codes_[kForms][kValueTypesMax][kEncodings]{};
  uint8_t size_ = 0;
};

inline constexpr TagCodes kTagCodes;
static_assert(kTagCodes.size() <= 127, "code 127 marks a free block in a SlabHeap");

}  // namespace cloakroom
