#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "redis_compat/command/context.h"
#include "store/operations/data/list.h"

namespace cloakroom {

// What the commands of lists and sorted sets share that pop from the first of several keys.

// For their rows.
inline constexpr uint64_t kWaitsForKeys = kBlocking | kNoScript;
inline constexpr KeyRange kPoppedKey = kFirstKey.As("RW access delete");
inline constexpr KeyRange kAwaitedKeys{1, -2, 1, "RW access delete"};
[[nodiscard]] constexpr KeyRange PoppedKeysAfter(int count_word) {
  return {.use = "RW access delete", .count_word = count_word};
}

/// The keys of such a command: `count` words from `first` on.
struct PopKeys {
  ValueType type;
  size_t first;
  size_t count;
};

/// The key to pop from, and its entry.
struct PopSource {
  KeyRef key;
  const Entry* entry = nullptr;  // nullptr: none of the keys exists
};

/// Finds the first of the keys that exists. If there is none, a command with kBlocking blocks its
/// client, except in a transaction or script. Its reply is dropped then, and it runs again when one
/// of them may have come.
///   errors  kWrongType  a key before it has another type
///           kInvalid    the timeout is wrong
[[nodiscard]] Result<PopSource> FindPopSource(CommandContext& ctx, Args args, const PopKeys& keys);

/// The words of LMPOP, ZMPOP and their blocking forms.
struct MultiPop {
  PopKeys keys;
  End end;
  size_t count;
};
/// `front` and `back` are the words that name the ends.
[[nodiscard]] Result<MultiPop> ParseMultiPop(const CommandContext& ctx, Args args, ValueType type,
                                             std::string_view front, std::string_view back);

/// Word `i` as a number that is not negative.
[[nodiscard]] Result<size_t> ParseCount(
    Args args, size_t i, std::string_view error = "value is out of range, must be positive");

/// Adds the event `del` if `removed` elements are all that `items` has.
inline void NotifyIfEmptied(const CommandContext& ctx, const KeyRef& key, const ItemView& items,
                            size_t removed) {
  if (removed == items.size()) ctx.Notify(EventClass::kGeneric, "del", key.bytes);
}

}  // namespace cloakroom
