#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/command/reply.h"
#include "store/rows/row_key.h"

namespace cloakroom {

// What the families ID.*, USER.* and FRIEND.* share.

/// A line of a family's table.
///   categories  begin with the name of the family
///   key         the word that cluster-aware clients take for the key; 0: there is none
///   row_key     see CommandSpec; there is one if there is a key
[[nodiscard]] constexpr CommandSpec RowCommand(std::string_view name, int arity, uint64_t flags,
                                               std::string_view categories, int key,
                                               RowKey (*row_key)(Args), std::string_view summary,
                                               std::string_view syntax, Handler handler) {
  CommandSpec spec{name,
                   arity,
                   flags | kOfRows | kNoScript | kNoMulti | (key != 0 ? uint64_t{kSessionKeys} : 0),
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

/// Checks the namespace in word 1, and the ids in the `ids` words after it.
[[nodiscard]] Result<void> CheckRowNames(Args args, size_t ids);

/// Suspends the command until ShardRows wakes its client.
inline Result<void> AwaitRows(CommandContext& ctx) {
  return ctx.Suspend(await::RemoteCall{ctx.client.id});
}

struct RowPage {
  int64_t cursor = 0;  // where the scan continues
  std::vector<const Entry*> entries;
};

inline constexpr size_t kRowPageBytes = size_t{4} << 20;

/// Takes one step of a scan over all shards, through the entries of `db` that belong to `ns`. The
/// step ends after about `count` entries, or values of about `bytes_max`.
[[nodiscard]] Result<RowPage> ScanRows(const CommandContext& ctx, uint32_t db, std::string_view ns,
                                       std::string_view cursor, size_t count,
                                       size_t bytes_max = kRowPageBytes);

}  // namespace cloakroom
