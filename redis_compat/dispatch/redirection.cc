#include "redis_compat/dispatch/redirection.h"

#include <fmt/format.h>

#include <algorithm>

#include "redis_compat/command/blocking.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_names.h"
#include "redis_compat/dispatch/footprint_set.h"
#include "store/base/hash.h"

namespace cloakroom {

bool AllowsStaleRead(const CommandSpec& spec, Args args, const Registry& registry,
                     ClusterControl& cluster) {
  return (spec.flags & kReadonly) != 0 && !UsesSessions(spec) && !MayBlock(spec, args) &&
         cluster.is_caught_up() && !cluster.MayLackOwnSlots() &&
         !ScriptMayUseSessions(spec, args, registry, cluster.scripts());
}

/// Returns the argument index of the first key to prefetch, or 0 if there is none.
size_t FirstKeyAt(const CommandSpec& spec, Args args) {
  constexpr size_t kOfScripts = 3;
  const bool of_script = (spec.flags & kRunsScripts) != 0 && args.size() > kOfScripts;
  if (of_script) return args[kOfScripts - 1] != "0" ? kOfScripts : 0;
  const bool is_counted = spec.keys.first <= 0 && spec.keys.count_arg != 0;
  const auto at =
      static_cast<size_t>(is_counted ? spec.keys.count_arg + 1 : std::max(spec.keys.first, 0));
  return at < args.size() ? at : 0;
}

std::optional<Error> Redirection(const ClientState& client, Args args, const CommandSpec& spec,
                                 const Registry& registry, ClusterControl& cluster) {
  std::vector<size_t> keys;
  const bool by_keyword = !spec.keys.keyword.empty() && FindKeys(spec, args, keys);
  const size_t at = by_keyword ? keys.front() : FirstKeyAt(spec, args);
  const bool stays = (spec.routing.IsNeverRedirected(args) && !client.multi.is_open) ||
                     (client.options.reads_here && AllowsStaleRead(spec, args, registry, cluster));
  if (at == 0 || !NeedsPrimary(spec) || stays) return std::nullopt;
  return MovedTo(
      client,
      spec.token_key == nullptr ? SlotOf(args[at]) : spec.token_key(args[at]).position().slot,
      cluster);
}

Error MovedTo(const ClientState& client, uint32_t slot, const ClusterControl& cluster) {
  const Topology* const topology = cluster.topology();
  const TopologyShard* const owner = topology == nullptr ? nullptr : topology->OwnerOf(slot);
  const TopologyNode* const primary = owner == nullptr ? nullptr : topology->Find(owner->primary);
  if (primary == nullptr || primary->id == cluster.self())
    return Error{Code::kVerbatim, "CLUSTERDOWN The slot has no primary at the moment"};
  return Error{Code::kVerbatim, fmt::format("MOVED {} {}:{}", slot, primary->host,
                                            primary->ClientPort(client.origin.has_tls))};
}

}  // namespace cloakroom
