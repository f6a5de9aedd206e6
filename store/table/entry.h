#pragma once

#include <cstdint>
#include <cstring>
#include <string_view>

#include "store/base/check.h"
#include "store/base/time.h"
#include "store/table/shared_value.h"
#include "store/table/value_tag.h"

namespace cloakroom {

/// The last bytes of a compressed value.
struct CompressedTrailer {
  static constexpr size_t kBytes = 3;
  static constexpr uint32_t kPlainBytesMax = (1 << 15) - 1;
  static constexpr size_t kDictionariesMax = 1 << 7;
  static constexpr uint8_t kReadsMax = 3;

  uint32_t plain_bytes = 0;  // uncompressed size of the whole value
  uint8_t dictionary = 0;
  uint8_t reads = 0;  // number of recent reads
};

/// A header, key and value in one block of memory. Only a Table creates entries.
///
///   0      6              7       10        11          13
///   +------+--------------+-------+---------+-----------+---------------------+-----+-------+
///   | dead | tag  | armed | clock | keysize | valuesize | (u32 key, u32 value)| key | value |
///   +------+--------------+-------+---------+-----------+---------------------+-----+-------+
///     u48    u7     u1      u24      u8        u16        only when keysize = 255
///
/// The long form has 4-byte sizes, for keys of at least 255 bytes or values of at least 64 KiB. An
/// entry stays long when its value shrinks. Byte 6 is never 0xFF: see SlabHeap. For the tag, see
/// TagCodes. In the long form, a nonzero byte 11 means that a pointer to a SharedValue stands in
/// place of the value.
class Entry {
 public:
  static constexpr uint32_t kHeaderBytes = 13;
  static constexpr uint32_t kLongHeaderBytes = kHeaderBytes + 8;
  static constexpr size_t kShortValueMax = UINT16_MAX;

  /// The size of a new entry with these key and value sizes.
  [[nodiscard]] static size_t BlockBytes(size_t key_bytes, size_t value_bytes) {
    return HeaderBytes(NeedsLong(key_bytes, value_bytes)) + key_bytes + value_bytes;
  }
  /// The size of an entry whose value is in a SharedValue.
  [[nodiscard]] static size_t SharingBytes(size_t key_bytes) {
    return kLongHeaderBytes + key_bytes + sizeof(void*);
  }
  [[nodiscard]] static bool NeedsLong(size_t key_bytes, size_t value_bytes) {
    return key_bytes >= kLong || value_bytes > kShortValueMax;
  }

  /// Writes the header and key into new memory, leaving the value uninitialized.
  void Init(std::string_view key, ValueType type, Encoding encoding, uint32_t value_bytes) {
    std::memset(bytes_, 0, kHeaderBytes);
    set_type(type, encoding);
    const bool is_long = NeedsLong(key.size(), value_bytes);
    bytes_[kKeySizeAt] = static_cast<uint8_t>(is_long ? kLong : key.size());
    if (is_long) {
      const auto size = static_cast<uint32_t>(key.size());
      std::memcpy(bytes_ + kHeaderBytes, &size, 4);
    }
    set_value_size(value_bytes);
    // The key follows the header, outside bytes_.
    auto* const text = reinterpret_cast<char*>(bytes_);
    std::memcpy(text + HeaderBytes(is_long), key.data(), key.size());
  }

  /// Like Init, for a string of more than kShortValueMax bytes that is in `value`.
  void InitSharing(std::string_view key, Encoding encoding, SharedValue& value,
                   uint32_t value_bytes) {
    DCHECK(value_bytes > kShortValueMax);
    Init(key, ValueType::kString, encoding, value_bytes);
    bytes_[kValueSizeAt] = 1;
    set_shared(value);
  }

  [[nodiscard]] TimeMs deadline() const {
    uint64_t low = 0;
    std::memcpy(&low, bytes_, 8);
    return static_cast<TimeMs>(low & 0xFFFF'FFFF'FFFFULL);
  }
  /// Only a Table may call this, because it must update the expiry wheel.
  void set_deadline(TimeMs deadline) { std::memcpy(bytes_, &deadline, 6); }

  /// Deadlines are exclusive: an entry is expired at exactly its deadline.
  [[nodiscard]] bool LiveAt(TimeMs now) const {
    const TimeMs at = deadline();
    return at == kNoDeadline || now < at;
  }

  [[nodiscard]] ValueType type() const { return tag().type; }
  [[nodiscard]] Encoding encoding() const { return tag().encoding; }
  /// Also resets the form to kPlain. Precondition: the entry is not compressed.
  void set_type(ValueType type, Encoding encoding) {
    DCHECK(!compressed());
    set_tag({type, encoding, ValueForm::kPlain});
  }

  [[nodiscard]] ValueForm form() const { return tag().form; }
  [[nodiscard]] bool compressed() const { return form() == ValueForm::kCompressed; }
  /// Only a Table sets the form, because it counts compressed entries.
  void set_form(ValueForm form) { set_tag({type(), encoding(), form}); }

  /// Whether the expiry wheel has a timer for this entry. Only the table uses this.
  [[nodiscard]] bool armed() const { return (bytes_[6] & kArmed) != 0; }
  void set_armed(bool armed) {
    bytes_[6] = static_cast<uint8_t>(armed ? bytes_[6] | kArmed : bytes_[6] & ~kArmed);
  }

  /// See AccessClock. Not replicated state.
  [[nodiscard]] uint32_t clock() const {
    return bytes_[7] | uint32_t{bytes_[8]} << 8 | uint32_t{bytes_[9]} << 16;
  }
  void set_clock(uint32_t clock) const { std::memcpy(const_cast<uint8_t*>(bytes_) + 7, &clock, 3); }

  [[nodiscard]] bool is_long() const { return bytes_[kKeySizeAt] == kLong; }
  [[nodiscard]] std::string_view key() const {
    const auto* text = reinterpret_cast<const char*>(bytes_);
    if (!is_long()) [[likely]]
      return {text + kHeaderBytes, bytes_[kKeySizeAt]};
    uint32_t size = 0;
    std::memcpy(&size, bytes_ + kHeaderBytes, 4);
    return {text + kLongHeaderBytes, size};
  }
  /// The stored size of the value, which may be compressed. See plain_size.
  [[nodiscard]] uint32_t value_size() const {
    if (!is_long()) [[likely]] {
      uint16_t size = 0;
      std::memcpy(&size, bytes_ + kValueSizeAt, 2);
      return size;
    }
    uint32_t size = 0;
    std::memcpy(&size, bytes_ + kHeaderBytes + 4, 4);
    return size;
  }
  /// Precondition: the entry is_long, or size <= kShortValueMax.
  void set_value_size(uint32_t size) {
    DCHECK(is_long() || size <= kShortValueMax);
    if (!is_long()) [[likely]]
      std::memcpy(bytes_ + kValueSizeAt, &size, 2);
    else
      std::memcpy(bytes_ + kHeaderBytes + 4, &size, 4);
  }

  /// Precondition: the entry is not compressed. Keyspace::Plain returns an uncompressed copy.
  [[nodiscard]] std::string_view value() const {
    CHECK(!compressed());
    return stored();
  }
  /// The stored bytes of the value, which may be compressed.
  [[nodiscard]] std::string_view stored() const {
    if (is_shared()) [[unlikely]]
      return {shared()->data(), value_size()};
    return {key().end(), value_size()};
  }
  /// The uncompressed size of the value.
  [[nodiscard]] uint32_t plain_size() const {
    return compressed() ? trailer().plain_bytes : value_size();
  }
  /// Precondition: the entry is compressed.
  [[nodiscard]] CompressedTrailer trailer() const {
    uint32_t bits = 0;
    std::memcpy(&bits, stored().end() - CompressedTrailer::kBytes, CompressedTrailer::kBytes);
    return {bits & CompressedTrailer::kPlainBytesMax, static_cast<uint8_t>(bits >> 15 & 127),
            static_cast<uint8_t>(bits >> 22)};
  }
  /// Const, so that readers can count their reads.
  void set_trailer(const CompressedTrailer& trailer) const {
    const uint32_t bits =
        trailer.plain_bytes | uint32_t{trailer.dictionary} << 15 | uint32_t{trailer.reads} << 22;
    std::memcpy(const_cast<char*>(stored().end()) - CompressedTrailer::kBytes, &bits,
                CompressedTrailer::kBytes);
  }
  /// Precondition: the value has no readers. Table::Resize sees to that.
  [[nodiscard]] char* value_data() {
    DCHECK(!has_readers());
    return const_cast<char*>(stored().data());
  }

  [[nodiscard]] bool is_shared() const { return is_long() && bytes_[kValueSizeAt] != 0; }
  /// Whether anything else reads the value in place: a reply, a snapshot or another entry.
  [[nodiscard]] bool has_readers() const {
    return is_shared() && shared()->readers + shared()->entries > 1;
  }
  /// Precondition: the entry is_shared.
  [[nodiscard]] SharedValue* shared() const {
    DCHECK(is_shared());
    void* value = nullptr;
    std::memcpy(static_cast<void*>(&value), key().end(), sizeof value);
    return static_cast<SharedValue*>(value);
  }
  /// Only a Table may call this, because it counts the value's memory.
  void set_shared(SharedValue& value) {
    const void* const pointer = &value;
    std::memcpy(const_cast<char*>(key().end()), static_cast<const void*>(&pointer), sizeof pointer);
  }

  /// Bytes before the value.
  [[nodiscard]] size_t FixedBytes() const { return HeaderBytes(is_long()) + key().size(); }
  /// With the value, even if that is in a block of its own.
  [[nodiscard]] size_t BlockBytes() const { return FixedBytes() + value_size(); }

 private:
  static constexpr uint8_t kArmed = 128;  // a bit of byte 6
  static constexpr uint32_t kKeySizeAt = 10;
  static constexpr uint32_t kValueSizeAt = 11;
  static constexpr uint32_t kLong = 255;

  [[nodiscard]] static size_t HeaderBytes(bool is_long) {
    return is_long ? kLongHeaderBytes : kHeaderBytes;
  }

  [[nodiscard]] const ValueTag& tag() const { return kTagCodes.TagOf(bytes_[6]); }
  void set_tag(ValueTag tag) {
    DCHECK(tag.IsPossible());
    bytes_[6] = static_cast<uint8_t>((bytes_[6] & kArmed) | kTagCodes.CodeOf(tag));
  }

  Entry() = delete;
  uint8_t bytes_[kHeaderBytes];
};

static_assert(sizeof(Entry) == Entry::kHeaderBytes);

}  // namespace cloakroom
