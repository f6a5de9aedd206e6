#include "store/rdb/rdb_encode.h"

#include <lzf.h>

#include <algorithm>
#include <limits>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/number.h"
#include "store/collections/hash_value.h"
#include "store/collections/set_value.h"
#include "store/rdb/listpack_writer.h"
#include "store/rdb/rdb_format.h"

namespace cloakroom {
namespace {

// Larger hashes are written element by element, whatever form they have in memory.
constexpr size_t kListpackBytesMax = 1 << 20;
constexpr size_t kInt32CharsMax = 11;  // -2147483648
// Shorter strings do not become smaller. Longer ones are written as they are, without a copy.
constexpr size_t kCompressedMin = 21;
constexpr size_t kCompressedMax = 16 << 20;
constexpr size_t kSavedMin = 4;

constexpr uint8_t kSpecial = 0xC0;

template <typename T>
bool Fits(int64_t number) {
  return number >= std::numeric_limits<T>::min() && number <= std::numeric_limits<T>::max();
}

bool AppendAsInteger(std::string& out, std::string_view text) {
  int64_t number = 0;
  if (text.size() > kInt32CharsMax || !ParseInteger(text, number) || !Fits<int32_t>(number))
    return false;
  if (Fits<int8_t>(number)) {
    out.push_back(static_cast<char>(kSpecial | kRdbInt8));
    AppendInt(out, static_cast<int8_t>(number));
  } else if (Fits<int16_t>(number)) {
    out.push_back(static_cast<char>(kSpecial | kRdbInt16));
    AppendInt(out, static_cast<int16_t>(number));
  } else {
    out.push_back(static_cast<char>(kSpecial | kRdbInt32));
    AppendInt(out, static_cast<int32_t>(number));
  }
  return true;
}

bool AppendCompressed(std::string& out, std::string_view text) {
  if (text.size() < kCompressedMin || text.size() > kCompressedMax) return false;
  std::string packed(text.size() - kSavedMin, '\0');
  packed.resize(lzf_compress(text.data(), static_cast<unsigned>(text.size()), packed.data(),
                             static_cast<unsigned>(packed.size())));
  if (packed.empty()) return false;
  out.push_back(static_cast<char>(kSpecial | kRdbLzf));
  AppendRdbLength(out, packed.size());
  AppendRdbLength(out, text.size());
  out.append(packed);
  return true;
}

void AppendListpack(std::string& out, const Entry& hash, TimeMs now) {
  std::string packed;
  ListpackWriter writer(packed);
  HashForEach(hash, now, [&](const Element& each) {
    writer.Add(each.name);
    writer.Add(each.value);
  });
  writer.Finish();
  AppendRdbString(out, packed);
}

/// Appends a hash field by field. Redis has the earliest deadline first, and before each field its
/// distance from that plus 1, or 0. Valkey has the deadline, or -1, behind each value.
void AppendFields(std::string& out, const Entry& hash, uint8_t type, const RdbTimes& times,
                  FunctionRef<void()> spill) {
  const auto wall = [&times](TimeMs deadline) {
    return std::min(ToWall(deadline, times.ahead_ms), kDeadlineMax);
  };
  const TimeMs first = wall(HashNextDeadline(hash, times.now));
  if (type == kRdbRedisTimedHash) AppendInt(out, first);
  AppendRdbLength(out, HashSize(hash, times.now));
  HashForEach(hash, times.now, [&](const Element& each) {
    const bool timed = each.deadline != kNoDeadline;
    if (type == kRdbRedisTimedHash)
      AppendRdbLength(out, timed ? static_cast<uint64_t>(wall(each.deadline) - first + 1) : 0);
    AppendRdbString(out, each.name);
    AppendRdbString(out, each.value);
    if (type == kRdbValkeyTimedHash) AppendInt(out, timed ? wall(each.deadline) : int64_t{-1});
    spill();
  });
}

/// Redis's intset differs from ours only in its head.
void AppendIntset(std::string& out, const Entry& set) {
  const std::string_view intset = set.value();
  const auto width = static_cast<uint32_t>(static_cast<uint8_t>(intset[0]));
  const std::string_view integers = intset.substr(1);
  std::string packed;
  AppendInt(packed, width);
  AppendInt(packed, static_cast<uint32_t>(integers.size() / width));
  packed.append(integers);
  AppendRdbString(out, packed);
}

}  // namespace

void AppendRdbLength(std::string& out, uint64_t length) {
  if (length < 64) {
    out.push_back(static_cast<char>(length));
  } else if (length < 16384) {
    out.push_back(static_cast<char>(0x40 | length >> 8));
    out.push_back(static_cast<char>(length & 0xFF));
  } else if (length <= std::numeric_limits<uint32_t>::max()) {
    out.push_back(static_cast<char>(0x80));
    AppendInt(out, __builtin_bswap32(static_cast<uint32_t>(length)));
  } else {
    out.push_back(static_cast<char>(0x81));
    AppendInt(out, __builtin_bswap64(length));
  }
}

void AppendRdbString(std::string& out, std::string_view text) {
  if (AppendAsInteger(out, text) || AppendCompressed(out, text)) return;
  AppendRdbLength(out, text.size());
  out.append(text);
}

uint8_t RdbTypeOf(const Entry& entry, TimeMs now, RdbDialect dialect) {
  switch (entry.type()) {
    case ValueType::kString:
      return kRdbString;
    case ValueType::kHash:
      if (HasFieldDeadlines(entry, now))
        return dialect == RdbDialect::kValkey ? kRdbValkeyTimedHash : kRdbRedisTimedHash;
      return HashIsSmall(entry) && entry.value_size() <= kListpackBytesMax ? kRdbHashListpack
                                                                           : kRdbHash;
    case ValueType::kSet:
      return SetIsIntset(entry) ? kRdbSetIntset : kRdbSet;
    default:
      CHECK(!"a type that a dump file has");
      return 0;
  }
}

void AppendRdbValue(std::string& out, const Entry& entry, uint8_t type, const RdbTimes& times,
                    FunctionRef<void()> spill) {
  switch (type) {
    case kRdbString:
      return AppendRdbString(out, entry.value());
    case kRdbHashListpack:
      return AppendListpack(out, entry, times.now);
    case kRdbSetIntset:
      return AppendIntset(out, entry);
    case kRdbHash:
    case kRdbRedisTimedHash:
    case kRdbValkeyTimedHash:
      return AppendFields(out, entry, type, times, spill);
    default:
      AppendRdbLength(out, SetSize(entry));
      return SetForEach(entry, [&](std::string_view member) {
        AppendRdbString(out, member);
        spill();
      });
  }
}

}  // namespace cloakroom
