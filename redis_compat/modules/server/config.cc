// The CONFIG command, which reads and changes the options of the running server.

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/config_options.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/await_job.h"
#include "redis_compat/modules/help_reply.h"
#include "redis_compat/modules/server/server.h"
#include "store/base/text/glob.h"

namespace cloakroom {
namespace {

using Setting = std::pair<std::string, std::string>;

/// CONFIG GET parameter [parameter ...] -> names and values, each name once.
Result<void> ConfigGet(CommandContext& ctx, Args args, Reply& reply) {
  std::vector<Setting> all;
  std::vector<Setting> found;
  std::set<std::string, std::less<>> names;
  for (const std::string_view pattern : args.From(2)) {
    std::string folded(pattern);
    for (char& c : folded)
      if (c >= 'A' && c <= 'Z') c = static_cast<char>(c | 0x20);
    if (pattern.find_first_of("*?[") == std::string_view::npos) {
      // A name without wildcards is returned as the client has written it.
      std::optional<std::string> value = ctx.server.options.Get(folded);
      if (value && names.insert(folded).second) found.emplace_back(pattern, std::move(*value));
      continue;
    }
    TRY(const Glob glob, Glob::Parse(folded));
    if (all.empty())
      ctx.server.options.ForEach(
          [&](std::string_view name, const std::string& value) { all.emplace_back(name, value); });
    for (const auto& [name, value] : all)
      if (glob.Matches(name) && names.insert(name).second) found.emplace_back(name, value);
  }
  static_cast<void>(reply.Map(found.size()));
  for (const auto& [name, value] : found) {
    static_cast<void>(reply.Bulk(name));
    static_cast<void>(reply.Bulk(value));
  }
  return {};
}

/// CONFIG SET parameter value [parameter value ...] -> OK. Sets all, or none if one is invalid.
Result<void> ConfigSet(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() % 2 != 0) return Fail(Code::kInvalid, "syntax error");
  std::vector<Setting> settings;
  for (size_t i = 2; i < args.size(); i += 2) settings.emplace_back(args[i], args[i + 1]);
  const auto set = [&]() -> Result<JobId> {
    TRY(const JobId job, ctx.server.options.Set(settings));
    return ctx.client.multi.in_exec ? kNoJob : job;  // a command cannot block in a transaction
  };
  TRY_VOID(AwaitJob(ctx, set));
  return reply.Ok();
}

/// Redacts the arguments of CONFIG SET. An unknown option may be a misspelled secret one. If the
/// arguments are not in pairs, a password with a space may have been split into several.
void RedactConfigSet(std::span<std::string> args) {
  const bool in_pairs = args.size() % 2 == 0;
  for (size_t i = 2; i + 1 < args.size(); i += 2) {
    if (!IsSecretOption(args[i]) && FindOption(args[i]) != nullptr) continue;
    const std::span<std::string> rest = args.subspan(i + 1);
    for (std::string& arg : in_pairs ? rest.first(1) : rest) arg = kRedacted;
  }
}

/// CONFIG REWRITE -> OK.
Result<void> ConfigRewrite(CommandContext& ctx, Args /*args*/, Reply& reply) {
  TRY_VOID(ctx.server.persistence.status().CheckDiskResponds());
  TRY_VOID(ctx.server.options.Rewrite());
  return reply.Ok();
}

/// CONFIG RESETSTAT -> OK.
Result<void> ConfigResetStat(CommandContext& ctx, Args /*args*/, Reply& reply) {
  ctx.executor.ResetStats();
  return reply.Ok();
}

Result<void> ConfigHelp(CommandContext& /*ctx*/, Args /*args*/, Reply& reply) {
  return ReplyHelp(reply, "CONFIG",
                   {{"GET <pattern> [<pattern> ...]", "The options that match, with their values."},
                    {"SET <option> <value> [<option> <value> ...]", "Sets the options atomically."},
                    {"RESETSTAT", "Resets the statistics of INFO."},
                    {"REWRITE", "Writes the current options into the config file."}});
}

constexpr uint64_t kAdmins = kAnytime | kNoScript | kAdmin;

// Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
// handler, subcommands, find_keys, redact.
constexpr CommandSpec kConfigCommands[] = {
    {"get", -3, kAdmins | kExemptAsReport, kNoKeys, "", "server", "2.0.0",
     "Returns the values of options", "parameter [parameter ...]", ConfigGet},
    {.name = "set",
     .arity = -4,
     .flags = kAdmins | kAudited,
     .keys = {},
     .categories = "",
     .group = "server",
     .since = "2.0.0",
     .summary = "Sets options",
     .syntax = "parameter value [parameter value ...]",
     .handler = ConfigSet,
     .tips = kTipAllNodes,
     .redact = RedactConfigSet},
    {"rewrite", 2, kAdmins | kAudited, kNoKeys, "", "server", "2.8.0",
     "Writes the options into the config file", "", ConfigRewrite},
    {"resetstat", 2, kAdmins | kAudited, kNoKeys, "", "server", "2.0.0",
     "Resets the statistics of INFO", "", ConfigResetStat},
    {"help", 2, kAnytime, {}, "", "server", "5.0.0", "Lists the subcommands", "", ConfigHelp},
};

}  // namespace

std::span<const CommandSpec> ConfigSubcommands() { return kConfigCommands; }

}  // namespace cloakroom
