// Commands that operate on many sessions: SESSION.LIST, REVOKE, REVOKEALL, POLICY, NAMESPACES and
// STATS.

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_map.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_shards.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/base/inject_bug.h"
#include "store/cluster/topology/features.h"
#include "store/operations/sessions/namespace_binding.h"
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"
#include "store/operations/sessions/user.h"

namespace cloakroom {
namespace {

/// Whether a command that needs memory must be refused. Inside EXEC it must not, because EXEC has
/// already freed memory.
bool MemoryIsFull(const CommandContext& ctx) {
  return !ctx.client.multi.in_exec && ctx.shard.evictor().IsStuck();
}

/// Whether this shard reports `ns` as scattered. An empty `ns` means any namespace. The replies of
/// all shards are summed, so only the owner of slot 0 reports it.
bool TellsScattered(const CommandContext& ctx, std::string_view ns) {
  const ClusterControl* const cluster = ctx.server.cluster;
  if (cluster == nullptr || cluster->topology() == nullptr) return false;
  return ctx.keys.sessions().Owns(0) && IsScattered(cluster->topology()->settings, ns);
}

/// Returns the suffix of a SESSION.LIST cursor, which records where the user's sessions are,
/// because a list position is meaningless in another shard. Returns "" if there is only one shard.
std::string CursorSuffix(const CommandContext& ctx, std::string_view ns, std::string_view user) {
  if (ctx.server.cluster == nullptr || ctx.keys.sessions().OwnsAll()) return {};
  const Topology& topology = *ctx.server.cluster->topology();
  const TopologyShard* const owner = topology.OwnerOf(SlotOf(user));
  const bool is_scattered = owner == nullptr || IsScattered(topology.settings, ns);
  return fmt::format("@{:x}", is_scattered ? OwnersNumber(topology) : owner->id);
}

/// Removes the suffix of a cursor. If the sessions have moved since, the list starts over.
std::string_view PositionOf(const CommandContext& ctx, Args args, std::string_view cursor) {
  const size_t at = cursor.find('@');
  if (at == std::string_view::npos) {
    // A node that asks all shards puts "shard:" before each position, even if there is only one.
    const size_t colon = cursor.find(':');
    if (colon == std::string_view::npos) return cursor;
    return cursor.find(',') == std::string_view::npos ? cursor.substr(colon + 1) : "0";
  }
  return cursor.substr(at) == CursorSuffix(ctx, args[1], args[2]) ? cursor.substr(0, at) : "0";
}

/// Like FindNamedSession(), but also finds a session that is moving to another shard by its last
/// token.
NamedSession FindNamed(CommandContext& ctx, std::string_view ns, std::string_view user,
                       std::string_view token, bool may_write) {
  const SessionSpace& space = ctx.keys.sessions();
  NamedSession named = FindNamedSession(space, ns, user, token, may_write, ctx.now, ctx.batch);
  if (named.live) return named;
  HoldForReuse(ctx);
  const SessionKey key = KeyOfToken(token);
  const FoundSession found = FindSession(space, key, ctx.now, ns);
  if (space.Owns(key.slot()) && IsOutgoing(space, found, ctx.now) && found.view.user == user &&
      OutgoingOf(space, found, ctx.now).before == key)
    named.live = found.key;
  return named;
}

/// Adds the op that sets a policy, in a form that all nodes can read.
Result<void> StorePolicy(CommandContext& ctx, std::string_view ns, SessionPolicy policy) {
  const bool enforces = policy.preset == PolicyPreset::kEnforce;
  if (enforces && ctx.server.cluster != nullptr)
    TRY_VOID(
        CheckSupport(ctx.server.cluster->topology(), Feature::kBindings, "preset enforce needs"));
  if (!MayRecordBindings(ctx)) policy.is_idle_chosen = policy.is_abs_chosen = false;
  // Only a state that records bindings gets the snapshot format that these settings need.
  if (enforces || policy.is_idle_chosen || policy.is_abs_chosen)
    BeginBindings(ctx.keys.sessions(), ctx.batch);
  else
    ExpectNamespace(ctx, ns);
  Add(ctx.batch, SessionPolicyOp{ns, policy});
  return {};
}

}  // namespace

Result<void> CheckCapacityToRevoke(const CommandContext& ctx, std::string_view ns) {
  constexpr size_t kNamespacesMax = 1024;
  if (!MemoryIsFull(ctx)) return {};
  const SessionSpace& space = ctx.keys.sessions();
  const bool exists = space.FindNamespace(ns) != nullptr ||
                      (!space.OwnsAll() && ctx.server.cluster->topology()->settings.contains(
                                               NamespaceSetting(kScatteredSetting, ns)));
  if ((exists || space.NamespaceCount() < kNamespacesMax) && !InjectBug(Bug::kDeleteNeedsMemory))
    return {};
  return Fail(Code::kNoMemory, "");
}

/// SESSION.LIST ns user [CURSOR c] [COUNT n] [CURRENT token] -> the next cursor and a page of
/// sessions.
Result<void> SessionList(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY_VOID(CheckUser(args[2]));
  TRY(const auto& options, opt::SessionList::Parse(args));
  TRY_VOID(AwaitCurrentTopology(ctx, args[1]));
  TRY_VOID(AwaitEvictions(ctx, args[1], args[2]));
  const SessionSpace& space = ctx.keys.sessions();
  NamedSession current;
  if (options.current)
    current = FindNamed(ctx, args[1], args[2], *options.current, ctx.executor.gate().MayWrite());
  TRY(SessionPage page,
      ListSessions(space, args[1], args[2], PositionOf(ctx, args, CursorOf(options)),
                   PageSizeOf(options), ctx.now));
  if (current.ended)
    std::erase_if(page.sessions, [&](const auto& each) { return each.key == *current.ended; });
  if (page.cursor != "0") page.cursor += CursorSuffix(ctx, args[1], args[2]);
  reply.Array(2);
  reply.Bulk(page.cursor);
  reply.Array(page.sessions.size());
  for (const UserSessions::LiveSession& each : page.sessions) {
    const SessionView view = space.View(*each.entry);
    WriteListed(ctx, view, each.handle, each.entry->deadline(), *space.NamespaceOf(view).names,
                false, current.live && *current.live == each.key, reply);
  }
  return {};
}

/// SESSION.REVOKE ns user ALL | HANDLE n handle ... [EXCEPT token | EXCEPTHANDLE handle] [NOSYNC]
/// [REASON text] -> the number of sessions ended.
Result<void> SessionRevoke(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY_VOID(CheckUser(args[2]));
  TRY(const auto& options, opt::SessionRevoke::Parse(args));
  if (!options.all && !options.handles) return Fail(Code::kInvalid, "ALL or HANDLE is required");
  TRY(const std::string by, RevokerOf(ctx, options));
  OtherShards others(ctx, options);
  TRY(const std::optional<SessionKey> separated, others.FindSeparated(args[1], args[2]));
  TRY(const bool is_complete, AwaitDepartures(ctx, args[1], args[2]));
  if (options.all && AsksToConfirm(ctx, args[1], args[2], reply)) return {};
  const SessionSpace& space = ctx.keys.sessions();
  // SESSION.REVOKE frees memory by ending sessions, so it lacks kDenyOom and checks capacity
  // itself.
  if (options.all) TRY_VOID(CheckCapacityToRevoke(ctx, args[1]));
  if (options.all) ExpectNamespace(ctx, args[1]);
  NamedSession except;
  except.live = separated;
  if (options.except_handle) {
    TRY(const SessionHandle handle, HandleOf(*options.except_handle, "EXCEPTHANDLE"));
    if (const Namespace* const ns = space.FindNamespace(args[1]))
      except.live = space.users().FindHandle(*ns, args[2], handle, ctx.now);
  }
  if (options.except && !separated && !others.IsRenewedElsewhere())
    except = FindNamed(ctx, args[1], args[2], *options.except, true);
  WaitUntilFinal(ctx, args[1]);
  const size_t ended = options.all ? RevokeUser(space, args[1], args[2], except, ctx.now, ctx.batch,
                                                by, ctx.shard.evictor().IsStuck())
                                   : RevokeHandles(space, args[1], args[2], *options.handles,
                                                   except, ctx.now, ctx.batch, by);
  return ReplyEnded(ended, is_complete, reply);
}

/// SESSION.REVOKEALL ns [REASON text] -> the number of sessions ended.
Result<void> SessionRevokeAll(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY(const auto& options, opt::SessionRevokeAll::Parse(args));
  TRY(const std::string by, RevokerOf(ctx, options));
  TRY(const bool is_complete, AwaitDepartures(ctx, args[1], ""));
  if (AsksToConfirm(ctx, args[1], kEveryUser, reply)) return {};
  WaitUntilFinal(ctx, args[1]);
  ExpectNamespace(ctx, args[1]);
  const uint64_t ended = RevokeNamespace(ctx.keys.sessions(), args[1], ctx.now, ctx.batch, by);
  return ReplyEnded(ended, is_complete, reply);
}

/// SESSION.POLICY ns [SET name value ...] -> the policy.
Result<void> SessionPolicyCommand(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  const SessionSpace& space = ctx.keys.sessions();
  SessionPolicy policy = space.PolicyOf(space.FindNamespace(args[1]));
  if (args.size() > 2) {
    if (!args.Is(2, "SET"))
      return Fail(Code::kInvalid, "unknown option '{}', must be SET", Shown(args[2]));
    if (args.size() == 3) return Fail(Code::kInvalid, "SET needs a name and a value");
    // When memory is full, refuse only a new namespace: namespaces are never freed, and their
    // number is unlimited. Changing an existing policy needs no extra memory, and a shorter
    // tombstone time may free some.
    if (space.FindNamespace(args[1]) == nullptr && MemoryIsFull(ctx))
      return Fail(Code::kNoMemory, "");
    std::vector<std::string_view> items;
    for (size_t i = 3; i < args.size(); i += 2) {
      const std::string_view name = Shown(args[i]);
      if (i + 1 == args.size() && i > 4 && args.Is(i - 2, "ACK"))
        return Fail(Code::kInvalid, "the value of ack is one argument: '{} {}'", Shown(args[i - 1]),
                    name);
      if (i + 1 == args.size()) return Fail(Code::kInvalid, "{} needs a value", name);
      for (size_t before = 3; before < i; before += 2)
        if (EqualsIgnoreCase(args[before], args[i]))
          return Fail(Code::kInvalid, "{} is given twice", name);
      items.push_back(name);
      items.push_back(args[i + 1]);
    }
    const SessionQuota old_quota = policy.quota;
    const uint32_t old_history_max = policy.history_max;
    TRY_VOID(SetPolicyItems(policy, items));
    // Raising history-max frees all ended sessions in one step (SessionSpace::TrimHistory), so
    // first let the background cleanup finish.
    if (policy.history_max > old_history_max && space.IsFreeingRevoked() &&
        !ctx.client.multi.in_exec)
      return ctx.RetryAfter(1);
    if (policy.quota != old_quota) TRY_VOID(CheckMayChangeQuota(ctx));
    const bool of_log = policy.ack != PolicyAck::kServer && policy.ack != PolicyAck::kReplicas;
    if (of_log && !ctx.shard.durability().has_journal())
      return Fail(
          Code::kUnavailable,
          "ack can only be 'server' or 'replicas N' while appendonly is no: there is no log "
          "to wait for");
    TRY_VOID(StorePolicy(ctx, args[1], policy));
    if (policy.on_reuse == OnReuse::kRevoke) HoldUntilReuseIsAnnounced(ctx, args[1]);
  }
  const std::vector<PolicyItem> items = ListPolicy(policy);
  reply.Map(items.size());
  for (const PolicyItem& item : items) {
    reply.Bulk(item.name);
    if (const auto* number = std::get_if<int64_t>(&item.value))
      reply.Integer(*number);
    else
      reply.Bulk(std::get<std::string>(item.value));
  }
  return {};
}

/// SESSION.NAMESPACES -> the namespaces with sessions, rows or a policy, by name.
Result<void> SessionNamespaces(CommandContext& ctx, Args /*args*/, Reply& reply) {
  std::set<std::string_view> names;
  const auto add = [&](std::string_view ns) {
    const AclUser* const rights = ctx.client.auth.rights.get();
    if (rights == nullptr || MayUseNamespace(*rights, ctx.command, ns)) names.insert(ns);
  };
  for (const auto& each : ctx.keys.sessions().CountByName(ctx.now, SIZE_MAX))
    if (each.counts.live > 0 || each.ns->policy) add(each.ns->name);
  ctx.keys.ForEachRowNamespace(add);
  reply.Array(names.size());
  for (const std::string_view name : names) reply.Bulk(name);
  return {};
}

/// SESSION.STATS [ns] -> the current session counts and memory usage, the event counters since
/// startup, and whether the namespace is scattered.
Result<void> SessionStats(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 2)
    return Fail(Code::kInvalid, "unknown option '{}', expected only a namespace", Shown(args[2]));
  const SessionSpace& space = ctx.keys.sessions();
  const Namespace* ns = nullptr;
  SessionCounts counts;
  SessionCounters counters;
  if (args.size() == 2) {
    TRY_VOID(CheckNamespace(args[1]));
    ns = space.FindNamespace(args[1]);
  }
  TRY(const bool is_complete, AwaitDepartures(ctx, args.size() == 2 ? args[1] : "", ""));
  if (!is_complete) return ReplyEnded(0, false, reply);
  if (args.size() == 1 || ns != nullptr) {
    counts = space.OwnCountsOf(ns, ctx.now);
    counters = space.CountersOf(ns);
  }
  const std::pair<std::string_view, uint64_t> rows[] = {
      {"live", counts.live},
      {"anonymous", counts.anonymous},
      {"bytes", counts.bytes},
      {"created", counters.created},
      {"destroyed", counters.destroyed},
      {"expired", counters.expired},
      {"evicted", counters.evicted},
      {"revoked", counters.revoked},
      {"reuse", counters.reuse},
      {"refused", counters.refused},
      {"scattered", TellsScattered(ctx, args.size() == 2 ? args[1] : "") ? 1 : 0},
      {"logins", counters.logins},
      {"logouts", counters.logouts}};
  reply.Map(std::size(rows));
  for (const auto& [name, value] : rows) {
    reply.Bulk(name);
    reply.Integer(static_cast<int64_t>(value));
  }
  return {};
}

}  // namespace cloakroom
