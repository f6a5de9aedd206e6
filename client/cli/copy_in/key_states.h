#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/cli/copy_in/source_reader.h"

namespace cloakroom::copy_in {

/// A key as an application sees it. It is read with ordinary commands, not with DUMP, so it does
/// not depend on how payloads and files are decoded.
struct KeyState {
  bool exists = false;
  std::optional<TimeMs> expires_ms;  // on the tool's monotonic clock
  // The rest is set only for a sampled key.
  std::string type;
  int64_t length = 0;
  std::optional<uint64_t> digest;  // nullopt for a large value
  uint64_t groups = 0;             // a digest of a stream's consumer groups
  size_t bytes = 0;                // of what the digests cover
};

/// The states of one key on both sides. The source was read first.
struct KeyStates {
  KeyState source;
  KeyState target;
};

enum class Difference : uint8_t { kNone, kMissing, kValue, kTtl };

/// Reads `keys` on both sides, and the values of the first `sampled` of them.
///   errors  kNoAuth  a side refuses a command
[[nodiscard]] Result<std::vector<KeyStates>> ReadKeyStates(SourceReader& source, Peer& target,
                                                           uint32_t db,
                                                           std::span<const std::string> keys,
                                                           size_t sampled);

/// How `copy` differs from `original`, apart from the expiry of a key that has only moments left.
/// `skew_ms` is how much the clock of the original is ahead. A copy may have kept either the TTL or
/// the Unix time. With `fields_expire`, the lengths of hashes are not compared, because they
/// include expired fields that are not freed yet.
[[nodiscard]] Difference Compare(const KeyState& original, const KeyState& copy, TimeMs skew_ms,
                                 bool fields_expire = false);

}  // namespace cloakroom::copy_in
