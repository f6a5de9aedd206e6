// The MODULE command. Clients and dashboards list the modules to learn which commands they may use.

#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/help_reply.h"

namespace cloakroom {
namespace {

/// MODULE LIST -> an empty list, because modules are unsupported.
Result<void> ModuleList(CommandContext& /*ctx*/, Args /*args*/, Reply& reply) {
  return reply.Array(0);
}

/// MODULE LOAD path [arg ...], MODULE LOADEX path ... -> an error.
Result<void> ModuleLoad(CommandContext& /*ctx*/, Args /*args*/, Reply& /*reply*/) {
  return Fail(Code::kUnavailable, "Loading a module is not supported: there are no modules");
}

/// MODULE UNLOAD name -> an error.
Result<void> ModuleUnload(CommandContext& /*ctx*/, Args /*args*/, Reply& /*reply*/) {
  return Fail(Code::kInvalid, "Error unloading module: no such module with that name");
}

Result<void> ModuleHelp(CommandContext& /*ctx*/, Args /*args*/, Reply& reply) {
  return ReplyHelp(reply, "MODULE", {{"LIST", "The loaded modules. None can be loaded."}});
}

constexpr uint64_t kModuleAdmin = kAdmin | kNoScript;
constexpr uint64_t kModuleChange = kModuleAdmin | kNoAsyncLoading | kExemptAsRefused;

// Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
// handler.
constexpr CommandSpec kModuleCommands[] = {
    {"list", 2, kModuleAdmin | kExemptAsReport, kNoKeys, "", "server", "4.0.0",
     "Lists the modules: none", "", ModuleList, kTipUnordered},
    {"load", -3, kModuleChange, kNoKeys, "", "server", "4.0.0",
     "Always fails, because there are no modules", "path [arg ...]", ModuleLoad},
    {"loadex", -3, kModuleChange, kNoKeys, "", "server", "7.0.0",
     "Always fails, because there are no modules", "path [arg ...]", ModuleLoad},
    {"unload", 3, kModuleChange, kNoKeys, "", "server", "4.0.0",
     "Always fails, because there are no modules", "name", ModuleUnload},
    {"help", 2, kAnytime, kNoKeys, "", "server", "5.0.0", "Lists the subcommands", "", ModuleHelp},
};

constexpr CommandSpec kModule[] = {
    ContainerRow("module", "server", "4.0.0", "Shows that there are no modules", kModuleCommands),
};

}  // namespace

void RegisterModule(Registry& registry) { registry.Add(kModule); }

}  // namespace cloakroom
