// SESSION.READ and UPDATE: commands that access a user's sessions without their tokens.

#include <memory>
#include <optional>
#include <vector>

#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/user_update.h"

namespace cloakroom {

/// The progress of a SESSION.UPDATE. Each run of its handler commits one SessionSlice.
struct UpdateProgress {
  // The shard's epoch. It changes at a failover, which may lose slices that were committed.
  uint64_t epoch = 0;
  size_t count = 0;                    // the number of sessions updated so far
  std::optional<SessionHandle> from;   // the first session of the current slice
  std::optional<SessionHandle> next;   // where the next slice begins, if there is one
  std::vector<SessionHandle> handles;  // the sessions in the current slice
};

namespace {

UpdateProgress& ProgressOfUpdate(const CommandContext& ctx) {
  std::shared_ptr<UpdateProgress>& progress = ctx.client.wait.Progress<Wait::Call>().update;
  if (progress == nullptr || progress->epoch != ctx.shard.newest().epoch) {
    progress = std::make_shared<UpdateProgress>();
    progress->epoch = ctx.shard.newest().epoch;
  }
  return *progress;
}

/// Moves on to the next slice, and suspends the command if there is one.
Result<void> FinishSlice(CommandContext& ctx) {
  UpdateProgress& progress = ProgressOfUpdate(ctx);
  if (!progress.next) return {};
  progress.count += progress.handles.size();
  progress.from = progress.next;
  // Reset the wait timer, so that time spent on slices does not count toward a cross-shard timeout.
  ctx.client.wait.Progress<Wait::Call>().since_ms = 0;
  return ctx.RetryAfter(1);
}

void OnSliceCommitted(CommandContext& ctx, Args args) {
  for (const SessionHandle& handle : ProgressOfUpdate(ctx).handles)
    ctx.services.audit().RecordChange({AuditEvent::kUpdate, args[1], args[2]}, handle);
  static_cast<void>(FinishSlice(ctx));
}

}  // namespace

/// SESSION.READ ns user handle -> nil, or the session in the format of SESSION.GET.
Result<void> SessionRead(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY_VOID(CheckUser(args[2]));
  TRY_VOID(AwaitCurrentTopology(ctx, args[1]));
  const SessionSpace& space = ctx.keys.sessions();
  const Namespace* const ns = space.FindNamespace(args[1]);
  FoundSession found = FindByHandle(space, ns, args[2], args[3], ctx.now);
  if (!found.is_device()) return reply.Null();
  if (!space.OwnsAll() && IsOutgoing(space, found, ctx.now)) {
    TRY_VOID(AwaitDepartures(ctx, args[1], args[2]));
    return SessionIsMigrating();
  }
  found.view = found.view.ShownAt(ctx.now);
  WriteFullSession(ctx, {found, found.view.seen, found.view.deadline()}, *ns, {}, reply);
  return {};
}

/// SESSION.UPDATE ns user ALL | HANDLE handle [options] -> the number of sessions updated. If the
/// user may have sessions in other shards, every shard executes the command.
Result<void> SessionUpdate(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY_VOID(CheckUser(args[2]));
  TRY(const auto& options, opt::SessionUpdate::Parse(args));
  if (!options.all && !options.handle) return Fail(Code::kInvalid, "ALL or HANDLE is required");
  TRY(const bool is_complete, AwaitDepartures(ctx, args[1], args[2]));
  if (!is_complete) return ReplyEnded(0, false, reply);

  const SessionSpace& space = ctx.keys.sessions();
  const Namespace* const ns = space.FindNamespace(args[1]);
  const SetSessionRequest changes = ChangesOf(options);
  UpdateProgress& progress = ProgressOfUpdate(ctx);
  SessionSlice slice;
  if (options.all)
    slice = SliceOfUser(space, ns, args[2], progress.from, changes, ctx.now);
  else
    slice.Add(FindByHandle(space, ns, args[2], *options.handle, ctx.now));
  if (slice.next && ctx.client.multi.in_exec)
    return Fail(Code::kOutOfRange,
                "a transaction or script can update at most {} sessions or {} kB: send "
                "SESSION.UPDATE by itself",
                SessionSlice::kSessionsMax, SessionSlice::kBytesMax >> 10);
  progress.next = slice.next;
  progress.handles.clear();
  for (const FoundSession& found : slice.sessions) {
    TRY_VOID(AwaitOpenSlot(ctx, found.key));
    progress.handles.push_back(found.view.handle());
  }
  for (const FoundSession& found : slice.expired) TRY_VOID(AwaitOpenSlot(ctx, found.key));

  TRY_VOID(UpdateSessions(space, slice.sessions, changes, ctx.now, ctx.batch));
  for (const FoundSession& found : slice.expired) AddCut(space, found, ctx.now, ctx.batch);
  ctx.needs_no_memory = ctx.shard.budget().limited() && !Enlarges(space, slice.sessions, changes);
  if (slice.next && !ctx.client.wait.has_effect())
    ctx.batches = static_cast<uint32_t>(space.users().Count(*ns, args[2], ctx.now) /
                                            std::max<size_t>(slice.sessions.size(), 1) +
                                        1);
  ctx.on_commit = OnSliceCommitted;
  if (slice.next) return ctx.batch.empty() ? FinishSlice(ctx) : Result<void>();
  WaitUntilFinal(ctx, args[1]);
  return reply.Integer(static_cast<int64_t>(progress.count + slice.sessions.size()));
}

}  // namespace cloakroom
