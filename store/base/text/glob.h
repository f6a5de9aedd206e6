#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// A compiled pattern of KEYS, SCAN, PSUBSCRIBE or an ACL rule: * ? [a-z] [^x] and backslash. As in
/// Redis, an empty text matches only the empty pattern, and an unclosed set ends with the pattern.
///
/// The stars divide a pattern into parts. The first and the last part are compared with the ends of
/// the text. Each other part is searched for once, from where the previous one was found. So a
/// match reads each character of the text at most once.
class Glob {
 public:
  static constexpr size_t kBytesMax = size_t{256} << 10;
  /// The most characters between two stars, if `?` or a set is among them.
  static constexpr size_t kWildcardPartMax = 1024;

  explicit Glob(std::string_view pattern = {});
  /// A pattern in which `?` and a set match a code point, not a byte.
  explicit Glob(std::u32string_view pattern);

  /// Compiles a pattern of a client.
  ///   errors  kOutOfRange  it exceeds kBytesMax or kWildcardPartMax
  [[nodiscard]] static Result<Glob> Parse(std::string_view pattern);
  ///   errors  kOutOfRange  the pattern exceeds kWildcardPartMax
  [[nodiscard]] Result<void> CheckCost() const;

  [[nodiscard]] bool Matches(std::string_view text) const;
  [[nodiscard]] bool Matches(std::u32string_view text) const;

  /// The steps of Matches for each character of the text: 1, and 1 more for each 64 characters of
  /// the longest part that is searched for and has wildcards.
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
  /// From `code` on, `element` accepts characters if it did not before, and vice versa.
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
  // These return where the first occurrence of `part` ends. 0: there is none.
  template <typename Char>
  [[nodiscard]] size_t FindLiteral(std::basic_string_view<Char> text, const Part& part) const;
  template <typename Char>
  [[nodiscard]] size_t FindWildcards(std::basic_string_view<Char> text, const Part& part) const;

  std::vector<Part> parts_;  // only the first and the last may be empty
  size_t wildcard_part_size_ = 0;
  // By element: its character, if it is a literal; and how many characters of its part still match
  // after a mismatch that follows it.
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
