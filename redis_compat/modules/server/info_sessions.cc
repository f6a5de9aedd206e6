// INFO sessions: statistics for each namespace.

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/command_info.h"
#include "redis_compat/modules/server/info.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

// There can be any number of namespaces, so only the first ones are listed.
constexpr size_t kListedMax = 100;

// The prefixes of all other INFO fields, including those of redis-server, up to the first "_".
constexpr std::string_view kPrefixes =
    "acl active allocator aof arch async atomicvar audit backup binding blocked cgroup client "
    "clients cloakroom cluster cmdstat config configured connected copy current db disk dump "
    "errorstat "
    "eventloop evicted executable expire expired gcc hz image instantaneous io keyspace last "
    "latency latest lazyfree lazyfreed loading log lru master maxclients maxmemory mem migrate "
    "min module monotonic multiplexing namespaces number os pack packed process pubsub "
    "pubsubshard rdb redis rejected repl replica replication reply role rss run second sentinel "
    "server slave slowest sync table tcp total tracking unexpected upkeep uptime used warning "
    "watching wrong";

constexpr std::string_view kWholeNames =
    "executable hz loading maxclients maxmemory module os role test_mode";
constexpr std::string_view kNumbered = "db listener slave";

bool IsLowerCase(char c) { return c >= 'a' && c <= 'z'; }

/// Whether `name` could collide with another INFO field, such as "role", "db0" or "used_memory".
bool MayBeField(std::string_view name) {
  const auto end = std::find_if_not(name.begin(), name.end(), IsLowerCase);
  const std::string_view prefix = name.substr(0, static_cast<size_t>(end - name.begin()));
  if (HasName(kWholeNames, name)) return true;
  if (end == name.end()) return false;
  if (*end == '_') return HasName(kPrefixes, prefix);
  return HasName(kNumbered, prefix) &&
         std::all_of(end, name.end(), [](char c) { return c >= '0' && c <= '9'; });
}

/// The field name for a namespace. Applications choose the name of a namespace, so a byte that
/// could end the field name or the line is escaped as in a URL. If the name could be that of
/// another field, its first byte is escaped, too.
std::string FieldNameOf(std::string_view name) {
  std::string out;
  for (size_t i = 0; i < name.size(); ++i) {
    const char c = name[i];
    const bool plain = c > ' ' && c <= '~' && c != '%' && c != ':' && c != '#';
    if (plain && (i > 0 || !MayBeField(name)))
      out += c;
    else
      AppendFormat(out, "%{:02X}", static_cast<unsigned char>(c));
  }
  return out;
}

}  // namespace

void InfoSessions(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  const SessionSpace& space = ctx.keys.sessions();
  const std::vector<SessionSpace::CountedNamespace> listed = space.CountByName(ctx.now, kListedMax);
  info.Section("Sessions");
  if (space.NamespaceCount() > listed.size())
    info.Field("namespaces_left_out", space.NamespaceCount() - listed.size());
  for (const auto& [ns, counts] : listed) {
    if (ctx.client.auth.rights != nullptr && !MayWatchNamespace(*ctx.client.auth.rights, ns->name))
      continue;
    const SessionCounters& counters = ns->counters;
    std::string figures =
        fmt::format("live={},anonymous={},created={},expired={},revoked={}", counts.live,
                    counts.anonymous, counters.created, counters.expired, counters.revoked);
    if (const SessionQuota quota = space.quotas().PartOf(space.PolicyOf(ns).quota); quota.any())
      AppendFormat(figures, ",evicted={},refused={},bytes={},max_sessions={},max_memory={}",
                   counters.evicted, counters.refused, counts.bytes, quota.sessions, quota.bytes);
    info.Field(FieldNameOf(ns->name), figures);
  }
}

}  // namespace cloakroom
