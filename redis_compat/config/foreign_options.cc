#include "redis_compat/config/foreign_options.h"

#include <algorithm>

#include "redis_compat/command/args.h"
#include "redis_compat/config/config_text.h"

namespace cloakroom {
namespace {

struct ForeignGroup {
  std::string_view why;
  std::string_view names;
};

constexpr ForeignGroup kForeignGroups[] = {
    {"Cloakroom has its own cluster protocol",
     "auto-failover-on-shutdown availability-zone cluster-allow-pubsubshard-when-down "
     "cluster-allow-replica-migration cluster-announce-client-ipv4 "
     "cluster-announce-client-ipv6 cluster-announce-client-port "
     "cluster-announce-client-tls-port cluster-blacklist-ttl "
     "cluster-compatibility-sample-ratio cluster-config-save-behavior cluster-databases "
     "cluster-link-sendbuf-limit cluster-manual-failover-timeout "
     "cluster-message-gossip-perc cluster-ping-interval cluster-preferred-endpoint-type "
     "cluster-slot-migration-handoff-max-lag-bytes cluster-slot-migration-log-max-len "
     "cluster-slot-migration-max-archived-tasks "
     "cluster-slot-migration-sync-buffer-drain-timeout "
     "cluster-slot-migration-write-pause-timeout cluster-slot-stats-enabled "
     "slot-migration-max-failover-repl-bytes"},
    {"Cloakroom has its own replication protocol",
     "dual-channel-replication-enabled import-mode lua-replicate-commands "
     "propagation-error-behavior repl-rdb-channel replica-full-sync-buffer-limit "
     "replica-ignore-disk-write-errors"},
    {"the log and the snapshots have their own formats",
     "aof-disable-auto-gc aof-load-broken aof-load-broken-max-size "
     "aof-load-corrupt-tail-max-size loading-process-events-interval-bytes "
     "rdb-version-check"},
    {"one thread serves all clients, on any core",
     "aof-rewrite-cpulist aof_rewrite_cpulist bgsave-cpulist bgsave_cpulist bio-cpulist "
     "bio_cpulist server-cpulist server_cpulist events-per-io-thread "
     "io-threads-always-active lookahead "
     "min-io-threads-avoid-copy-reply min-string-size-avoid-copy-reply "
     "min-string-size-avoid-copy-reply-threaded prefetch-batch-max-size"},
    {"connections are plain TCP or unix sockets",
     "glueoutputbuf gopher-enabled mptcp rdma-bind rdma-completion-vector rdma-port "
     "rdma-rx-size repl-mptcp socket-mark-id"},
    {"Cloakroom has its own memory layout",
     "active-defrag-cycle-us hash-max-zipmap-entries hash-max-zipmap-value hash-seed "
     "lazyexpire-nested-arbitrary-keys "
     "vm-enabled vm-max-memory vm-max-threads vm-page-size vm-pages vm-swap-file"},
    {"this data type or encoding is not supported",
     "array-slice-size array-sparse-kmax array-sparse-kmin list-max-ziplist-entries "
     "list-max-ziplist-value stream-idmp-duration stream-idmp-maxsize"},
    {"log lines have one format", "log-format log-timestamp-format"},
    {"this report is not supported",
     "commandlog-large-reply-max-len commandlog-large-request-max-len "
     "commandlog-reply-larger-than commandlog-request-larger-than crash-memcheck-enabled "
     "key-memory-histograms slowlog-entry-max-argc slowlog-entry-max-string-len "
     "watchdog-period"},
    {"commands and scripts answer as in Redis 7",
     "client-default-resp extended-redis-compatibility "
     "lua-enable-deprecated-api lua-enable-insecure-api"},
    {"it is only for Redis's own tests",
     "debug-context enable-debug-assert key-load-delay rdb-key-save-delay req-res-logfile "
     "use-exit-on-panic"},
};

struct ForeignValue {
  std::string_view option;
  std::string_view arg;
  std::string_view substitute;
};

constexpr ForeignValue kForeignValues[] = {
    {"logfile", "stdout", ""},  // Redis 2.6 used "stdout" for standard output
    {"maxmemory-policy", "allkeys-lrm", "allkeys-lru"},
    {"maxmemory-policy", "volatile-lrm", "volatile-lru"},
    {"repl-diskless-load", "flush-before-load", "disabled"},
    {"repl-diskless-load", "flushdb", "disabled"},
};

// The classes of events that Redis 8 has added.
constexpr std::string_view kForeignEventClasses = "acoISTV";

}  // namespace

std::string_view WhyForeign(std::string_view name) {
  for (const ForeignGroup& group : kForeignGroups)
    for (const std::string_view each : NamesIn(group.names))
      if (EqualsIgnoreCase(each, name)) return group.why;
  return {};
}

std::vector<std::string_view> ForeignOptionNames() {
  std::vector<std::string_view> names;
  for (const ForeignGroup& group : kForeignGroups)
    for (const std::string_view name : NamesIn(group.names)) names.push_back(name);
  return names;
}

bool IsOfBundledModule(std::string_view name) {
  constexpr std::string_view kPrefixes[] = {"bf-", "cf-", "json-", "search-", "ts-", "vset-"};
  return std::any_of(std::begin(kPrefixes), std::end(kPrefixes), [name](std::string_view prefix) {
    return EqualsIgnoreCase(name.substr(0, prefix.size()), prefix);
  });
}

std::optional<std::string> SubstituteValue(const Option& option, std::string_view arg) {
  for (const ForeignValue& value : kForeignValues)
    if (value.option == option.name && EqualsIgnoreCase(value.arg, arg))
      return std::string(value.substitute);
  if (option.kind != OptionKind::kEventClasses) return std::nullopt;
  std::string letters(arg);
  const auto is_foreign = [](char c) { return kForeignEventClasses.find(c) != std::string::npos; };
  if (std::erase_if(letters, is_foreign) == 0) return std::nullopt;
  return letters;
}

}  // namespace cloakroom
