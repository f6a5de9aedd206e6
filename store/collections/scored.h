#pragma once

#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/coding.h"
#include "store/table/element.h"

namespace cloakroom {

/// A sorted set member and its score, which is never NaN. It is encoded as the score followed by
/// the member. The top three bits of the first byte give the number of additional score bytes:
///
///   0 to 6  an integer, zigzag coded: the low five bits of that byte, then the others
///   7       eight bytes follow, a double
///
/// A ranking position thus takes one to three bytes, and a timestamp in seconds five.
struct Scored {
  std::string_view member;
  double score = 0;

  /// The order of a sorted set.
  friend bool operator<(const Scored& a, const Scored& b) {
    return a.score != b.score ? a.score < b.score : a.member < b.member;
  }

  /// The size of the score in `item`, which must not be empty.
  [[nodiscard]] static size_t ScoreBytes(std::string_view item) {
    const size_t form = static_cast<uint8_t>(item[0]) >> 5;
    return 1 + (form == kDoubleForm ? sizeof(double) : form);
  }
  [[nodiscard]] static std::string_view MemberOf(std::string_view item) {
    item.remove_prefix(ScoreBytes(item));
    return item;
  }
  [[nodiscard]] static double ScoreOf(std::string_view item) {
    const size_t form = static_cast<uint8_t>(item[0]) >> 5;
    if (form == kDoubleForm) return ScoreOfValue(item.substr(1));
    uint64_t zigzag = 0;
    if (item.size() > sizeof zigzag) [[likely]]
      zigzag = LoadInt<uint64_t>(item.data() + 1) & ((uint64_t{1} << 8 * form) - 1);
    else
      for (size_t i = form; i > 0; --i) zigzag = zigzag << 8 | static_cast<uint8_t>(item[i]);
    zigzag = zigzag << 5 | (static_cast<uint8_t>(item[0]) & 31);
    return static_cast<double>(static_cast<int64_t>(zigzag >> 1 ^ -(zigzag & 1)));
  }
  [[nodiscard]] static Scored Of(std::string_view item) { return {MemberOf(item), ScoreOf(item)}; }

  /// Appends the item to `out`.
  void AppendTo(std::string& out) const {
    const auto integer = std::abs(score) < 0x1p52 ? static_cast<int64_t>(score) : 0;
    if (std::bit_cast<uint64_t>(static_cast<double>(integer)) == std::bit_cast<uint64_t>(score)) {
      const uint64_t zigzag = static_cast<uint64_t>(integer << 1 ^ integer >> 63);
      const uint64_t rest = zigzag >> 5;
      const size_t form = (std::bit_width(rest) + 7) / 8;
      out += static_cast<char>(form << 5 | (zigzag & 31));
      out.append(reinterpret_cast<const char*>(&rest), form);
    } else {
      out += static_cast<char>(kDoubleForm << 5);
      out += ValueOf(score);
    }
    out += member;
  }

  // Elements and ops store the score as an 8-byte little-endian double.

  /// The view points to `score`.
  [[nodiscard]] static std::string_view ValueOf(const double& score) {
    return {reinterpret_cast<const char*>(&score), sizeof score};
  }
  [[nodiscard]] static double ScoreOfValue(std::string_view value) {
    return std::bit_cast<double>(LoadInt<uint64_t>(value.data()));
  }
  /// The result points into this object and into the bytes of `member`.
  [[nodiscard]] Element AsElement() const { return {member, ValueOf(score)}; }

 private:
  static constexpr size_t kDoubleForm = 7;
};

}  // namespace cloakroom
