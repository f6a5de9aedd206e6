#pragma once

#include <cstddef>

#include "redis_compat/command/context.h"

namespace cloakroom {

// Whether memory and the log on disk have room for a command. If not, it is refused, or it waits:
// then it is suspended for await::Room, has had no effect, and runs again in a later turn.

/// Whether a command is refused while memory is over its limit, because nothing can be evicted.
/// That concerns commands that may grow. Inside MULTI it also concerns others, because a queue
/// takes memory, but not deletes and logouts.
[[nodiscard]] bool RefusesMemory(Shard& shard, const ServerControl& server,
                                 const ClientState& client, const CommandSpec& spec);

/// Whether a command that has waited for room must wait for another turn.
[[nodiscard]] bool MustWaitLongerForRoom(Shard& shard, const ServerControl& server,
                                         const await::Room& room);

/// Drops the batch, the events and the reply that begins at `start`, and repeats the handler.
[[nodiscard]] Result<void> RunHandlerAgain(CommandContext& ctx, Args args, Reply& reply,
                                           size_t start);

/// A committed batch is in the data, the backlog and the buffer of the log.
inline constexpr size_t kBatchCopies = 3;

/// Checks that the process can allocate what the commit of the batch needs. Unlike maxmemory, this
/// counts fragmentation and temporary copies, and also stops a script that has already written.
[[nodiscard]] Result<void> CheckHardLimit(const CommandContext& ctx, Args args);

/// Makes room for the batch, by evicting if needed. If that has evicted an entry which the handler
/// may have read, the handler runs again. Not for commands inside EXEC: their room was made before
/// EXEC began, and none of them is refused for memory.
///   start  where the command's reply begins
[[nodiscard]] Result<void> MakeRoomInMemory(Shard& shard, CommandContext& ctx, Args args,
                                            Reply& reply, size_t start);

/// Makes room in the log for the batch. While the log reserves more space, the client waits: a
/// record without space would hold up the replies after it. Inside EXEC the space was reserved
/// before, and a command that needs more is refused; a script or a HyperLogLog only if the disk is
/// known to be full. A read records little, and nothing while writes are refused.
[[nodiscard]] Result<void> MakeRoomInLog(Shard& shard, const CommandContext& ctx);

/// Makes room for all commands of the client's queue, in memory and in the log. Called before EXEC
/// runs the first of them.
///   errors  kExecAbort  the queue cannot fit, and was dropped
[[nodiscard]] Result<void> MakeRoomForQueue(Shard& shard, const CommandContext& ctx);

}  // namespace cloakroom
