#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"

namespace cloakroom {

// Command metadata for COMMAND and ACL checks, derived from the CommandSpec.

/// A key specification: which arguments are keys, and how the command uses them.
struct KeySpec {
  std::string_view flags;  // "RW access update"
  int begin = 0;           // index of the first argument
  bool counted = false;    // argument `begin` is the number of keys that follow
  int last = 0;            // relative to `begin`; negative: from the end
  int step = 1;
  bool unknown = false;        // the keys are somewhere from `begin` on
  std::string_view keyword{};  // see KeyRange::keyword; it is searched from `begin` on
};

[[nodiscard]] std::vector<KeySpec> KeySpecsOf(const Command& command);

/// The KeySpec flags of the key argument at index `arg_index`.
[[nodiscard]] std::string_view KeyUseOf(const Command& command, Args args, size_t arg_index);

/// Names of the command's flags, in Redis's order.
[[nodiscard]] std::vector<std::string_view> FlagNames(const Command& command);

/// The ACL categories without the @, in Redis's order.
inline constexpr std::string_view kCategoryNames =
    "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin "
    "fast slow blocking dangerous connection transaction scripting session id user friend";

/// Some categories are implied by flags, others are listed in the CommandSpec.
[[nodiscard]] bool IsInCategory(const Command& command, std::string_view category);
[[nodiscard]] std::vector<std::string_view> CategoriesOf(const Command& command);

/// Whether the space-separated `list` contains `name`.
[[nodiscard]] bool HasName(std::string_view list, std::string_view name);

/// Calls `visit` with each word of `list`.
template <typename Visit>
void ForEachName(std::string_view list, Visit&& visit) {
  while (!list.empty()) {
    const std::string_view name = list.substr(0, list.find(' '));
    if (!name.empty()) visit(name);
    list.remove_prefix(name.size() == list.size() ? name.size() : name.size() + 1);
  }
}

}  // namespace cloakroom
