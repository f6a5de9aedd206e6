#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "redis_compat/command/context.h"
#include "store/operations/data/list.h"

namespace cloakroom {

// Helpers for the list and sorted set commands that pop from the first non-empty key.

// Key ranges for the command tables.
inline constexpr KeyRange kPoppedKey = kFirstKey.As("RW access delete");
inline constexpr KeyRange kAwaitedKeys{1, -2, 1, "RW access delete"};
[[nodiscard]] constexpr KeyRange PoppedKeysAfter(int count_arg) {
  return {.use = "RW access delete", .count_arg = count_arg};
}

/// The keys of a pop command: `count` arguments, starting at index `first`.
struct PopKeys {
  ValueType type;
  size_t first;
  size_t count;
};

struct PopSource {
  KeyRef key;
  const Entry* entry = nullptr;  // nullptr: none of the keys exists
};

/// Whether the client's command may wait. In a transaction or script, it times out at once.
[[nodiscard]] inline bool CanBlock(const ClientState& client) {
  return !client.multi.in_exec && client.connection != nullptr;
}
/// Records that the command waits for `keys`, before it is first suspended. 0: no timeout.
void BeginKeyWait(const CommandContext& ctx, const PopKeys& keys, TimeMs timeout_ms);

/// Finds the first key that exists. If none does, a kBlocking command is suspended until one of
/// the keys may have been created, except in a transaction or script.
///   errors  kWrongType  the first existing key has another type
///           kInvalid    the timeout is invalid
[[nodiscard]] Result<PopSource> FindPopSource(CommandContext& ctx, Args args, const PopKeys& keys);

/// The arguments of LMPOP, ZMPOP and their blocking forms.
struct MultiPop {
  PopKeys keys;
  End end;
  size_t count;
};
/// `front` and `back` are the keywords for the two ends, such as LEFT and RIGHT.
[[nodiscard]] Result<MultiPop> ParseMultiPop(const CommandContext& ctx, Args args, ValueType type,
                                             std::string_view front, std::string_view back);

/// Parses argument `i` as a non-negative integer.
[[nodiscard]] Result<size_t> ParseCount(
    Args args, size_t i, std::string_view error = "value is out of range, must be positive");

/// Adds the `del` event if removing `removed` elements empties `items`.
inline void NotifyIfEmptied(const CommandContext& ctx, const KeyRef& key, const ItemView& items,
                            size_t removed) {
  if (removed == items.size()) ctx.Notify(EventClass::kGeneric, "del", key.bytes);
}

}  // namespace cloakroom
