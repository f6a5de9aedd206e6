#pragma once

#include <cstdint>
#include <initializer_list>
#include <limits>
#include <string>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/base/position.h"
#include "store/base/time.h"
#include "store/op/op_reader.h"
#include "store/op/session_key.h"

namespace cloakroom {

// Encoding helpers for session ops. On malformed input, they mark the ByteReader as failed.

inline void AppendTimes(std::string& out, std::initializer_list<TimeMs> times) {
  for (const TimeMs time : times) {
    DCHECK(time >= 0 && time <= kDeadlineMax);
    AppendVarint(out, static_cast<uint64_t>(time));
  }
}

[[nodiscard]] inline TimeMs ReadTime(ByteReader& bytes) {
  const uint64_t time = bytes.Varint();
  if (time > static_cast<uint64_t>(kDeadlineMax)) bytes.Fail();
  return static_cast<TimeMs>(time);
}

[[nodiscard]] inline uint32_t ReadU32(ByteReader& bytes) {
  const uint64_t value = bytes.Varint();
  if (value > std::numeric_limits<uint32_t>::max()) bytes.Fail();
  return static_cast<uint32_t>(value);
}

[[nodiscard]] inline uint8_t ReadEnum(ByteReader& bytes, uint8_t last) {
  const uint64_t value = bytes.Varint();
  if (value > last) bytes.Fail();
  return static_cast<uint8_t>(value);
}

template <typename Fixed>
void ReadFixed(ByteReader& bytes, Fixed& out) {
  const std::string_view read = bytes.Bytes(Fixed::kBytes);
  if (bytes.ok()) out = Fixed::FromBytes(read);
}

/// Positions a user or namespace name in its slot, so that its marks migrate with that slot.
[[nodiscard]] inline KeyRef NameRef(std::string_view name) {
  return {name, Position{SlotOf(name), 0}};
}

/// Reads the key of an op that names a token.
[[nodiscard]] inline bool ReadKey(const Op& op, SessionKey& key) {
  if (op.key.size() != SessionKey::kBytes) return false;
  key = SessionKey::FromBytes(op.key);
  return key.slot() < kSlotCount;
}

/// Whether the whole payload was read, and was well-formed.
[[nodiscard]] inline bool Done(const ByteReader& bytes) { return bytes.ok() && bytes.left() == 0; }

}  // namespace cloakroom
