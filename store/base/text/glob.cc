#include "store/base/text/glob.h"

#include <absl/container/fixed_array.h>

#include <algorithm>
#include <type_traits>
#include <utility>

namespace cloakroom {
namespace {

using CodeRange = std::pair<uint32_t, uint32_t>;  // an inclusive range of character codes

template <typename Char>
uint32_t CodeOf(Char c) {
  return static_cast<std::make_unsigned_t<Char>>(c);
}

/// Consumes a character class and its `]` from `pattern`. Returns the class as disjoint ranges.
template <typename Char>
std::vector<CodeRange> TakeSetMembers(std::basic_string_view<Char>& pattern) {
  std::vector<CodeRange> members;
  while (!pattern.empty() && pattern[0] != ']') {
    const bool is_escaped = pattern.size() > 1 && pattern[0] == '\\';
    const bool is_range = !is_escaped && pattern.size() > 2 && pattern[1] == '-';
    if (is_escaped) pattern.remove_prefix(1);
    members.emplace_back(std::minmax({CodeOf(pattern[0]), CodeOf(pattern[is_range ? 2 : 0])}));
    pattern.remove_prefix(is_range ? 3 : 1);
  }
  if (!pattern.empty()) pattern.remove_prefix(1);
  std::ranges::sort(members, {}, &CodeRange::first);
  std::vector<CodeRange> disjoint;
  for (const CodeRange& range : members) {
    if (disjoint.empty() || range.first > disjoint.back().second) disjoint.push_back(range);
    disjoint.back().second = std::max(disjoint.back().second, range.second);
  }
  return disjoint;
}

}  // namespace

Glob::Glob(std::string_view pattern) { Compile(pattern); }
Glob::Glob(std::u32string_view pattern) { Compile(pattern); }

Result<Glob> Glob::Parse(std::string_view pattern) {
  if (pattern.size() > kBytesMax)
    return Fail(Code::kOutOfRange, "the pattern has {} bytes, must be at most {}", pattern.size(),
                kBytesMax);
  Glob glob(pattern);
  TRY_VOID(glob.CheckCost());
  return glob;
}

Result<void> Glob::CheckCost() const {
  if (wildcard_part_size_ <= kWildcardPartMax) return {};
  return Fail(Code::kOutOfRange,
              "the pattern has {} characters between two stars, must be at most {} with ? or [",
              wildcard_part_size_, kWildcardPartMax);
}

size_t Glob::memory_bytes() const {
  return sizeof(Glob) + sizeof(Part) * parts_.capacity() + sizeof(uint64_t) * masks_.capacity() +
         sizeof(uint32_t) * (literals_.capacity() + fallbacks_.capacity() + bounds_.capacity());
}

// Compiling patterns

template <typename Char>
void Glob::Compile(std::basic_string_view<Char> pattern) {
  std::vector<Toggle> toggles;
  toggles.reserve(2 * pattern.size());
  parts_.emplace_back();
  while (!pattern.empty()) {
    const auto element = static_cast<uint32_t>(literals_.size());
    const auto take = [&pattern](char wanted) {
      const bool has = !pattern.empty() && CodeOf(pattern[0]) == CodeOf(wanted);
      if (has) pattern.remove_prefix(1);
      return has;
    };
    const auto accept = [&](CodeRange range) {
      toggles.push_back({range.first, element});
      toggles.push_back({range.second + 1, element});
    };
    if (take('*')) {
      if (parts_.size() == 1 || parts_.back().size() > 0) parts_.push_back({element, element});
      continue;
    }
    Part& part = parts_.back();
    ++part.end;
    literals_.push_back(0);
    if (take('?')) {
      part.is_literal = false;
      toggles.push_back({0, element});
    } else if (take('[')) {
      part.is_literal = false;
      if (take('^')) toggles.push_back({0, element});
      for (const CodeRange& range : TakeSetMembers(pattern)) accept(range);
    } else {
      if (pattern.size() > 1) take('\\');
      literals_.back() = CodeOf(pattern[0]);
      accept({literals_.back(), literals_.back()});
      pattern.remove_prefix(1);
    }
  }
  if (!std::ranges::all_of(parts_, &Part::is_literal)) BuildMasks(toggles);
  fallbacks_.resize(literals_.size());
  for (size_t i = 1; i + 1 < parts_.size(); ++i) {
    if (parts_[i].is_literal)
      BuildFallbacks(parts_[i]);
    else
      wildcard_part_size_ = std::max(wildcard_part_size_, parts_[i].size());
  }
}

void Glob::BuildMasks(const std::vector<Toggle>& toggles) {
  // Skip duplicate characters, so that a long pattern leaves less to sort.
  std::array<bool, 257> is_known = {true};
  for (const Toggle& toggle : toggles)
    if (toggle.code >= is_known.size() || !std::exchange(is_known[toggle.code], true))
      bounds_.push_back(toggle.code);
  std::ranges::sort(bounds_);
  bounds_.erase(std::unique(bounds_.begin(), bounds_.end()), bounds_.end());
  for (size_t code = 1; code < byte_classes_.size(); ++code)
    byte_classes_[code] = static_cast<uint8_t>(byte_classes_[code - 1] + (is_known[code] ? 1 : 0));

  words_ = (literals_.size() + 63) / 64;
  masks_.resize((bounds_.size() + 1) * words_);
  for (const auto& [code, element] : toggles)
    masks_[ClassOf(code) * words_ + element / 64] ^= uint64_t{1} << element % 64;
  for (size_t i = words_; i < masks_.size(); ++i) masks_[i] ^= masks_[i - words_];
}

void Glob::BuildFallbacks(const Part& part) {
  uint32_t matched = 0;
  for (size_t i = part.begin + 1; i < part.end; ++i) {
    while (matched > 0 && literals_[part.begin + matched] != literals_[i])
      matched = fallbacks_[part.begin + matched - 1];
    if (literals_[part.begin + matched] == literals_[i]) ++matched;
    fallbacks_[i] = matched;
  }
}

// Matching patterns

inline size_t Glob::ClassOf(uint32_t code) const {
  if (code < byte_classes_.size()) return byte_classes_[code];
  return static_cast<size_t>(std::ranges::upper_bound(bounds_, code) - bounds_.begin());
}

template <typename Char>
bool Glob::StartsWith(std::basic_string_view<Char> text, const Part& part) const {
  if (part.is_literal)
    return std::equal(literals_.data() + part.begin, literals_.data() + part.end, text.data(),
                      [](char32_t wanted, Char found) { return wanted == CodeOf(found); });
  for (size_t element = part.begin; element < part.end; ++element) {
    const uint64_t mask =
        masks_[ClassOf(CodeOf(text[element - part.begin])) * words_ + element / 64];
    if ((mask >> element % 64 & 1) == 0) return false;
  }
  return true;
}

// Searches for a literal with the Knuth-Morris-Pratt algorithm.
template <typename Char>
size_t Glob::FindLiteral(std::basic_string_view<Char> text, const Part& part) const {
  const char32_t* const wanted = &literals_[part.begin];
  size_t matched = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    while (matched > 0 && wanted[matched] != CodeOf(text[i]))
      matched = fallbacks_[part.begin + matched - 1];
    if (wanted[matched] == CodeOf(text[i]) && ++matched == part.size()) return i + 1;
  }
  return 0;
}

// Searches with the Shift-And algorithm. An element's bit is set if the pattern up to that element
// matches the text that ends at the current position.
template <typename Char>
size_t Glob::FindWildcards(std::basic_string_view<Char> text, const Part& part) const {
  const size_t first_word = part.begin / 64;
  const size_t last = part.end - 1;
  absl::FixedArray<uint64_t> state(last / 64 - first_word + 1, 0);
  for (size_t i = 0; i < text.size(); ++i) {
    const uint64_t* mask = &masks_[ClassOf(CodeOf(text[i])) * words_ + first_word];
    uint64_t carry = uint64_t{1} << part.begin % 64;
    for (uint64_t& word : state) {
      const uint64_t shifted = word << 1 | std::exchange(carry, word >> 63);
      word = shifted & *mask++;
    }
    if ((state.back() >> last % 64 & 1) != 0) return i + 1;
  }
  return 0;
}

template <typename Char>
bool Glob::MatchAll(std::basic_string_view<Char> text) const {
  if (text.size() < literals_.size() || !StartsWith(text, parts_.front())) return false;
  if (parts_.size() == 1) return text.size() == literals_.size();
  if (text.empty() || !StartsWith(text.substr(text.size() - parts_.back().size()), parts_.back()))
    return false;
  text.remove_prefix(parts_.front().size());
  text.remove_suffix(parts_.back().size());
  for (size_t i = 1; i + 1 < parts_.size(); ++i) {
    const Part& part = parts_[i];
    const size_t end = part.is_literal ? FindLiteral(text, part) : FindWildcards(text, part);
    if (end == 0) return false;
    text.remove_prefix(end);
  }
  return true;
}

bool Glob::Matches(std::string_view text) const { return MatchAll(text); }
bool Glob::Matches(std::u32string_view text) const { return MatchAll(text); }

}  // namespace cloakroom
