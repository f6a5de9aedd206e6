#pragma once

#include <optional>
#include <string>
#include <utility>

#include "redis_compat/command/context.h"
#include "redis_compat/command/job_table.h"
#include "redis_compat/command/server_control.h"
#include "store/base/result.h"

namespace cloakroom {

/// Begins a job, and has the client wait until it has ended. The handler runs again then, and other
/// clients are served meanwhile.
///   begin    begins the job, and returns a Result<JobId>; kNoJob: the work is done already
///   returns  the text of the job's outcome
///   errors   those of `begin`, and those of the job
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
