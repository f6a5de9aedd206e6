// GlobMatch of args.h. It is iterative, so a pattern with many stars costs O(pattern * text). Naive
// recursion would be exponential.

#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "redis_compat/command/args.h"

namespace cloakroom {
namespace {

template <typename Char>
uint32_t Folded(Char c, bool ignore_case) {
  const uint32_t code = static_cast<std::make_unsigned_t<Char>>(c);
  return ignore_case && code >= 'A' && code <= 'Z' ? code | 0x20 : code;
}

/// Matches `c` against the set that begins at pattern[p] == '[', and moves `p` after it. As in
/// Redis, a set that is never closed ends with the pattern.
template <typename Char>
bool MatchSet(std::basic_string_view<Char> pattern, size_t& p, Char c, bool ignore_case) {
  ++p;
  const bool negate = p < pattern.size() && pattern[p] == '^';
  if (negate) ++p;
  bool match = false;
  const uint32_t wanted = Folded(c, ignore_case);
  while (true) {
    if (p + 1 < pattern.size() && pattern[p] == '\\') {
      ++p;
      if (pattern[p] == c) match = true;
    } else if (p < pattern.size() && pattern[p] == ']') {
      ++p;
      break;
    } else if (p >= pattern.size()) {
      break;
    } else if (p + 2 < pattern.size() && pattern[p + 1] == '-') {
      uint32_t low = Folded(pattern[p], ignore_case);
      uint32_t high = Folded(pattern[p + 2], ignore_case);
      if (low > high) std::swap(low, high);
      p += 2;
      if (wanted >= low && wanted <= high) match = true;
    } else if (Folded(pattern[p], ignore_case) == wanted) {
      match = true;
    }
    ++p;
  }
  return match != negate;
}

/// Matches one character of the text against the pattern element at `p`, which is no star. Moves
/// `p` after the element.
template <typename Char>
bool MatchOne(std::basic_string_view<Char> pattern, size_t& p, Char c, bool ignore_case) {
  if (pattern[p] == '?') {
    ++p;
    return true;
  }
  if (pattern[p] == '[') return MatchSet(pattern, p, c, ignore_case);
  if (pattern[p] == '\\' && p + 1 < pattern.size()) ++p;
  return Folded(pattern[p++], ignore_case) == Folded(c, ignore_case);
}

template <typename Char>
bool MatchAll(std::basic_string_view<Char> pattern, std::basic_string_view<Char> text,
              bool ignore_case) {
  if (text.empty()) return pattern.empty();  // as in Redis, not even * matches an empty text
  constexpr size_t kNoStar = SIZE_MAX;
  size_t p = 0;
  size_t t = 0;
  size_t star = kNoStar;  // where the pattern continues after the last star
  size_t resume = 0;      // where the text continues if the star matches one more
  while (t < text.size()) {
    if (p < pattern.size() && pattern[p] == '*') {
      star = ++p;
      resume = t;
      continue;
    }
    if (p < pattern.size() && MatchOne(pattern, p, text[t], ignore_case)) {
      ++t;
      continue;
    }
    if (star == kNoStar) return false;
    p = star;
    t = ++resume;
  }
  while (p < pattern.size() && pattern[p] == '*') ++p;
  return p == pattern.size();
}

}  // namespace

bool GlobMatch(std::string_view pattern, std::string_view text, bool ignore_case) {
  return MatchAll(pattern, text, ignore_case);
}

bool GlobMatch(std::u32string_view pattern, std::u32string_view text) {
  return MatchAll(pattern, text, false);
}

}  // namespace cloakroom
