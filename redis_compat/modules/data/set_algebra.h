#pragma once

#include <cstddef>
#include <vector>

#include "redis_compat/command/context.h"

namespace cloakroom {

/// The multi-set commands. Their table is in sets.cc.
Result<void> SInter(CommandContext& ctx, Args args, Reply& reply);
Result<void> SUnion(CommandContext& ctx, Args args, Reply& reply);
Result<void> SDiff(CommandContext& ctx, Args args, Reply& reply);
Result<void> SInterStore(CommandContext& ctx, Args args, Reply& reply);
Result<void> SUnionStore(CommandContext& ctx, Args args, Reply& reply);
Result<void> SDiffStore(CommandContext& ctx, Args args, Reply& reply);
Result<void> SInterCard(CommandContext& ctx, Args args, Reply& reply);

}  // namespace cloakroom
