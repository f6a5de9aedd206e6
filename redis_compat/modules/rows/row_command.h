#pragma once

#include <cstdint>
#include <string_view>

#include "redis_compat/command/context.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/command/reply.h"
#include "store/rows/row_key.h"

namespace cloakroom {

// Helpers for ID.*, USER.* and FRIEND.*.

/// Builds an entry of a family's command table.
///   categories  the first one is the family's name
///   key         index of the argument that cluster-aware clients route by, or 0 for none
///   row_key     see CommandSpec; set if `key` is not 0
[[nodiscard]] constexpr CommandSpec RowCommand(std::string_view name, int arity, uint64_t flags,
                                               std::string_view categories, int key,
                                               RowKey (*row_key)(Args), std::string_view summary,
                                               std::string_view syntax, Handler handler) {
  CommandSpec spec{
      name,
      arity,
      flags | kTableCommand | kNoScript | kNoMulti | (key != 0 ? uint64_t{kSessionKeys} : 0),
      {key, key, key != 0 ? 1 : 0},
      categories,
      categories.substr(0, categories.find(' ')),
      "0.2.0",
      summary,
      syntax,
      handler};
  spec.row_key = row_key;
  return spec;
}

/// Validates the namespace in argument 1 and the `ids` arguments after it.
[[nodiscard]] Result<void> CheckRowNames(Args args, size_t ids);

/// Suspends the command until ShardRows wakes its client.
inline Result<void> AwaitRows(CommandContext& ctx) {
  return ctx.Suspend(await::RemoteCall{ctx.client.id});
}

}  // namespace cloakroom
