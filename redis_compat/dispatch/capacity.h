#pragma once

#include <cstddef>
#include <optional>

#include "redis_compat/command/context.h"

namespace cloakroom {

// Checks that there is enough memory and log space for a command. If not, the command is either
// refused, or suspended for await::Capacity without side effects and rerun in a later iteration.
// A command that has already had an effect is not refused: see Wait::Admission.

/// Refuses a new request if memory is over a limit and nothing can be evicted. This applies to
/// commands that may grow. Inside MULTI it applies to all commands once the queue is large, because
/// the queue takes memory.
[[nodiscard]] std::optional<Error> MemoryRefusal(Shard& shard, const ServerControl& server,
                                                 const ClientState& client, const CommandSpec& spec,
                                                 Args args);

/// Whether a command that is suspended for await::Capacity must wait another iteration.
[[nodiscard]] bool MustKeepWaiting(Shard& shard, const ServerControl& server,
                                   const await::Capacity& awaited);

/// Drops the batch, the events and the reply that begins at `start`, and reruns the handler.
[[nodiscard]] Result<void> RunHandlerAgain(CommandContext& ctx, Args args, Reply& reply,
                                           size_t start);

/// A committed batch exists in three places: the data, the backlog and the log buffer.
inline constexpr size_t kBatchCopies = 3;

/// Checks that the process can allocate what the commit of the batch needs. Unlike maxmemory, this
/// counts fragmentation and temporary copies, and also stops a script that has already written.
/// A session's write may evict for it, and rerun the handler as EnsureMemory does.
[[nodiscard]] Result<void> CheckHardLimit(Shard& shard, CommandContext& ctx, Args args,
                                          Reply& reply, size_t start);

/// Frees memory for the batch, evicting if needed. Reruns the handler if an entry that it may have
/// read was evicted. Not for commands inside EXEC, whose memory was reserved in advance.
///   start  where the command's reply begins
[[nodiscard]] Result<void> EnsureMemory(Shard& shard, CommandContext& ctx, Args args, Reply& reply,
                                        size_t start);

/// Reserves log space for the batch. The client waits while the log is extended, because a record
/// without space would delay all later replies. A transaction or script cannot wait, so if it needs
/// more than it has reserved in advance, the event loop blocks for the disk. Reads are exempt: they
/// log little, and nothing while writes are refused. A logout may use the log's reserve.
[[nodiscard]] Result<void> EnsureLogSpace(Shard& shard, const CommandContext& ctx, Args args);

/// Reserves memory and log space for the client's whole queue, before EXEC runs any of it.
///   errors  kExecAbort  the queue cannot fit, and was dropped
[[nodiscard]] Result<void> EnsureQueueFits(Shard& shard, const CommandContext& ctx);

}  // namespace cloakroom
