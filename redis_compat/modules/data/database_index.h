#pragma once

#include <cstdint>

#include "redis_compat/command/args.h"
#include "redis_compat/command/context.h"
#include "store/base/result.h"

namespace cloakroom {

/// args[word] as a 32-bit integer.
///   message  the text of all errors; empty: the texts of Redis, which name the range
[[nodiscard]] Result<int64_t> ParseInt32(Args args, size_t word, std::string_view message = {});

/// Fails with "DB index is out of range" unless `index` is a database.
[[nodiscard]] Result<void> CheckDatabase(const CommandContext& ctx, int64_t index);

/// args[word] as the number of a database. Fails like ParseInt32 and CheckDatabase.
[[nodiscard]] Result<uint32_t> ParseDatabase(const CommandContext& ctx, Args args, size_t word);

}  // namespace cloakroom
