#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/random_bits.h"
#include "store/table/entry.h"

namespace cloakroom {

/// Readers for entries of type kSet, which have one of three encodings:
///   kIntset  sorted integers, at most set-max-intset-entries
///   kPlain   a few small members, in the compact encoding
///   kTable   an ElementTable of members with empty values
/// Views of members are valid until the next Apply, or for an intset only within `visit`.
[[nodiscard]] size_t SetSize(const Entry& entry);
[[nodiscard]] bool SetContains(const Entry& entry, std::string_view member);
void SetForEach(const Entry& entry, FunctionRef<void(std::string_view member)> visit);
/// Like Table::Scan. For a small set, ignores the cursor, visits all members and returns 0.
uint64_t SetScan(const Entry& entry, uint64_t cursor,
                 FunctionRef<void(std::string_view member)> visit);
/// Calls `visit` once with a random member. No stored set is empty.
void SetPick(const Entry& entry, RandomBits random,
             FunctionRef<void(std::string_view member)> visit);
/// Whether Redis 7.0 would store this set as an intset. OBJECT ENCODING and the order of SSCAN
/// depend on it.
[[nodiscard]] inline bool SetIsIntset(const Entry& entry) {
  return entry.encoding() == Encoding::kIntset;
}

}  // namespace cloakroom
