#include "redis_compat/dispatch/redirection.h"

#include <fmt/format.h>

#include <algorithm>

#include "redis_compat/command/cluster_control.h"
#include "redis_compat/command/cluster_names.h"
#include "redis_compat/command/shared_scripts.h"
#include "store/base/hash.h"

namespace cloakroom {
namespace {

/// Whether a script may call a session command: it names one, or computes the name of a command.
bool MayCallSessions(std::string_view script) {
  constexpr std::string_view kCall = "call";
  constexpr std::string_view kFamily = "SESSION.";
  const auto take = [&script](std::string_view any_of) {
    const size_t at = script.find_first_not_of(" \t\r\n");
    if (at == std::string_view::npos || any_of.find(script[at]) == std::string_view::npos)
      return false;
    script.remove_prefix(at + 1);
    return true;
  };
  for (size_t at = script.find(kCall); at != std::string_view::npos; at = script.find(kCall)) {
    script.remove_prefix(at + kCall.size());
    if (!take("(") || !take("'\"") || EqualsIgnoreCase(script.substr(0, kFamily.size()), kFamily))
      return true;
    script.remove_prefix(std::min(script.find_first_of("'\"\\"), script.size()));
    if (!take("'\"") || !take(",)")) return true;
  }
  return false;
}

}  // namespace

bool AllowsStaleRead(const CommandSpec& spec, Args args, ClusterControl& cluster) {
  if ((spec.flags & kReadonly) == 0 || UsesSessions(spec) || !cluster.has_fresh_copy())
    return false;
  if ((spec.flags & kRunsScripts) == 0 || args.size() < 2) return true;
  if (!CallsByHash(spec)) return !MayCallSessions(args[1]);
  const SharedScripts* const scripts = cluster.scripts();
  const std::string* const text = scripts == nullptr ? nullptr : scripts->Find(args[1]);
  return text != nullptr && !MayCallSessions(*text);
}

/// The index of the first key to prefetch. 0: there is none.
size_t FirstKeyAt(const CommandSpec& spec, Args args) {
  constexpr size_t kOfScripts = 3;
  const bool of_script = (spec.flags & kRunsScripts) != 0 && args.size() > kOfScripts;
  if (of_script) return args[kOfScripts - 1] != "0" ? kOfScripts : 0;
  const bool is_counted = spec.keys.first <= 0 && spec.keys.count_word != 0;
  const auto at =
      static_cast<size_t>(is_counted ? spec.keys.count_word + 1 : std::max(spec.keys.first, 0));
  return at < args.size() ? at : 0;
}

std::optional<Error> Redirection(const ClientState& client, Args args, const CommandSpec& spec,
                                 ClusterControl& cluster) {
  const size_t at = FirstKeyAt(spec, args);
  const bool stays = ((spec.flags & kNeverMoved) != 0 && !client.in_multi) ||
                     (client.reads_here && AllowsStaleRead(spec, args, cluster));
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
    return Error{Code::kVerbatim, "CLUSTERDOWN The slot has no primary now"};
  return Error{Code::kVerbatim, fmt::format("MOVED {} {}:{}", slot, primary->host,
                                            primary->ClientPort(client.has_tls))};
}

}  // namespace cloakroom
