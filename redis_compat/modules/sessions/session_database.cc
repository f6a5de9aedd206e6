// SESSION.DATABASE, and the checks of the other commands that a namespace's binding needs.

#include "redis_compat/modules/sessions/session_database.h"

#include <optional>
#include <string>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/error_reply.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_shards.h"
#include "store/base/text/utf8.h"
#include "store/cluster/logins/binding_agreement.h"
#include "store/cluster/topology/features.h"
#include "store/operations/sessions/namespace_binding.h"
#include "store/operations/sessions/session_rules.h"

namespace cloakroom {
namespace {

Result<void> CheckBindingsSupport(const CommandContext& ctx) {
  const ClusterControl* const cluster = ctx.server.cluster;
  return CheckSupport(cluster == nullptr ? nullptr : cluster->topology(), Feature::kBindings,
                      "binding a namespace needs");
}

/// nullptr: this shard decides alone.
BindingAgreement* AgreementOf(const CommandContext& ctx) {
  return ctx.server.cluster == nullptr ? nullptr : ctx.server.cluster->bindings();
}

DatabaseBinding BindingOfName(const SessionSpace& space, std::string_view ns) {
  return BindingOf(space, space.FindNamespace(ns));
}

Result<void> CheckBinding(std::string_view ns, DatabaseBinding binding, uint32_t db) {
  const uint32_t bound = DatabaseOf(binding).value_or(db);
  if (bound == db) return {};
  std::string name;
  AppendPrintable(name, ns);
  return Fail(Code::kVerbatim,
              "WRONGDB The namespace '{0}' belongs to database {1}, and this client uses database "
              "{2}. Choose another namespace for this site. An administrator can move the binding "
              "with 'SESSION.DATABASE {0} {2}', or lift it with 'SESSION.DATABASE {0} ANY'",
              name, bound, db);
}

Result<void> CheckDatabaseOf(CommandContext& ctx, const Namespace* ns) {
  const SessionSpace& space = ctx.keys.sessions();
  const DatabaseBinding binding = BindingOf(space, ns);
  if (binding == DatabaseBinding::kUnbound) space.namespaces().RecordDatabase(*ns, ctx.db());
  if (DatabaseOf(binding).value_or(ctx.db()) == ctx.db()) [[likely]]
    return {};
  // An account learns nothing about a namespace that it may not use.
  const AclUser* const rights = ctx.client.auth.rights.get();
  if (rights != nullptr && !MayUseNamespace(*rights, ctx.command, ns->name)) return {};
  // Another shard may yet report that the namespace is older, and unbound.
  const BindingAgreement* const agreement = AgreementOf(ctx);
  if (agreement != nullptr && agreement->IsWorthWaiting(ns->name) && !ctx.client.multi.in_exec &&
      !ctx.client.multi.is_open)
    return ctx.RetryAfter(1);
  return CheckBinding(ns->name, binding, ctx.db());
}

/// Lets the shards agree on the binding of a first session. If that takes too long, the session is
/// stored anyway, because the real site must never be locked out.
Result<void> AwaitBinding(CommandContext& ctx, BindingAgreement& agreement, std::string_view ns) {
  if (!agreement.IsWorthWaiting(ns)) return {};
  if (!ctx.client.multi.in_exec) return ctx.RetryAfter(1);
  HoldReply(ctx,
            [&agreement, &shard = ctx.shard, name = std::string(ns),
             db = ctx.db()]() -> std::optional<std::string> {
              const DatabaseBinding binding = BindingOfName(shard.keys().sessions(), name);
              const Result<void> admitted = CheckBinding(name, binding, db);
              if ((!IsDecided(binding) || !admitted) && agreement.IsWorthWaiting(name))
                return std::nullopt;
              return admitted ? "" : ErrorLine(admitted.error());
            });
  return {};
}

std::string BindingText(DatabaseBinding binding) {
  if (const std::optional<uint32_t> db = DatabaseOf(binding)) return std::to_string(*db);
  return IsDecided(binding) ? "any" : "first";
}

}  // namespace

Result<void> CheckDatabase(CommandContext& ctx, std::string_view ns) {
  const SessionSpace& space = ctx.keys.sessions();
  if (space.namespaces().AreAllBoundTo(ctx.db())) [[likely]]
    return {};
  return CheckDatabaseOf(ctx, space.FindNamespace(ns));
}

Result<void> CheckDatabase(CommandContext& ctx, const PresentedToken& token) {
  const SessionSpace& space = ctx.keys.sessions();
  if (space.namespaces().AreAllBoundTo(ctx.db())) [[likely]]
    return {};
  if (!token.ns.empty()) return CheckDatabaseOf(ctx, space.FindNamespace(token.ns));
  const SessionSpace::Found found = space.Find(token.key, ctx.now);
  return CheckDatabaseOf(ctx, found.entry == nullptr ? nullptr : &space.NamespaceOf(found.view));
}

Result<void> BindAtFirstSession(CommandContext& ctx, Args args) {
  const SessionSpace& space = ctx.keys.sessions();
  if (IsDecided(BindingOfName(space, args[1])) || ctx.client.multi.is_open) [[likely]]
    return {};
  // An unbound namespace must exist before it can remember the database of its first session.
  ctx.on_commit = [](CommandContext& committed, Args its_args) {
    const SessionSpace& sessions = committed.keys.sessions();
    if (const Namespace* const ns = sessions.FindNamespace(its_args[1]))
      sessions.namespaces().RecordDatabase(*ns, committed.db());
  };
  if (!MayRecordBindings(ctx)) return {};
  // Without persistence, whichever site came first after a restart would lock the other one out.
  const DatabaseBinding binding =
      ctx.server.options.IsPersistent() ? BoundTo(ctx.db()) : DatabaseBinding::kUnbound;
  if (BindingAgreement* const agreement = AgreementOf(ctx)) {
    agreement->Propose(args[1], binding);
    return AwaitBinding(ctx, *agreement, args[1]);
  }
  BindNamespace(space, args[1], binding, ctx.batch);
  return {};
}

bool MayRecordBindings(const CommandContext& ctx) { return CheckBindingsSupport(ctx).has_value(); }

void ExpectNamespace(CommandContext& ctx, std::string_view ns) {
  const SessionSpace& space = ctx.keys.sessions();
  if (!IsDecided(BindingOfName(space, ns)) && MayRecordBindings(ctx))
    BeginBindings(space, ctx.batch);
}

/// SESSION.DATABASE ns [index | ANY] -> the namespace's database, "any", or "first" if its next
/// session decides.
Result<void> SessionDatabase(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  const SessionSpace& space = ctx.keys.sessions();
  if (args.size() == 2) return reply.Bulk(BindingText(BindingOfName(space, args[1])));
  int64_t db = 0;
  const bool lifts = args.Is(2, "ANY");
  if (args.size() > 3 ||
      (!lifts && (!ParseInteger(args[2], db) || db < 0 || db >= int64_t{ctx.keys.databases()})))
    return Fail(Code::kInvalid, "the database must be ANY, or one index from 0 to {}",
                ctx.keys.databases() - 1);
  TRY_VOID(CheckBindingsSupport(ctx));
  TRY_VOID(CheckCapacityToRevoke(ctx, args[1]));
  const DatabaseBinding binding =
      lifts ? DatabaseBinding::kLifted : BoundTo(static_cast<uint32_t>(db));
  BindingAgreement* const agreement = AgreementOf(ctx);
  if (agreement == nullptr) {
    BindNamespace(space, args[1], binding, ctx.batch);
    ctx.batch.Require(AckLevel::kSafe);
  } else {
    agreement->Order(args[1], binding);
    HoldReply(
        ctx,
        [agreement, &shard = ctx.shard, name = std::string(args[1]),
         binding]() -> std::optional<std::string> {
          if (agreement->IsOpen(name) || BindingOfName(shard.keys().sessions(), name) != binding)
            return std::nullopt;
          return "";
        });
  }
  return reply.Bulk(BindingText(binding));
}

}  // namespace cloakroom
