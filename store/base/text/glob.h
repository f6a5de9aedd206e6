#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// A compiled pattern for KEYS, SCAN, PSUBSCRIBE or an ACL rule: * ? [a-z] [^x] and backslash. As
/// in Redis, an empty text matches only the empty pattern, and an unclosed set runs to the end.
///
/// Stars divide a pattern into parts. The first and last part are compared with the ends of the
/// text. Every other part is searched for once, starting after the previous match, so matching
/// reads each character of the text at most once.
class Glob {
 public:
  static constexpr size_t kBytesMax = size_t{256} << 10;
  /// The maximum length of a part between two stars that contains `?` or a set.
  static constexpr size_t kWildcardPartMax = 1024;

  explicit Glob(std::string_view pattern = {});
  /// Compiles a pattern in which `?` and sets match code points instead of bytes.
  explicit Glob(std::u32string_view pattern);

  /// Compiles an untrusted pattern.
  ///   errors  kOutOfRange  it exceeds kBytesMax or kWildcardPartMax
  [[nodiscard]] static Result<Glob> Parse(std::string_view pattern);
  ///   errors  kOutOfRange  the pattern exceeds kWildcardPartMax
  [[nodiscard]] Result<void> CheckCost() const;

  [[nodiscard]] bool Matches(std::string_view text) const;
  [[nodiscard]] bool Matches(std::u32string_view text) const;

  /// The work that Matches does per character of text: 1, plus 1 per 64 characters of the longest
  /// inner part that contains wildcards.
  [[nodiscard]] size_t cost() const { return 1 + wildcard_part_size_ / 64; }
  [[nodiscard]] size_t memory_bytes() const;

 private:
  /// A range of elements. An element is a literal, `?` or a set, and matches one character.
  struct Part {
    size_t begin = 0;
    size_t end = 0;
    bool is_literal = true;

    [[nodiscard]] size_t size() const { return end - begin; }
  };
  /// At character `code`, `element` switches between accepting and rejecting.
  struct Toggle {
    uint32_t code;
    uint32_t element;
  };

  template <typename Char>
  void Compile(std::basic_string_view<Char> pattern);
  void BuildMasks(const std::vector<Toggle>& toggles);
  void BuildFallbacks(const Part& part);

  [[nodiscard]] size_t ClassOf(uint32_t code) const;
  template <typename Char>
  [[nodiscard]] bool MatchAll(std::basic_string_view<Char> text) const;
  template <typename Char>
  [[nodiscard]] bool StartsWith(std::basic_string_view<Char> text, const Part& part) const;
  // These return the end offset of the first occurrence of `part`, or 0 if there is none.
  template <typename Char>
  [[nodiscard]] size_t FindLiteral(std::basic_string_view<Char> text, const Part& part) const;
  template <typename Char>
  [[nodiscard]] size_t FindWildcards(std::basic_string_view<Char> text, const Part& part) const;

  std::vector<Part> parts_;  // only the first and the last may be empty
  size_t wildcard_part_size_ = 0;
  // Per element: its character if it is a literal, and its Knuth-Morris-Pratt failure value (how
  // many characters of its part still match after a mismatch on the next one).
  std::u32string literals_;
  std::vector<uint32_t> fallbacks_;
  // Characters between two bounds form a class: all elements treat them alike.
  std::vector<uint32_t> bounds_;
  std::array<uint8_t, 256> byte_classes_{};
  // For each class, `words_` words with a bit for each element that accepts it.
  std::vector<uint64_t> masks_;
  size_t words_ = 0;
};

}  // namespace cloakroom
