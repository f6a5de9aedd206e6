#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/log.h"
#include "store/env/network.h"
#include "store/persistence/persistence.h"
#include "store/shard/evictor.h"

namespace cloakroom {

/// The client-output-buffer-limit for one client class. 0: no limit.
struct OutputLimit {
  uint64_t hard_bytes = 0;
  uint64_t soft_bytes = 0;
  int64_t soft_seconds = 0;
  friend bool operator==(const OutputLimit&, const OutputLimit&) = default;
};

/// The `supervised` option: which service manager to notify. kAuto checks the environment.
enum class Supervision : uint8_t { kUpstart, kSystemd, kAuto, kNone };

/// The cluster-* options.
struct ClusterSettings {
  bool enabled = false;
  std::vector<PeerAddress> join;     // seed nodes, by their cluster ports
  uint16_t port = 0;                 // the port for other nodes; 0: see ClusterPortOf
  uint16_t client_port = 0;          // the cluster-aware port; 0: see ClusterClientPortOf
  std::string secret_file;           // the file for ReadClusterSecrets, if any
  std::string announce_ip;           // the address to advertise; empty: not set
  std::string announce_hostname;     // advertised instead of the address
  uint16_t announce_port = 0;        // the advertised client port; 0: the listening port
  uint16_t announce_tls_port = 0;    // replaces `announce_port` for TLS clients
  uint16_t announce_bus_port = 0;    // the advertised cluster port; 0: the listening port
  std::string zone;                  // the node's availability zone
  bool no_failover = false;          // elections prefer other replicas
  bool witness = false;              // the node votes, but stores no data
  bool standby = false;              // the node joins as a standby
  uint32_t replicas = 1;             // replicas per shard in a new cluster
  uint32_t shards = 0;               // a new cluster's shard limit; 0: unlimited
  uint64_t migration_bandwidth = 0;  // bytes per second for slot migration; 0: no limit
};

/// A certificate and its key. Empty if not configured.
struct TlsIdentity {
  std::string cert_file;
  std::string key_file;
  std::string key_password;
};

/// The tls-* options. An empty string means unset. See tls_settings.h for derived values.
struct TlsSettings {
  enum class AuthClients : uint8_t { kNo, kYes, kOptional };
  /// Which field of a client certificate names the account.
  enum class UserFrom : uint8_t { kOff, kCommonName, kUri };

  uint16_t port = 0;  // 0 disables the TLS port
  bool replication = false;
  bool cluster = false;
  TlsIdentity own;
  TlsIdentity as_client;  // the identity for outgoing connections; defaults to `own`
  std::string ca_file;
  std::string ca_folder;
  std::string dh_file;
  AuthClients auth_clients = AuthClients::kYes;
  UserFrom user_from = UserFrom::kOff;
  std::string protocols;
  std::string ciphers;
  std::string cipher_suites;
  bool prefers_own_ciphers = false;
  bool resumes = false;  // the tls-session-caching option
  uint32_t sessions_max = 0;
  uint32_t session_s = 0;
  uint32_t reload_s = 0;  // tls-auto-reload-interval; 0: never
};

/// All options in typed form. The defaults are in config_options.cc, so a default-constructed
/// Settings is not valid. Use Config::settings().
struct Settings {
  /// Addresses to listen on: "127.0.0.1", "::1", "*" for all of IPv4, "::*" for all of IPv6. A
  /// leading "-" marks an address as optional. Empty: no TCP.
  std::vector<std::string> bind;
  uint16_t port = 0;  // 0 disables unencrypted TCP
  TlsSettings tls;
  int tcp_backlog = 0;
  std::string unix_socket;              // an empty path disables the Unix socket
  uint32_t unix_socket_mode = 0;        // 0 leaves the socket's mode to the umask
  std::string unix_socket_group;        // defaults to the process's group
  std::vector<std::string> admin_bind;  // addresses for admin-port, in the form of `bind`
  uint16_t admin_port = 0;              // metrics and health over HTTP; 0: off
  std::string admin_socket;             // a Unix socket that serves the admin pages; empty: none
  int tcp_keepalive_s = 0;              // 0 disables TCP keepalive
  int timeout_s = 0;                    // idle clients are closed after this time; 0: never
  uint32_t clients_max = 0;
  uint32_t databases = 0;
  std::string required_password;  // the requirepass option, if set
  std::string acl_file;           // the path of the ACL file, if any
  uint32_t denials_logged_max = 128;
  bool new_users_have_channels = false;  // the acl-pubsub-default option
  bool protected_mode = false;
  std::string_view redis_version;  // the full version number that clients see

  LogLevel log_level = LogLevel::kNotice;
  std::string log_file;   // an empty path means standard output
  std::string audit_log;  // an empty path disables the audit log
  std::string dir;        // the working directory of the process
  bool syslog = false;    // log lines also go to syslog
  std::string syslog_ident;
  uint32_t syslog_facility = 0;  // 0: user; 1 to 8: local0 to local7
  bool daemonize = false;
  Supervision supervision = Supervision::kNone;
  std::string pid_file;
  int shutdown_timeout_s = 0;
  bool test_mode = false;  // disables disk and replication, and enables TEST.*
  int parent_pid = 0;      // the server ends with this process; 0: none

  Persistence::Options persistence;
  std::string dump_file;  // dbfilename: written by BGSAVE, and imported if `dir` is empty
  std::string redis_log;  // appendfilename: the Redis log to import if `dir` is empty
  bool import_skips_other_types = false;
  bool dumps_for_valkey = false;     // the rdb-dialect option
  bool dumps_new_listpacks = false;  // the rdb-stream-form option
  std::string backup_dir;            // where BACKUP writes

  uint64_t bulk_bytes_max = 0;          // the proto-max-bulk-len option
  uint64_t query_buffer_bytes_max = 0;  // the client-query-buffer-limit option
  OutputLimit output_limit_normal;
  OutputLimit output_limit_replica;
  OutputLimit output_limit_pubsub;

  uint64_t memory_bytes_max = 0;  // the maxmemory option; 0 means no limit
  int64_t key_memory_max = 0;     // maxmemory-keys: bytes, or a negated percentage; 0: off
  Evictor::Options eviction;  // maxmemory-policy, -evict-anonymous, -samples, -eviction-tenacity
  uint32_t lfu_log_factor = 0;
  uint32_t lfu_decay_minutes = 0;    // the lfu-decay-time option
  uint32_t compress_after_s = 0;     // 0 disables compression
  int64_t clients_memory_max = 0;    // maxmemory-clients: bytes, or a negated percentage; 0: off
  bool clients_memory_auto = false;  // maxmemory-clients auto

  uint32_t event_classes = 0;  // notify-keyspace-events: bits of EventClass

  int64_t slow_log_threshold_us = 0;  // a negative value disables the slow log
  int64_t latency_threshold_ms = 0;   // latency-monitor-threshold; 0: off
  TimeMs busy_reply_ms = 0;
  uint64_t script_bytes_max = 0;
  uint64_t slow_log_entries_max = 0;
  uint64_t tracked_keys_max = 0;

  uint32_t hash_compact_entries_max = 0;
  uint32_t hash_compact_value_bytes_max = 0;
  uint32_t set_intset_entries_max = 0;
  uint32_t sorted_compact_entries_max = 0;
  uint32_t sorted_compact_member_bytes_max = 0;
  int hz = 0;
  uint32_t poll_pause_us = 0;
  uint64_t backlog_bytes_max = 0;  // the repl-backlog-size option
  std::optional<PeerAddress> replica_of;
  std::string primary_user;      // the masteruser option
  std::string primary_password;  // the masterauth option
  int replication_timeout_s = 0;
  int replicas_min = 0;  // min-replicas-to-write; 0: writes need no replicas
  int replicas_lag_max_s = 0;
  // replica-max-lag: a replica that lags more than this rejects reads; 0: no limit
  int replica_lag_max_ms = 0;
  int apply_delay_s = 0;            // the replica-apply-delay option
  std::string announce_host;        // the replica-announce-ip option
  bool replica_reads = false;       // in a cluster, each node serves reads locally
  bool serves_stale = true;         // the replica-serve-stale-data option
  std::string copy_out;             // the Redis to copy to; empty: none
  uint16_t announce_port = 0;       // port that replicas announce; 0: the port they listen on
  uint32_t replica_priority = 100;  // 0: never promote this replica
  ClusterSettings cluster;
};

}  // namespace cloakroom
