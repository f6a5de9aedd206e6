#pragma once

#include <optional>
#include <string>
#include <utility>

#include "redis_compat/command/context.h"
#include "redis_compat/command/job_table.h"
#include "redis_compat/command/server_control.h"
#include "store/base/result.h"

namespace cloakroom {

/// Starts a job and suspends the command until it ends. The handler then runs again.
///   begin    starts the job and returns a Result<JobId>, or kNoJob if the work is already done
///   returns  the job's result text
///   errors   those of `begin` and of the job
template <typename Begin>
Result<std::string> AwaitJob(CommandContext& ctx, Begin begin) {
  JobId& job = ctx.client.wait.Progress<Wait::Job>().id;
  if (job == kNoJob) {
    TRY(job, begin());
    if (job == kNoJob) return std::string();
  }
  std::optional<JobOutcome> outcome = ctx.server.jobs.OutcomeOf(job);
  if (!outcome) return ctx.Suspend(await::Job{job});
  job = kNoJob;
  return *std::move(outcome);
}

}  // namespace cloakroom
