// The table of all configuration options.

#include "redis_compat/config/config_options.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <type_traits>
#include <unordered_map>

#include "redis_compat/command/args.h"
#include "redis_compat/command/versions.h"
#include "store/base/text/host_name.h"

namespace cloakroom {
namespace {

using enum OptionKind;

constexpr int64_t kIntMax = std::numeric_limits<int32_t>::max();
constexpr int64_t kUint32Max = std::numeric_limits<uint32_t>::max();
constexpr int64_t kInt64Max = std::numeric_limits<int64_t>::max();

/// Stores an option's numeric value in a field of the settings.
template <auto Field>
void Number(Settings& settings, const OptionValue& value) {
  settings.*Field = static_cast<std::remove_reference_t<decltype(settings.*Field)>>(value.number);
}
/// Stores a number in a 32-bit field, clamped to the field's maximum.
template <auto Field>
void Clamped(Settings& settings, const OptionValue& value) {
  settings.*Field = static_cast<uint32_t>(std::min(value.number, kUint32Max));
}
template <auto Field>
void Text(Settings& settings, const OptionValue& value) {
  settings.*Field = value.text;
}
template <auto Field>
void Hosts(Settings& settings, const OptionValue& value) {
  settings.*Field = value.args;
  std::erase(settings.*Field, "");  // an empty `bind` address opens no listener
}
void Primary(Settings& settings, const OptionValue& value) {
  settings.replica_of.reset();
  if (!value.args.empty())
    settings.replica_of = {value.args[0], static_cast<uint16_t>(value.number)};
}
/// Stores an option's value in a string or numeric field.
template <typename Type>
void Store(Type& field, const OptionValue& value) {
  if constexpr (std::is_same_v<Type, std::string>)
    field = value.text;
  else
    field = static_cast<Type>(value.number);
}
template <auto Field>
void OfCluster(Settings& settings, const OptionValue& value) {
  Store(settings.cluster.*Field, value);
}
template <auto Field>
void OfTls(Settings& settings, const OptionValue& value) {
  Store(settings.tls.*Field, value);
}
template <auto Identity, auto Field>
void OfTlsIdentity(Settings& settings, const OptionValue& value) {
  Store(settings.tls.*Identity.*Field, value);
}
void ClusterJoin(Settings& settings, const OptionValue& value) {
  settings.cluster.join.clear();
  for (const std::string& arg : value.args)
    if (const std::optional<HostAndPort> member = SplitHostPort(arg))
      settings.cluster.join.push_back({std::string(member->host), member->port});
}

void ReportedVersion(Settings& settings, const OptionValue& value) {
  settings.redis_version = value.number == 0 ? kOldRedisVersion : kRedisVersion;
}

void OutputLimits(Settings& settings, const OptionValue& value) {
  settings.output_limit_normal = value.limits[0];
  settings.output_limit_replica = value.limits[1];
  settings.output_limit_pubsub = value.limits[2];
}

void Eviction(Settings& settings, const OptionValue& value) {
  settings.eviction.policy = static_cast<EvictionPolicy>(value.number);
}
void EvictsAnonymous(Settings& settings, const OptionValue& value) {
  settings.eviction.anonymous = static_cast<AnonymousEviction>(value.number);
}
void EvictionSamples(Settings& settings, const OptionValue& value) {
  settings.eviction.samples = static_cast<uint32_t>(value.number);
}
void ClientsMemory(Settings& settings, const OptionValue& value) {
  settings.clients_memory_max = value.number;
  settings.clients_memory_auto = value.text == "auto";
}

void EvictionTenacity(Settings& settings, const OptionValue& value) {
  settings.eviction.tenacity = static_cast<uint32_t>(value.number);
}

void Log(Settings& settings, const OptionValue& value) {
  settings.persistence.log = value.number != 0;
}
void LogName(Settings& settings, const OptionValue& value) {
  settings.persistence.log_name = value.text;
}
void LogSync(Settings& settings, const OptionValue& value) {
  constexpr SyncPolicy kPolicies[] = {SyncPolicy::kEverySecond, SyncPolicy::kAlways,
                                      SyncPolicy::kNever};
  settings.persistence.sync = kPolicies[value.number];
}
void LogKeep(Settings& settings, const OptionValue& value) {
  settings.persistence.log_keep_bytes = static_cast<uint64_t>(value.numbers[0]);
  settings.persistence.log_keep_ms = value.numbers[1];
}
void LogBytesMin(Settings& settings, const OptionValue& value) {
  settings.persistence.log_bytes_min = static_cast<uint64_t>(value.number);
}
void LogGrowth(Settings& settings, const OptionValue& value) {
  settings.persistence.log_growth_percent = static_cast<uint32_t>(value.number);
}
void IdMargin(Settings& settings, const OptionValue& value) {
  settings.persistence.id_margin = value.number;
}
void RestoreRevoked(Settings& settings, const OptionValue& value) {
  settings.persistence.restore_revoked = value.number != 0;
}
void SnapshotsKept(Settings& settings, const OptionValue& value) {
  settings.persistence.snapshots_kept = static_cast<uint32_t>(value.number);
}
void Compression(Settings& settings, const OptionValue& value) {
  settings.persistence.zstd_level = value.number != 0 ? kZstdLevel : 0;
}
void StopOnFailure(Settings& settings, const OptionValue& value) {
  settings.persistence.stop_writes_on_failure = value.number != 0;
}
void SaveRules(Settings& settings, const OptionValue& value) {
  settings.persistence.save_rules.clear();
  for (size_t i = 0; i + 1 < value.numbers.size(); i += 2)
    settings.persistence.save_rules.push_back(
        {value.numbers[i] * 1000, static_cast<uint64_t>(value.numbers[i + 1])});
}

constexpr std::string_view kOutputLimitsDefault =
    "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60";

// clang-format off
constexpr Option kOptions[] = {
    {"acl-pubsub-default", "", kChoice, 0, "resetchannels", 0, 0, "resetchannels allchannels",
     Number<&Settings::new_users_have_channels>},
    {"aclfile", "", kText, kImmutable, "", 0, 0, "", Text<&Settings::acl_file>},
    {"acllog-max-len", "", kInteger, 0, "128", 0, kInt64Max, "",
     Clamped<&Settings::denials_logged_max>},
    {"active-defrag-cycle-max", "", kInteger, kNoEffect, "25", 1, 99},
    {"active-defrag-cycle-min", "", kInteger, kNoEffect, "1", 1, 99},
    {"active-defrag-ignore-bytes", "", kMemory, kNoEffect, "104857600", 1, kInt64Max},
    {"active-defrag-max-scan-fields", "", kInteger, kNoEffect, "1000", 1, kInt64Max},
    {"active-defrag-threshold-lower", "", kInteger, kNoEffect, "10", 0, 1000},
    {"active-defrag-threshold-upper", "", kInteger, kNoEffect, "100", 0, 1000},
    {"active-expire-effort", "", kInteger, kNoEffect, "1", 1, 10},
    {"activedefrag", "", kBool, kOnlyDefault, "no"},
    {"activerehashing", "", kBool, kNoEffect, "yes"},
    {"admin-bind", "", kArgs, kFixed, "127.0.0.1 -::1", 0, 0, "", Hosts<&Settings::admin_bind>},
    {"admin-port", "", kInteger, kFixed, "0", 0, 65535, "", Number<&Settings::admin_port>},
    {"admin-unixsocket", "", kText, kFixed, "", 0, 0, "", Text<&Settings::admin_socket>},
    {"always-show-logo", "", kBool, kImmutable | kNoEffect, "no"},
    {"aof-load-truncated", "", kBool, 0, "yes"},
    {"aof-rewrite-incremental-fsync", "", kBool, kNoEffect, "yes"},
    {"aof-timestamp-enabled", "", kBool, kNoEffect, "no"},
    {"aof-use-rdb-preamble", "", kBool, kNoEffect, "yes"},
    {"appenddirname", "", kText, kImmutable, "appendonlydir", 0, 0, "", LogName},
    {"appendfilename", "", kText, kImmutable, "appendonly.aof", 0, 0, "",
     Text<&Settings::redis_log>},
    {"appendfsync", "", kChoice, 0, "everysec", 0, 0, "everysec always no", LogSync},
    {"appendonly", "", kBool, 0, "yes", 0, 0, "", Log},
    {"audit-log", "", kText, kImmutable, "", 0, 0, "", Text<&Settings::audit_log>},
    {"auto-aof-rewrite-min-size", "", kMemory, 0, "67108864", 0, kInt64Max, "", LogBytesMin},
    {"auto-aof-rewrite-percentage", "", kInteger, 0, "100", 0, kIntMax, "", LogGrowth},
    {"backup-dir", "", kText, kProtected, "backups", 0, 0, "", Text<&Settings::backup_dir>},
    {"bind", "", kArgs, kFixed, "127.0.0.1 -::1", 0, 0, "", Hosts<&Settings::bind>},
    {"bind-source-addr", "", kText, kOnlyDefault, ""},
    {"busy-reply-threshold", "lua-time-limit", kInteger, 0, "5000", 0, kInt64Max, "",
     Number<&Settings::busy_reply_ms>},
    {"client-output-buffer-limit", "", kOutputLimits, 0, kOutputLimitsDefault, 0, 0, "",
     OutputLimits},
    {"client-query-buffer-limit", "", kMemory, 0, "1073741824", 1024 * 1024, kInt64Max, "",
     Number<&Settings::query_buffer_bytes_max>},
    {"cluster-allow-reads-when-down", "", kBool, kNoEffect, "no"},
    {"cluster-announce-bus-port", "", kInteger, 0, "0", 0, 65535, "",
     OfCluster<&ClusterSettings::announce_bus_port>},
    {"cluster-announce-hostname", "", kHost, 0, "", 0, 0, "",
     OfCluster<&ClusterSettings::announce_hostname>},
    {"cluster-announce-human-nodename", "", kText, kNoEffect, ""},
    {"cluster-announce-ip", "", kHost, 0, "", 0, 0, "", OfCluster<&ClusterSettings::announce_ip>},
    {"cluster-announce-port", "", kInteger, 0, "0", 0, 65535, "",
     OfCluster<&ClusterSettings::announce_port>},
    {"cluster-announce-tls-port", "", kInteger, 0, "0", 0, 65535, "",
     OfCluster<&ClusterSettings::announce_tls_port>},
    {"cluster-client-port", "", kInteger, kImmutable, "0", 0, 65535, "",
     OfCluster<&ClusterSettings::client_port>},
    {"cluster-config-file", "", kText, kImmutable | kNoEffect, "nodes.conf"},
    {"cluster-enabled", "", kBool, kImmutable, "no", 0, 0, "",
     OfCluster<&ClusterSettings::enabled>},
    {"cluster-join", "", kPeers, kImmutable, "", 0, 0, "", ClusterJoin},
    {"cluster-migration-barrier", "", kInteger, kNoEffect, "1", 0, kIntMax},
    {"cluster-node-timeout", "", kInteger, kNoEffect, "15000", 0, kInt64Max},
    {"cluster-port", "", kInteger, kImmutable, "0", 0, 65535, "",
     OfCluster<&ClusterSettings::port>},
    {"cluster-replica-no-failover", "cluster-slave-no-failover", kBool, 0, "no", 0, 0, "",
     OfCluster<&ClusterSettings::no_failover>},
    {"cluster-replica-validity-factor", "cluster-slave-validity-factor", kInteger, kNoEffect, "10",
     0,
     kIntMax},
    {"cluster-replicas", "", kInteger, kImmutable, "1", 0, 10, "",
     OfCluster<&ClusterSettings::replicas>},
    {"cluster-require-full-coverage", "", kBool, kNoEffect, "yes"},
    {"cluster-secret-file", "", kText, 0, "", 0, 0, "", OfCluster<&ClusterSettings::secret_file>},
    {"cluster-shards", "", kInteger, kImmutable, "0", 0, 16384, "",
     OfCluster<&ClusterSettings::shards>},
    {"cluster-standby", "", kBool, 0, "no", 0, 0, "", OfCluster<&ClusterSettings::standby>},
    {"cluster-witness", "", kBool, kImmutable, "no", 0, 0, "",
     OfCluster<&ClusterSettings::witness>},
    {"cluster-zone", "", kText, 0, "", 0, 0, "", OfCluster<&ClusterSettings::zone>},
    {"copy-out", "", kRedisUrl, kImmutable, "", 0, 0, "", Text<&Settings::copy_out>},
    {"crash-log-enabled", "", kBool, kOnlyDefault, "no"},
    {"daemonize", "", kBool, kImmutable, "no", 0, 0, "", Number<&Settings::daemonize>},
    {"databases", "", kInteger, kImmutable, "16", 1, kIntMax, "", Number<&Settings::databases>},
    {"dbfilename", "", kText, kProtected, "dump.rdb", 0, 0, "", Text<&Settings::dump_file>},
    {"dir", "", kText, kProtected, ".", 0, 0, "", Text<&Settings::dir>},
    {"disable-thp", "", kBool, kImmutable | kNoEffect, "yes"},
    {"dynamic-hz", "", kBool, kNoEffect, "yes"},
    {"enable-debug-command", "", kChoice, kImmutable, "no", 0, 0, "no yes local"},
    {"enable-module-command", "", kChoice, kImmutable | kOnlyDefault, "no", 0, 0, "no yes local"},
    {"enable-protected-configs", "", kChoice, kImmutable | kOnlyDefault, "no", 0, 0,
     "no yes local"},
    {"hash-max-listpack-entries", "hash-max-ziplist-entries", kInteger, 0, "512", 0, kInt64Max, "",
     Clamped<&Settings::hash_compact_entries_max>},
    {"hash-max-listpack-value", "hash-max-ziplist-value", kMemory, 0, "64", 0, kInt64Max, "",
     Clamped<&Settings::hash_compact_value_bytes_max>},
    {"hide-user-data-from-log", "", kBool, kNoEffect, "no"},
    {"hll-sparse-max-bytes", "", kMemory, 0, "3000", 0, kInt64Max},
    {"hz", "", kInteger, kNoEffect, "10", 0, kIntMax, "", Number<&Settings::hz>},
    {"id-margin", "", kInteger, 0, "1000000", 0, int64_t{1} << 52, "", IdMargin},
    {"ignore-warnings", "", kText, kNoEffect, ""},
    {"image-keep", "", kInteger, 0, "2", 1, 1000, "", SnapshotsKept},
    {"import-other-types", "", kChoice, 0, "refuse", 0, 0, "refuse skip",
     Number<&Settings::import_skips_other_types>},
    {"io-threads", "", kInteger, kImmutable | kOnlyDefault, "1", 1, 256},
    {"io-threads-do-reads", "", kBool, kImmutable | kOnlyDefault, "no"},
    {"jemalloc-bg-thread", "", kBool, kNoEffect, "yes"},
    {"latency-monitor-threshold", "", kInteger, 0, "0", 0, kInt64Max, "",
     Number<&Settings::latency_threshold_ms>},
    {"latency-tracking", "", kBool, kNoEffect, "yes"},
    {"latency-tracking-info-percentiles", "", kPercentiles, 0, "50 99 99.9"},
    {"lazyfree-lazy-eviction", "", kBool, kNoEffect, "no"},
    {"lazyfree-lazy-expire", "", kBool, kNoEffect, "no"},
    {"lazyfree-lazy-server-del", "", kBool, kNoEffect, "no"},
    {"lazyfree-lazy-user-del", "", kBool, kNoEffect, "no"},
    {"lazyfree-lazy-user-flush", "", kBool, kNoEffect, "no"},
    {"lfu-decay-time", "", kInteger, 0, "1", 0, kIntMax, "",
     Number<&Settings::lfu_decay_minutes>},
    {"lfu-log-factor", "", kInteger, 0, "10", 0, kIntMax, "", Number<&Settings::lfu_log_factor>},
    {"list-compress-depth", "", kInteger, kNoEffect, "0", 0, kIntMax},
    {"list-max-listpack-size", "list-max-ziplist-size", kInteger, kNoEffect, "-2", -kIntMax - 1,
     kIntMax},
    {"locale-collate", "", kText, kOnlyDefault, ""},
    {"log-keep", "", kKeep, 0, "0", 0, 0, "", LogKeep},
    {"logfile", "", kText, kImmutable, "", 0, 0, "", Text<&Settings::log_file>},
    {"loglevel", "", kChoice, 0, "notice", 0, 0, "debug verbose notice warning nothing",
     Number<&Settings::log_level>},
    {"masterauth", "primaryauth", kText, 0, "", 0, 0, "", Text<&Settings::primary_password>},
    {"masteruser", "primaryuser", kText, 0, "", 0, 0, "", Text<&Settings::primary_user>},
    {"max-new-connections-per-cycle", "", kInteger, kNoEffect, "10", 1, 1000},
    {"max-new-tls-connections-per-cycle", "", kInteger, kNoEffect, "1", 1, 1000},
    {"maxclients", "", kInteger, 0, "10000", 1, kUint32Max, "", Number<&Settings::clients_max>},
    {"maxmemory", "", kMemory, 0, "0", 0, kInt64Max, "", Number<&Settings::memory_bytes_max>},
    {"maxmemory-clients", "", kMemoryPercent, 0, "auto", 0, kInt64Max, "",
     ClientsMemory},
    {"maxmemory-evict-anonymous", "", kChoice, 0, "unused", 0, 0, "no yes unused", EvictsAnonymous},
    {"maxmemory-eviction-tenacity", "", kInteger, 0, "10", 0, 100, "", EvictionTenacity},
    {"maxmemory-keys", "", kMemoryPercent, 0, "0", 0, kInt64Max, "",
     Number<&Settings::key_memory_max>},
    {"maxmemory-policy", "", kChoice, 0, "noeviction", 0, 0,
     "volatile-lru volatile-lfu volatile-random volatile-ttl allkeys-lru allkeys-lfu "
     "allkeys-random noeviction sessions-anonymous-first",
     Eviction},
    {"maxmemory-samples", "", kInteger, 0, "5", 1, kIntMax, "", EvictionSamples},
    {"migration-bandwidth", "", kMemory, 0, "0", 0, kInt64Max, "",
     OfCluster<&ClusterSettings::migration_bandwidth>},
    {"min-replicas-max-lag", "min-slaves-max-lag", kInteger, 0, "10", 0, kIntMax, "",
     Number<&Settings::replicas_lag_max_s>},
    {"min-replicas-to-write", "min-slaves-to-write", kInteger, 0, "0", 0, kIntMax, "",
     Number<&Settings::replicas_min>},
    {"no-appendfsync-on-rewrite", "", kBool, kNoEffect, "no"},
    {"notify-keyspace-events", "", kEventClasses, 0, "", 0, 0, "",
     Number<&Settings::event_classes>},
    {"oom-score-adj", "", kChoice, kOnlyDefault, "no", 0, 0, "no yes relative absolute"},
    {"oom-score-adj-values", "", kArgs, kNoEffect, "0 200 800"},
    {"pack-after", "", kInteger, 0, "300", 0, 2'592'000, "", Number<&Settings::compress_after_s>},
    {"parent-pid", "", kInteger, kImmutable, "0", 0, kIntMax, "", Number<&Settings::parent_pid>},
    {"pidfile", "", kText, kImmutable, "", 0, 0, "", Text<&Settings::pid_file>},
    {"poll-pause-us", "", kInteger, 0, "20", 0, 1000, "", Number<&Settings::poll_pause_us>},
    {"port", "", kInteger, kFixed, "6379", 0, 65535, "", Number<&Settings::port>},
    {"proc-title-template", "", kText, kNoEffect, "{title} {listen-addr} {server-mode}"},
    {"protected-mode", "", kBool, 0, "yes", 0, 0, "", Number<&Settings::protected_mode>},
    {"proto-max-bulk-len", "", kMemory, 0, "536870912", 1024 * 1024, kInt64Max, "",
     Number<&Settings::bulk_bytes_max>},
    {"rdb-del-sync-files", "", kBool, kNoEffect, "no"},
    {"rdb-dialect", "", kChoice, 0, "redis", 0, 0, "redis valkey",
     Number<&Settings::dumps_for_valkey>},
    {"rdb-save-incremental-fsync", "", kBool, kNoEffect, "yes"},
    {"rdb-stream-form", "", kChoice, 0, "old", 0, 0, "old new",
     Number<&Settings::dumps_new_listpacks>},
    {"rdbchecksum", "", kBool, kImmutable | kNoEffect, "yes"},
    {"rdbcompression", "", kBool, 0, "yes", 0, 0, "", Compression},
    {"redis-version", "", kChoice, kImmutable, "7.4", 0, 0, "7.0 7.4", ReportedVersion},
    {"repl-backlog-size", "", kMemory, 0, "1048576", 1, kInt64Max, "",
     Number<&Settings::backlog_bytes_max>},
    {"repl-backlog-ttl", "", kInteger, kNoEffect, "3600", 0, kInt64Max},
    {"repl-disable-tcp-nodelay", "", kBool, kNoEffect, "no"},
    {"repl-diskless-load", "", kChoice, kNoEffect, "disabled", 0, 0,
     "disabled on-empty-db swapdb"},
    {"repl-diskless-sync", "", kBool, kNoEffect, "yes"},
    {"repl-diskless-sync-delay", "", kInteger, kNoEffect, "5", 0, kIntMax},
    {"repl-diskless-sync-max-replicas", "", kInteger, kNoEffect, "0", 0, kIntMax},
    {"repl-ping-replica-period", "repl-ping-slave-period", kInteger, kNoEffect, "10", 1, kIntMax},
    {"repl-timeout", "", kInteger, 0, "60", 1, kIntMax, "",
     Number<&Settings::replication_timeout_s>},
    {"replica-announce-ip", "slave-announce-ip", kHost, 0, "", 0, 0, "",
     Text<&Settings::announce_host>},
    {"replica-announce-port", "slave-announce-port", kInteger, 0, "0", 0, 65535, "",
     Number<&Settings::announce_port>},
    {"replica-announced", "", kBool, 0, "yes"},
    {"replica-apply-delay", "", kInteger, 0, "0", 0, kIntMax, "",
     Number<&Settings::apply_delay_s>},
    {"replica-ignore-maxmemory", "slave-ignore-maxmemory", kBool, kOnlyDefault, "yes"},
    {"replica-lazy-flush", "slave-lazy-flush", kBool, kNoEffect, "no"},
    {"replica-max-lag", "", kInteger, 0, "0", 0, kIntMax, "",
     Number<&Settings::replica_lag_max_ms>},
    {"replica-priority", "slave-priority", kInteger, 0, "100", 0, kIntMax, "",
     Number<&Settings::replica_priority>},
    {"replica-read-only", "slave-read-only", kBool, kOnlyDefault, "yes"},
    {"replica-reads", "", kBool, 0, "no", 0, 0, "", Number<&Settings::replica_reads>},
    {"replica-serve-stale-data", "slave-serve-stale-data", kBool, 0, "yes", 0, 0, "",
     Number<&Settings::serves_stale>},
    {"replicaof", "slaveof", kPeer, kImmutable, "", 0, 0, "", Primary},
    {"requirepass", "", kText, 0, "", 0, 0, "", Text<&Settings::required_password>},
    {"restore-revoked", "", kBool, kForOneStart, "yes", 0, 0, "", RestoreRevoked},
    {"sanitize-dump-payload", "", kChoice, kNoEffect, "no", 0, 0, "no yes clients"},
    {"save", "", kSaveRules, 0, "3600 1", 0, 0, "", SaveRules},
    {"script-memory-max", "", kMemory, 0, "268435456", 1024 * 1024, kInt64Max, "",
     Number<&Settings::script_bytes_max>},
    {"set-max-intset-entries", "", kInteger, 0, "512", 0, kInt64Max, "",
     Clamped<&Settings::set_intset_entries_max>},
    {"set-max-listpack-entries", "", kInteger, kNoEffect, "128", 0, kInt64Max},
    {"set-max-listpack-value", "", kMemory, kNoEffect, "64", 0, kInt64Max},
    {"set-proc-title", "", kBool, kImmutable | kNoEffect, "yes"},
    {"shutdown-on-sigint", "", kText, kOnlyDefault, "default"},
    {"shutdown-on-sigterm", "", kText, kOnlyDefault, "default"},
    {"shutdown-timeout", "", kInteger, 0, "10", 0, kIntMax, "",
     Number<&Settings::shutdown_timeout_s>},
    {"slowlog-log-slower-than", "commandlog-execution-slower-than", kInteger, 0, "10000", -1,
     kInt64Max, "", Number<&Settings::slow_log_threshold_us>},
    {"slowlog-max-len", "commandlog-slow-execution-max-len", kInteger, 0, "128", 0, kInt64Max, "",
     Number<&Settings::slow_log_entries_max>},
    {"stop-writes-on-bgsave-error", "", kBool, 0, "yes", 0, 0, "", StopOnFailure},
    {"stream-node-max-bytes", "", kMemory, kNoEffect, "4096", 0, kInt64Max},
    {"stream-node-max-entries", "", kInteger, kNoEffect, "100", 0, kInt64Max},
    {"supervised", "", kChoice, kImmutable, "no", 0, 0, "upstart systemd auto no",
     Number<&Settings::supervision>},
    {"syslog-enabled", "", kBool, kImmutable, "no", 0, 0, "", Number<&Settings::syslog>},
    {"syslog-facility", "", kChoice, kImmutable, "local0", 0, 0,
     "user local0 local1 local2 local3 local4 local5 local6 local7",
     Number<&Settings::syslog_facility>},
    {"syslog-ident", "", kText, kImmutable, "redis", 0, 0, "", Text<&Settings::syslog_ident>},
    {"tcp-backlog", "", kInteger, kImmutable, "511", 0, kIntMax, "",
     Number<&Settings::tcp_backlog>},
    {"tcp-keepalive", "", kInteger, 0, "300", 0, kIntMax, "", Number<&Settings::tcp_keepalive_s>},
    {"test-mode", "", kBool, kImmutable, "no", 0, 0, "", Number<&Settings::test_mode>},
    {"timeout", "", kInteger, 0, "0", 0, kIntMax, "", Number<&Settings::timeout_s>},
    {"tls-auth-clients", "", kChoice, 0, "yes", 0, 0, "no yes optional",
     OfTls<&TlsSettings::auth_clients>},
    {"tls-auth-clients-user", "", kChoice, 0, "off", 0, 0, "off CN URI",
     OfTls<&TlsSettings::user_from>},
    {"tls-auto-reload-interval", "", kInteger, 0, "0", 0, kIntMax, "",
     OfTls<&TlsSettings::reload_s>},
    {"tls-ca-cert-dir", "", kText, 0, "", 0, 0, "", OfTls<&TlsSettings::ca_folder>},
    {"tls-ca-cert-file", "", kText, 0, "", 0, 0, "", OfTls<&TlsSettings::ca_file>},
    {"tls-cert-file", "", kText, 0, "", 0, 0, "",
     OfTlsIdentity<&TlsSettings::own, &TlsIdentity::cert_file>},
    {"tls-ciphers", "", kText, 0, "", 0, 0, "", OfTls<&TlsSettings::ciphers>},
    {"tls-ciphersuites", "", kText, 0, "", 0, 0, "", OfTls<&TlsSettings::cipher_suites>},
    {"tls-client-cert-file", "", kText, 0, "", 0, 0, "",
     OfTlsIdentity<&TlsSettings::as_client, &TlsIdentity::cert_file>},
    {"tls-client-key-file", "", kText, 0, "", 0, 0, "",
     OfTlsIdentity<&TlsSettings::as_client, &TlsIdentity::key_file>},
    {"tls-client-key-file-pass", "", kText, 0, "", 0, 0, "",
     OfTlsIdentity<&TlsSettings::as_client, &TlsIdentity::key_password>},
    {"tls-cluster", "", kBool, 0, "no", 0, 0, "", OfTls<&TlsSettings::cluster>},
    {"tls-dh-params-file", "", kText, 0, "", 0, 0, "", OfTls<&TlsSettings::dh_file>},
    {"tls-key-file", "", kText, 0, "", 0, 0, "",
     OfTlsIdentity<&TlsSettings::own, &TlsIdentity::key_file>},
    {"tls-key-file-pass", "", kText, 0, "", 0, 0, "",
     OfTlsIdentity<&TlsSettings::own, &TlsIdentity::key_password>},
    {"tls-port", "", kInteger, 0, "0", 0, 65535, "", OfTls<&TlsSettings::port>},
    {"tls-prefer-server-ciphers", "", kBool, 0, "no", 0, 0, "",
     OfTls<&TlsSettings::prefers_own_ciphers>},
    {"tls-protocols", "", kText, 0, "", 0, 0, "", OfTls<&TlsSettings::protocols>},
    {"tls-replication", "", kBool, 0, "no", 0, 0, "", OfTls<&TlsSettings::replication>},
    {"tls-session-cache-size", "", kInteger, 0, "20480", 0, kIntMax, "",
     OfTls<&TlsSettings::sessions_max>},
    {"tls-session-cache-timeout", "", kInteger, 0, "300", 0, kIntMax, "",
     OfTls<&TlsSettings::session_s>},
    {"tls-session-caching", "", kBool, 0, "yes", 0, 0, "", OfTls<&TlsSettings::resumes>},
    {"tracking-table-max-keys", "", kInteger, 0, "1000000", 0, kInt64Max, "",
     Number<&Settings::tracked_keys_max>},
    {"unixsocket", "", kText, kImmutable, "", 0, 0, "", Text<&Settings::unix_socket>},
    {"unixsocketgroup", "", kText, kImmutable, "", 0, 0, "", Text<&Settings::unix_socket_group>},
    {"unixsocketperm", "", kOctal, kImmutable, "0", 0, 0777, "",
     Number<&Settings::unix_socket_mode>},
    {"zset-max-listpack-entries", "zset-max-ziplist-entries", kInteger, 0, "128", 0, kInt64Max, "",
     Clamped<&Settings::sorted_compact_entries_max>},
    {"zset-max-listpack-value", "zset-max-ziplist-value", kMemory, 0, "64", 0, kInt64Max, "",
     Clamped<&Settings::sorted_compact_member_bytes_max>},
};
// clang-format on

}  // namespace

std::span<const Option> AllOptions() { return kOptions; }

const Option* FindOption(std::string_view name) {
  static const auto kByName = [] {
    std::unordered_map<std::string_view, const Option*> by_name;
    for (const Option& option : kOptions) {
      by_name.emplace(option.name, &option);
      if (!option.alias.empty()) by_name.emplace(option.alias, &option);
    }
    return by_name;
  }();
  const auto found = kByName.find(absl::AsciiStrToLower({name.data(), name.size()}));
  return found == kByName.end() ? nullptr : found->second;
}

}  // namespace cloakroom
