#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/coding.h"
#include "store/base/result.h"

namespace cloakroom {

/// Decodes RDB numbers and strings from the input received so far. The first failed read sets the
/// state, and later reads return zero or empty. Callers therefore read a whole unit (an opcode,
/// count or element) and check the state once. Never allocates for bytes not yet received.
class RdbCursor {
 public:
  /// `offset` is the position of `bytes` in the file, for messages. A compressed string that is
  /// longer than `plain_bytes_max` fails with kNoMemory.
  RdbCursor(std::string_view bytes, uint64_t offset, size_t plain_bytes_max = SIZE_MAX)
      : bytes_(bytes), offset_(offset), plain_bytes_max_(plain_bytes_max) {}

  enum class State : uint8_t {
    kOk,
    kShort,  // incomplete: retry once needed() bytes are available
    kBad,    // malformed, regardless of what follows
  };
  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool ok() const { return state_ == State::kOk; }
  [[nodiscard]] size_t used() const { return at_; }
  [[nodiscard]] uint64_t offset() const { return offset_ + at_; }
  /// In state kShort, the unit's minimum total size.
  [[nodiscard]] uint64_t needed() const { return needed_; }
  /// In state kBad, the offset and what was expected.
  [[nodiscard]] const Error& error() const { return error_; }

  [[nodiscard]] uint8_t Byte() { return Int<uint8_t>(); }
  /// A fixed-size integer, little-endian.
  template <typename T>
  [[nodiscard]] T Int() {
    const std::string_view bytes = Bytes(sizeof(T));
    return bytes.size() == sizeof(T) ? LoadInt<T>(bytes.data()) : T{};
  }
  [[nodiscard]] std::string_view Bytes(uint64_t size) {
    if (!ok() || size > bytes_.size() - at_) [[unlikely]] {
      Lack(size);
      return {};
    }
    at_ += size;
    return {bytes_.data() + at_ - size, size};
  }
  void Skip(uint64_t size) { static_cast<void>(Bytes(size)); }

  /// Reads a length, which has one of four forms:
  ///   00nnnnnn                  0 .. 63
  ///   01nnnnnn nnnnnnnn         14 bits, big-endian
  ///   10000000 and 4 bytes      big-endian
  ///   10000001 and 8 bytes      big-endian
  [[nodiscard]] uint64_t Length();
  void SkipLength() { static_cast<void>(Length()); }

  /// Reads a string. The view points into the input, or into `decoded` if the string is encoded.
  [[nodiscard]] std::string_view String(std::string& decoded) {
    const bool is_short = ok() && at_ < bytes_.size() && static_cast<uint8_t>(bytes_[at_]) < 64;
    return is_short ? Bytes(Byte()) : LongOrEncoded(decoded);
  }
  /// Skips a string without decoding it.
  void SkipString();

  /// In state kShort, ends the unit after the `used` bytes that were complete, and becomes ok.
  void EndUnitAt(size_t used) {
    if (state_ != State::kShort) return;
    state_ = State::kOk;
    at_ = used;
  }
  /// Marks the unit just read as malformed: "offset 17: expected ...".
  void Fail(uint64_t offset, std::string_view expected);

 private:
  struct Head {
    bool special = false;  // `value` is one of kRdbInt8 .. kRdbLzf, or unknown
    uint64_t value = 0;
  };
  void Lack(uint64_t size);
  Head ReadHead();
  std::string_view LongOrEncoded(std::string& decoded);
  std::string_view Special(uint64_t encoding, uint64_t start, std::string* decoded);
  std::string_view Lzf(uint64_t start, std::string* decoded);

  std::string_view bytes_;
  const uint64_t offset_;
  const size_t plain_bytes_max_;
  size_t at_ = 0;
  State state_ = State::kOk;
  uint64_t needed_ = 0;
  Error error_{Code::kInvalid, {}};
};

}  // namespace cloakroom
