#include "redis_compat/config/renamed_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "redis_compat/command/edit_distance.h"
#include "redis_compat/command/foreign_commands.h"
#include "redis_compat/config/config_text.h"

namespace cloakroom {
namespace {

// Pairs of a Redis command and a Cloakroom command that grants the same capability.
constexpr std::pair<std::string_view, std::string_view> kSamePower[] = {
    {"bgsave", "BACKUP"}, {"migrate", "COPYOUT"}, {"psync", "REPLICATE"}, {"replicaof", "PROMOTE"},
    {"save", "BACKUP"},   {"slaveof", "PROMOTE"}, {"sync", "SNAPSHOT"},   {"sync", "REPLICATE"},
};

/// Whether `name` is a command in Redis or in this server, after the renames so far.
bool IsTaken(std::string_view name, const Registry& registry) {
  if (registry.Find(name) != nullptr || registry.OriginalName(name)) return true;
  // The commands of the modules that come with Redis 8.
  const std::string_view module = name.substr(0, name.find('.'));
  for (const std::string_view each : {"bf", "cf", "cms", "ft", "json", "tdigest", "topk", "ts"})
    if (module != name && EqualsIgnoreCase(module, each)) return !registry.IsRenamed(name);
  const std::vector<std::string_view> others = NamesIn(kCommandsOfRedis);
  return !registry.IsRenamed(name) &&
         std::any_of(others.begin(), others.end(),
                     [name](std::string_view other) { return EqualsIgnoreCase(other, name); });
}

tl::unexpected<Error> NoSuchCommand(std::string_view name, const Registry& registry) {
  constexpr std::string_view kMessage = "No such command in rename-command";
  if (registry.IsRenamed(name))
    return Fail(Code::kInvalid, "{}: an earlier line has renamed '{}'", kMessage, name);
  if (const size_t end = name.find_first_of("| "); end != name.npos)
    return Fail(Code::kUnavailable, "Renaming a subcommand is not supported, only all of '{}'",
                name.substr(0, end));
  std::vector<std::string_view> names;
  for (const auto& command : registry.commands()) names.push_back(command->spec->name);
  for (const std::string_view other : NamesIn(kCommandsOfRedis)) names.push_back(other);
  const std::string_view meant = NearestName(name, names);
  if (meant.empty()) return Fail(Code::kInvalid, kMessage);
  return Fail(Code::kInvalid, "{}: '{}'. Did you mean '{}'?", kMessage, name, meant);
}

}  // namespace

Result<std::string> RenameCommand(std::string_view name, std::string_view new_name,
                                  Registry& registry) {
  if (!IsTaken(name, registry)) return NoSuchCommand(name, registry);
  if (EqualsIgnoreCase(name, new_name)) return {};
  if (IsTaken(new_name, registry))
    return Fail(Code::kInvalid, "Target command name already exists");
  const std::string original(registry.OriginalName(name).value_or(name));
  if (IsSentByNodes(new_name) && !EqualsIgnoreCase(new_name, original))
    return Fail(Code::kInvalid, "Target command name is reserved for the nodes of a cluster");
  const bool exists = registry.Find(name) != nullptr;
  registry.Rename(name, new_name);

  std::string remark;
  if (!exists) remark = fmt::format("rename-command {}: there is no such command here", original);
  for (const auto& [of_redis, ours] : kSamePower)
    if (EqualsIgnoreCase(original, of_redis) && !registry.IsRenamed(ours))
      remark = fmt::format("rename-command {}: {} can do the same, unless it is renamed too",
                           original, ours);
  if (EqualsIgnoreCase(original, "auth") || EqualsIgnoreCase(original, "replicate"))
    remark =
        fmt::format("rename-command {}: replicas that send it cannot follow this server", original);
  return remark;
}

}  // namespace cloakroom
