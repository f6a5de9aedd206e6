#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "store/base/log.h"
#include "store/env/network.h"
#include "store/persistence/persistence.h"
#include "store/shard/evictor.h"

namespace cloakroom {

/// A class of client-output-buffer-limit. 0: no limit.
struct OutputLimit {
  uint64_t hard_bytes = 0;
  uint64_t soft_bytes = 0;
  int64_t soft_seconds = 0;
  friend bool operator==(const OutputLimit&, const OutputLimit&) = default;
};

/// Who is told that the server is ready: option supervised. kAuto: the environment says it.
enum class Supervision : uint8_t { kUpstart, kSystemd, kAuto, kNone };

/// The options of a cluster's node.
struct ClusterSettings {
  bool enabled = false;
  std::vector<PeerAddress> join;   // nodes of the cluster, where other nodes reach them
  uint16_t port = 0;               // for other nodes; 0: see ClusterPortOf
  uint16_t client_port = 0;        // for cluster-aware clients; 0: see ClusterClientPortOf
  std::string secret_file;         // see ReadClusterSecrets; empty: none
  std::string announce_ip;         // where others reach this node; empty: not told
  std::string announce_hostname;   // a name that is told in place of the address
  uint16_t announce_port = 0;      // for cluster-aware clients; 0: the one that listens
  uint16_t announce_tls_port = 0;  // in place of announce_port, for clients with TLS
  uint16_t announce_bus_port = 0;  // for other nodes; 0: the one that listens
  std::string zone;                // see TopologyNode::zone
  bool no_failover = false;        // see TopologyNode::no_failover
  bool witness = false;            // the node votes, but keeps no data
  uint32_t replicas = 1;           // of each shard of a new cluster: see ShardRules
  uint32_t shards = 0;  // at most so many in a new cluster; 0: as many as there are nodes for
  uint64_t migration_bandwidth = 0;  // bytes a second for slots that move; 0: no limit
};

/// A certificate and its key. Empty: there is none.
struct TlsIdentity {
  std::string cert_file;
  std::string key_file;
  std::string key_password;
};

/// The options tls-*. tls_settings.h says what follows from them. An empty text is not set.
struct TlsSettings {
  enum class AuthClients : uint8_t { kNo, kYes, kOptional };
  /// Which name in the certificate of a client is that of its user.
  enum class UserFrom : uint8_t { kOff, kCommonName, kUri };

  uint16_t port = 0;  // 0: none
  bool replication = false;
  bool cluster = false;
  TlsIdentity own;
  TlsIdentity as_client;  // for connections that the server makes; none: `own`
  std::string ca_file;
  std::string ca_folder;
  std::string dh_file;
  AuthClients auth_clients = AuthClients::kYes;
  UserFrom user_from = UserFrom::kOff;
  std::string protocols;
  std::string ciphers;
  std::string cipher_suites;
  bool prefers_own_ciphers = false;
  bool resumes = false;  // tls-session-caching
  uint32_t sessions_max = 0;
  uint32_t session_s = 0;
  uint32_t reload_s = 0;  // tls-auto-reload-interval; 0: never
};

/// The options in the types that the server uses. config_options.cc has a row for each option, with
/// the default and the field that it sets. So a new Settings is not valid, but Config::settings()
/// is.
struct Settings {
  /// Addresses to listen on: "127.0.0.1", "::1", "*" for all of IPv4, "::*" for all of IPv6. An
  /// address that begins with "-" may be unavailable. Empty: no TCP.
  std::vector<std::string> bind;
  uint16_t port = 0;  // 0: no TCP in the clear
  TlsSettings tls;
  int tcp_backlog = 0;
  std::string unix_socket;              // empty: none
  uint32_t unix_socket_mode = 0;        // 0: the umask decides
  std::string unix_socket_group;        // empty: that of the process
  std::vector<std::string> admin_bind;  // where admin-port listens; as `bind`
  uint16_t admin_port = 0;              // metrics and health over HTTP; 0: off
  std::string admin_socket;  // the path of a unix socket with the same pages; empty: none
  int tcp_keepalive_s = 0;   // 0: off
  int timeout_s = 0;         // idle clients are closed after this time; 0: never
  uint32_t clients_max = 0;
  uint32_t databases = 0;
  std::string required_password;  // requirepass; empty: there is none
  std::string acl_file;           // empty: there is none
  uint32_t denials_logged_max = 128;
  bool new_users_have_channels = false;  // acl-pubsub-default
  bool protected_mode = false;

  LogLevel log_level = LogLevel::kNotice;
  std::string log_file;  // empty: standard output
  std::string dir;       // the working directory of the process
  bool syslog = false;   // log lines also go to syslog
  std::string syslog_ident;
  uint32_t syslog_facility = 0;  // 0: user; 1 to 8: local0 to local7
  bool daemonize = false;
  Supervision supervision = Supervision::kNone;
  std::string pid_file;
  int shutdown_timeout_s = 0;

  Persistence::Options persistence;
  std::string dump_file;  // dbfilename: what BGSAVE writes, and an empty directory imports
  std::string redis_log;  // appendfilename: the Redis log to import if `dir` is empty
  bool import_skips_other_types = false;
  bool dumps_for_valkey = false;  // rdb-dialect
  std::string backup_dir;         // where BACKUP writes

  uint64_t bulk_bytes_max = 0;          // proto-max-bulk-len
  uint64_t query_buffer_bytes_max = 0;  // client-query-buffer-limit
  OutputLimit output_limit_normal;
  OutputLimit output_limit_replica;
  OutputLimit output_limit_pubsub;

  uint64_t memory_bytes_max = 0;  // maxmemory; 0: no limit
  Evictor::Options eviction;      // maxmemory-policy, -samples, -eviction-tenacity
  uint32_t lfu_log_factor = 0;
  uint32_t lfu_decay_minutes = 0;    // lfu-decay-time
  uint32_t pack_after_s = 0;         // 0: never
  int64_t clients_memory_max = 0;    // maxmemory-clients: bytes, or minus a percentage; 0: no limit
  bool clients_memory_auto = false;  // maxmemory-clients auto

  uint32_t event_classes = 0;  // notify-keyspace-events: bits of EventClass

  int64_t slow_log_threshold_us = 0;  // negative: no slow log
  int64_t latency_threshold_ms = 0;   // latency-monitor-threshold; 0: off
  TimeMs busy_reply_ms = 0;
  uint64_t script_bytes_max = 0;
  uint64_t slow_log_entries_max = 0;
  uint64_t tracked_keys_max = 0;

  uint32_t hash_packed_entries_max = 0;
  uint32_t hash_packed_value_bytes_max = 0;
  uint32_t set_intset_entries_max = 0;
  uint32_t sorted_packed_entries_max = 0;
  uint32_t sorted_packed_member_bytes_max = 0;
  int hz = 0;
  uint32_t poll_pause_us = 0;
  uint64_t backlog_bytes_max = 0;  // repl-backlog-size
  std::optional<PeerAddress> replica_of;
  std::string primary_user;      // masteruser
  std::string primary_password;  // masterauth
  int replication_timeout_s = 0;
  int replicas_min = 0;  // min-replicas-to-write; 0: writes need no replicas
  int replicas_lag_max_s = 0;
  // replica-max-lag: a replica that is further behind refuses reads; 0: never
  int replica_lag_max_ms = 0;
  int apply_delay_s = 0;            // replica-apply-delay
  std::string announce_host;        // replica-announce-ip
  bool replica_reads = false;       // in a cluster, each node answers reads itself
  bool serves_stale = true;         // replica-serve-stale-data
  std::string copy_out;             // the Redis to copy to; empty: none
  uint16_t announce_port = 0;       // port that replicas announce; 0: the port they listen on
  uint32_t replica_priority = 100;  // 0: the replica shall not become the primary
  ClusterSettings cluster;
};

}  // namespace cloakroom
