#pragma once

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/await_job.h"

namespace cloakroom {

/// Starts a cluster job and replies OK once it succeeds. A transaction or script cannot wait, so
/// there OK only means that the job has started.
///   begin  validates the request and returns a Result<JobId>. It is called only once, because
///          the job may change the state that it validates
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
