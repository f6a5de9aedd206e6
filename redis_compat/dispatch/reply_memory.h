#pragma once

#include <cstddef>

#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/buffer_budget.h"

namespace cloakroom {

// Keeps replies within the BufferBudget. A reply that outgrows ClientState::Replies::budget is only
// measured from there on. Its handler then runs again with a buffer of the exact size, at once or
// when other clients have released theirs. Otherwise the command is refused, and has no effect.

/// How long a command waits for memory that other clients hold.
inline constexpr TimeMs kReplyMemoryWaitMs = 10'000;

/// The size of the output beyond which the reply that begins at `start` is truncated.
[[nodiscard]] size_t ReplyLimit(const ClientState& client, const CommandSpec& spec, size_t start);

/// Rebuilds a reply that exceeded the budget, or suspends its command. The reply stays truncated
/// if the command can be neither rerun nor refused.
///   errors  kNoMemory  the reply does not fit
[[nodiscard]] Result<void> EnsureReplyFits(CommandContext& ctx, Args args, Reply& reply,
                                           size_t start);

/// Whether a command that EnsureReplyFits has suspended must wait longer. `now` is steady time.
///   errors  kNoMemory  it has waited too long
[[nodiscard]] Result<bool> AwaitReplyMemory(BufferBudget& budget, ClientState& client, TimeMs now);

/// The error for a reply that does not fit.
[[nodiscard]] Error ReplyTooLarge();
/// The error for a reply that would fit without the buffers of other clients.
[[nodiscard]] Error ReplyCrowdedOut();

}  // namespace cloakroom
