#pragma once

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/await_job.h"

namespace cloakroom {

/// Begins a job of the cluster, and answers OK when it has succeeded. In a transaction or a script
/// no command can wait, so there OK means that the job has begun.
///   begin  checks the request, and returns the job as a Result<JobId>. What it
///          checks may be different when the job has ended, so it is called only once
template <typename Begin>
Result<void> RunClusterJob(CommandContext& ctx, Reply& reply, Begin begin) {
  if (ctx.client.multi.in_exec) {
    TRY_VOID(begin());
    return reply.Ok();
  }
  TRY_VOID(AwaitJob(ctx, begin));
  return reply.Ok();
}

}  // namespace cloakroom
