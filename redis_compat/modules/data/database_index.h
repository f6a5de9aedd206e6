#pragma once

#include <cstdint>

#include "redis_compat/command/args.h"
#include "redis_compat/command/context.h"
#include "store/base/result.h"

namespace cloakroom {

/// Parses `args[arg_index]` as a 32-bit integer. A non-empty `message` replaces Redis's error
/// texts.
[[nodiscard]] Result<int64_t> ParseInt32(Args args, size_t arg_index,
                                         std::string_view message = {});

/// Fails with "DB index is out of range" unless `index` is a valid database number.
[[nodiscard]] Result<void> CheckDatabase(const CommandContext& ctx, int64_t index);

/// Parses `args[arg_index]` as a database number. Fails like ParseInt32 and CheckDatabase.
[[nodiscard]] Result<uint32_t> ParseDatabase(const CommandContext& ctx, Args args,
                                             size_t arg_index);

}  // namespace cloakroom
