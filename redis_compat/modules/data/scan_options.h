#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "redis_compat/command/args.h"
#include "store/base/result.h"
#include "store/base/text/glob.h"

namespace cloakroom {

/// The options of SCAN, HSCAN, SSCAN and ZSCAN.
struct ScanOptions {
  int64_t count = 10;                    // at least 1
  std::optional<std::string_view> type;  // SCAN only
  std::optional<Glob> pattern;
  bool no_values = false;  // NOVALUES of HSCAN, NOSCORES of ZSCAN

  [[nodiscard]] bool Matches(std::string_view text) const {
    return !pattern || pattern->Matches(text);
  }
  /// How much examining `text` counts toward COUNT. Matching a long text counts as several.
  [[nodiscard]] int64_t CountOf(std::string_view text) const {
    constexpr size_t kStepsEach = 4096;
    return 1 + (pattern ? static_cast<int64_t>(text.size() * pattern->cost() / kStepsEach) : 0);
  }
};

/// Cursors stay below 2^53, because many clients parse them as doubles. Larger ones end a scan.
inline constexpr uint64_t kScanCursorEnd = uint64_t{1} << 53;

/// Parses a cursor like Redis, with strtoul: an empty string is 0, and signs are allowed.
///   errors  kInvalid  "invalid cursor"
[[nodiscard]] Result<uint64_t> ParseScanCursor(std::string_view text);

enum class Scanned : uint8_t { kKeys, kFields, kMembers, kScores };

/// Parses the options from args[from] on: MATCH, COUNT, and TYPE (kKeys), NOVALUES (kFields) or
/// NOSCORES (kScores). The last of a repeated option wins. Fails with Redis's errors.
[[nodiscard]] Result<ScanOptions> ParseScanOptions(Args args, size_t from, Scanned scanned);

}  // namespace cloakroom
