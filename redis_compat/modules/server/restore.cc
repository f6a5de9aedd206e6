// BACKUP.RESTORE: the requests of `cloakroom-cli backup restore`. See store/restore/README.md.

#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/dispatch/command_gate.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/await_job.h"
#include "store/base/inject_bug.h"
#include "store/cluster/logins/cross_shard_logins.h"
#include "store/cluster/topology/features.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/op/op_reader.h"
#include "store/op/session_op.h"
#include "store/op/session_place_op.h"
#include "store/restore/restore_target.h"

namespace cloakroom {
namespace {

/// The accounts of the backup that differ from the target's. A restore removes no account, and
/// never opens a target that requires a password.
Result<AclUsers> RestoredAccounts(const CommandContext& ctx, const RestoreRequest& request) {
  AclUsers changes;
  for (const auto& [setting, rules] : request.settings) {
    if (!setting.starts_with(kUserSetting) || rules.empty()) continue;
    const std::string name = setting.substr(kUserSetting.size());
    TRY_VOID(CheckUserName(name));
    std::string refused;
    Result<AclUser> user = UserOfRules(rules, {ctx.executor.registry()}, refused);
    if (!user)
      return Fail(Code::kInvalid, "the backup's account {}: {}", name, user.error().message);
    const AclUser* const present = ctx.server.users.accounts().Find(name);
    const bool opens = name == kDefaultUser && user->is_on && user->needs_no_password &&
                       ctx.server.users.PasswordRequired();
    if (!opens && (present == nullptr || present->Rules() != user->Rules()))
      changes[name] = std::make_shared<const AclUser>(*std::move(user));
  }
  return changes;
}

Result<JobId> RestoreAccounts(const CommandContext& ctx, const RestoreRequest& request,
                              std::string& warning) {
  TRY(const AclUsers changes, RestoredAccounts(ctx, request));
  if (changes.empty()) return kNoJob;
  TRY(const JobId job, ctx.server.users.Change(changes, ctx.client));
  if (ctx.server.cluster == nullptr && !ctx.server.users.WriteFile())
    warning =
        "The server has no writable aclfile, so a restart loses the restored accounts. Save them "
        "with CONFIG REWRITE, or copy ACL LIST into its configuration";
  return job;
}

Result<JobId> RestoreSettings(const CommandContext& ctx, const RestoreRequest& request) {
  ClusterControl* const cluster = ctx.server.cluster;
  if (cluster == nullptr) {
    const auto events = request.settings.find("notify-keyspace-events");
    return events == request.settings.end() ? kNoJob : ctx.server.options.Set({*events});
  }
  Topology next = *cluster->topology();
  std::vector<SettingChange> changes;
  for (const auto& [name, value] : request.settings) {
    if (!SurvivesRecovery(name) || name.starts_with(kUserSetting)) continue;
    const auto [at, is_new] = next.settings.try_emplace(name);
    changes.push_back({name, is_new ? std::nullopt : std::optional(at->second), value});
    at->second = value;
  }
  TRY_VOID(CheckTopology(next));
  return changes.empty() ? kNoJob : cluster->requests().Exchange(std::move(changes));
}

/// Whether all primaries know the namespaces in which this shard has scattered sessions or blocks.
/// Until then, a logout could miss a restored session, or a login a restored block.
bool AreScatteredAnnounced(const CommandContext& ctx) {
  ClusterControl* const cluster = ctx.server.cluster;
  if (cluster == nullptr || cluster->logins() == nullptr) return true;
  bool all = true;
  for (const std::string& ns : ctx.keys.sessions().namespaces().with_scattered())
    if (!cluster->logins()->Admit(ns)) all = false;
  for (const auto& [ns, records] : ctx.keys.sessions().history().scattered())
    if (!cluster->topology()->settings.contains(NamespaceSetting(kScatteredHistorySetting, ns)))
      all = false;
  ctx.keys.ForEachBlockNamespace([&](std::string_view ns) {
    if (!cluster->logins()->Admit(ns, kBlocksSetting)) all = false;
  });
  return all;
}

/// Begins the part of a request that concerns the server or the cluster, and not the shard.
Result<JobId> BeginRestoreJob(const CommandContext& ctx, const RestoreRequest& request,
                              std::string& warning) {
  using enum RestoreRequest::Operation;
  if (request.operation == kBegin) TRY_VOID(RestoredAccounts(ctx, request));
  if (request.operation == kOpen) return RestoreAccounts(ctx, request, warning);
  if (request.operation != kPrepare) return kNoJob;
  if (!AreScatteredAnnounced(ctx))
    return Fail(Code::kUnavailable, "other shards have yet to learn of the restored sessions");
  return RestoreSettings(ctx, request);
}

/// BACKUP.RESTORE slot request -> the RestoreStatus of the slot's shard, once its changes are safe.
Result<void> BackupRestore(CommandContext& ctx, Args args, Reply& reply) {
  using enum RestoreRequest::Operation;
  TRY(const RestoreRequest request, DecodeRestoreRequest(args[2]));
  const ClusterControl* const cluster = ctx.server.cluster;
  if (ctx.shard.following() || ctx.shard.time_held())
    return Fail(Code::kVerbatim, "{} This server is a replica: restore into its primary",
                cluster == nullptr ? "READONLY" : "TRYAGAIN");
  RestoreTarget& target = ctx.services.restore();
  if (request.operation == kContents) return reply.Bulk(Encode(target.Contents(request.body)));
  // The tool sends a backup's bindings first, in a request of their own.
  if (Op op; request.operation == kLoad && cluster != nullptr && OpReader(request.body).Next(op) &&
             op.kind == kOpSessionDatabase)
    TRY_VOID(CheckSupport(cluster->topology(), Feature::kBindings, "this backup needs"));
  TRY(const bool is_new, target.Admit(request));
  RestoreStatus status = target.Status(/*with_slots=*/request.operation == kStatus);
  if (is_new) {
    const auto done = AwaitJob(ctx, [&] { return BeginRestoreJob(ctx, request, status.warning); });
    if (!done && !IsSuspended(done) && done.error().code != Code::kInvalid)
      return Fail(Code::kVerbatim, "TRYAGAIN {}", done.error().message);
    TRY_VOID(done);
    TRY_VOID(target.Apply(request));
    if ((request.operation == kBegin || request.operation == kTakeOver) &&
        ctx.keys.sessions().Owns(0))
      ctx.services.audit().RecordCommand(ctx.client,
                                         Args(std::array{args[0], std::string_view(request.body)}));
    if (request.operation != kOpen) status.mark = RestoreMark::Of(ctx.keys);
  }
  status.is_rebalancing =
      cluster != nullptr && cluster->moves().slots > 0 && MayMoveSlots(*cluster->topology());
  target.Sync();
  if (!InjectBug(Bug::kRestoreAnswersEarly)) ctx.executor.acks().AskFor(AckLevel::kSafe);
  return reply.Bulk(Encode(status));
}

void RedactRestore(std::span<std::string> args) { args.back() = kRedacted; }

/// Returns the key slot or friend slot that the first argument of BACKUP.RESTORE names.
std::optional<uint32_t> LocateRestoredSlot(Args args) {
  int64_t slot = 0;
  if (args.size() < 2 || !ParseInteger(args[1], slot)) return std::nullopt;
  return static_cast<uint32_t>(slot) % kAllSlotCount;
}

}  // namespace

void RegisterRestore(Registry& registry) {
  // BACKUP.RESTORE lacks kWrite, because the ACL category @write must not grant it.
  static const CommandSpec kRestore[] = {
      {.name = "backup.restore",
       .arity = 3,
       .flags = kAdmin | kNoScript | kNoMulti | kMayReplicate | kRestoresBackup | kAuditedByHandler,
       .keys = kNoKeys,
       .categories = "",
       .group = "server",
       .since = "7.0.0",
       .summary = "Applies a step of `cloakroom-cli backup restore` to the shard of a slot",
       .syntax = "slot request",
       .handler = BackupRestore,
       .routing = {.locate = LocateRestoredSlot, .is_never_redirected = Always},
       .redact = RedactRestore}};
  registry.Add(kRestore);
}

}  // namespace cloakroom
