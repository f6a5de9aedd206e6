// DEBUG DIGEST, which compares the states of nodes.

#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/await_job.h"
#include "redis_compat/modules/help_reply.h"

namespace cloakroom {
namespace {

/// DEBUG DIGEST -> 32 hex digits, which match on servers whose data looks the same to clients. The
/// command does not block other clients.
Result<void> Digest(CommandContext& ctx, Reply& reply) {
  if (ctx.client.multi.in_exec)
    return Fail(Code::kInvalid, "DEBUG DIGEST is not allowed inside a transaction");
  TRY(const std::string digest,
      AwaitJob(ctx, [&ctx]() -> Result<JobId> { return ctx.server.persistence.BeginDigest(); }));
  return reply.Simple(digest);
}

bool IsLocal(const ClientState& client) {
  const std::string_view address = client.origin.address;
  return address.starts_with("127.0.0.1:") || address.starts_with("[::1]:") ||
         address.starts_with('/');
}

/// Checks enable-debug-command. DIGEST is exempt, because it reveals no secret and changes nothing.
bool Allowed(const CommandContext& ctx) {
  const std::optional<std::string> option = ctx.server.options.Get("enable-debug-command");
  return option == "yes" || (option == "local" && IsLocal(ctx.client));
}

/// Handles DEBUG, whose subcommands are DIGEST and HELP.
Result<void> Debug(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() == 2 && args.Is(1, "DIGEST")) return Digest(ctx, reply);
  if (!Allowed(ctx))
    return Fail(Code::kInvalid,
                "DEBUG command not allowed. If the enable-debug-command option is set to "
                "\"local\", you can run it from a local connection, otherwise you need to set this "
                "option in the configuration file, and then restart the server.");
  if (args.size() == 2 && args.Is(1, "HELP"))
    return ReplyHelp(reply, "DEBUG", {{"DIGEST", "Returns a digest of this server's data."}});
  return SubcommandSyntaxError("DEBUG", args[1]);
}

}  // namespace

void RegisterDebug(Registry& registry) {
  // Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
  // handler.
  static const CommandSpec kDebug[] = {
      {"debug", -2, kAdmin | kNoScript | kLoading | kStale | kExemptAsReport, kNoKeys, "", "server",
       "1.0.0", "Returns a digest of all data, to compare servers", "DIGEST", Debug},
  };
  registry.Add(kDebug);
}

}  // namespace cloakroom
