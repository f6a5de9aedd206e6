#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "store/op/write_batch.h"
#include "store/operations/data/key.h"

namespace cloakroom {

/// An integer inside a bitmap, with its highest bit first.
struct BitField {
  uint64_t offset = 0;
  int bits = 1;  // 1 to 64 if it is signed, otherwise 1 to 63
  bool is_signed = false;
};

/// How to handle a number that does not fit: keep its low bits, clamp it, or skip the write.
enum class BitOverflow : uint8_t { kWrap, kSaturate, kFail };

/// Reads and changes the fields of one bitmap for one command. Reads see the changes so far.
class BitFields {
 public:
  /// `at.entry` is nullptr or a string.
  explicit BitFields(const LocatedKey& at);

  [[nodiscard]] int64_t Get(BitField field) const;
  /// Sets the field. An unsigned field treats a negative `value` as a very large one.
  ///   returns  the old value; nullopt if `value` does not fit and `overflow` is kFail
  std::optional<int64_t> Set(BitField field, int64_t value, BitOverflow overflow);
  /// Adds `by` to the field.
  ///   returns  the new value; nullopt if it does not fit and `overflow` is kFail
  std::optional<int64_t> Add(BitField field, int64_t by, BitOverflow overflow);

  /// Whether a field was set to another value, or set at all in a string that grows.
  [[nodiscard]] bool changed() const { return differs_ || (stored_ && size_ > value_.size()); }
  /// Adds the changes to `batch`. The string grows to hold every field passed to Set or Add,
  /// even if the number did not fit.
  void Write(WriteBatch& batch) const;

 private:
  /// `beyond` is 1 if the number is too large for the field, -1 if it is too small, otherwise 0.
  std::optional<int64_t> Store(BitField field, uint64_t number, int beyond, BitOverflow overflow);
  [[nodiscard]] uint8_t ByteAt(uint64_t index) const;

  LocatedKey at_;
  std::string_view value_;
  uint64_t size_;
  std::map<uint64_t, uint8_t> written_;  // bytes by their index
  bool stored_ = false;
  bool differs_ = false;
};

}  // namespace cloakroom
