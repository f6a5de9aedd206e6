// The options of a server: CONFIG, and who is told when one changes.

#include <algorithm>
#include <string>
#include <utility>

#include "redis_compat/clients/file_limit.h"
#include "redis_compat/command/latency.h"
#include "redis_compat/config/cluster_secrets.h"
#include "redis_compat/config/cluster_settings.h"
#include "redis_compat/config/config_file.h"
#include "redis_compat/config/config_rewrite.h"
#include "redis_compat/config/tls_settings.h"
#include "redis_compat/server/server.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr std::string_view kSecretFile = "cluster-secret-file";

bool Names(const std::vector<std::pair<std::string, std::string>>& settings,
           std::string_view option) {
  return std::any_of(settings.begin(), settings.end(), [option](const auto& setting) {
    return EqualsIgnoreCase(setting.first, option);
  });
}

/// About how much memory the tables can have: under maxmemory, or else on this machine.
size_t TableBytesMax(const Settings& settings, const Process& process) {
  constexpr size_t kOutsideBytes = 4 << 20;
  size_t limit = settings.memory_bytes_max;
  if (limit == 0) limit = process.CgroupMemoryBytes() / 4 * 3;
  if (limit == 0) limit = process.SystemMemoryBytes() / 4 * 3;
  return limit - std::min(limit / 2, kOutsideBytes);
}

/// Reads the secrets of a cluster's node if `settings` name their file. No other option fails
/// because of that file.
///   returns  the secrets; none: they stay as they are
Result<std::vector<std::string>> ReadNewSecrets(
    const std::vector<std::pair<std::string, std::string>>& settings, const Settings& changed) {
  if (!changed.cluster.enabled || !Names(settings, kSecretFile)) return {};
  if (changed.cluster.secret_file.empty())
    return Fail(
        Code::kInvalid,
        "CONFIG SET failed (possibly related to argument '{}') - a node cannot do without its "
        "secret while it runs. Leave the option out of the configuration and restart it",
        kSecretFile);
  Result<std::vector<std::string>> secrets = ReadClusterSecrets(changed.cluster.secret_file);
  if (secrets) return secrets;
  return Fail(Code::kInvalid, "CONFIG SET failed (possibly related to argument '{}') - {}",
              kSecretFile, secrets.error().message);
}

/// The first option of TLS among `settings`. Empty: there is none.
std::string_view FirstOfTls(const std::vector<std::pair<std::string, std::string>>& settings) {
  for (const auto& [name, value] : settings)
    if (EqualsIgnoreCase(std::string_view(name).substr(0, 4), "tls-")) return name;
  return {};
}

}  // namespace

std::optional<std::string> Server::ConfigGet(std::string_view name) const {
  return config_.Get(name);
}

void Server::ConfigForEach(
    FunctionRef<void(std::string_view name, const std::string& value)> visit) const {
  config_.ForEach(visit);
}

Result<void> Server::ConfigSet(const std::vector<std::pair<std::string, std::string>>& settings) {
  Config changed = config_;
  TRY_VOID(changed.Set(settings));
  // A tool that sets the empty requirepass which it has read must not remove a user's password.
  const std::string password = changed.settings().required_password;
  const bool sets_password = Names(settings, "requirepass") &&
                             (!password.empty() || !config_.settings().required_password.empty());
  if (sets_password && account_keeper_.IsShared(kDefaultUser))
    return Fail(Code::kInvalid,
                "CONFIG SET failed (possibly related to argument 'requirepass') - the default user "
                "is the same in all nodes of this cluster. Change it with ACL SETUSER");
  TRY(const std::vector<std::string> secrets, ReadNewSecrets(settings, changed.settings()));
  std::optional<TlsChange> tls;
  if (const std::string_view name = FirstOfTls(settings); !name.empty()) {
    Result<TlsChange> prepared = PrepareTls(changed.settings());
    if (!prepared)
      return Fail(Code::kInvalid, "CONFIG SET failed (possibly related to argument '{}') - {}",
                  name, prepared.error().message);
    tls = *std::move(prepared);
  }
  if (cluster_ != nullptr)
    if (const Result<void> fits = CheckClusterSettings(changed.settings()); !fits)
      return Fail(Code::kInvalid, "CONFIG SET failed - {}", fits.error().message);
  if (changed.settings().clients_max != config_.settings().clients_max) {
    TRY(const FileRoom room, MakeFileRoom(env_.process, changed.settings()));
    if (room.clients < changed.settings().clients_max)
      return Fail(Code::kInvalid,
                  "CONFIG SET failed (possibly related to argument 'maxclients') - The "
                  "operating system is not able to handle the specified number of "
                  "clients, try with {}",
                  room.clients);
  }
  if (cluster_ != nullptr) {
    TRY_VOID(cluster_->SetSecrets(secrets));
    cluster_->SetOptions(changed.settings());
  }
  if (tls) env_.tls->Use(std::move(tls->certificates));
  if (tls && tls->listeners) tls_listeners_ = *std::move(tls->listeners);
  config_ = std::move(changed);
  if (sets_password) account_keeper_.Require(password);
  ApplyOptions();
  login_key_.EnsureKey();
  return {};
}

/// Does all of a change of TLS that can fail. The files are read again even if their names stay.
Result<Server::TlsChange> Server::PrepareTls(const Settings& changed) {
  const Settings& now = settings();
  if (env_.tls == nullptr) return Fail(Code::kUnavailable, "this server has no network for that");
  if (HasOnlyTls(changed) != HasOnlyTls(now))
    return Fail(Code::kInvalid,
                "with port 0, tls-port decides whether anything is spoken in the clear. Only a "
                "restart turns it on or off");
  TRY_VOID(CheckTlsSettings(changed));
  if (cluster_ != nullptr && (ClusterPortOf(changed) != ClusterPortOf(now) ||
                              ClusterClientPortOf(changed) != ClusterClientPortOf(now)))
    return Fail(Code::kInvalid,
                "that would move cluster-port or cluster-client-port, which needs a restart");
  TlsChange change;
  TRY(change.certificates, env_.tls->Load(changed));
  if (changed.tls.port != now.tls.port) {
    TRY(change.listeners, ListenAtTlsPort(changed));
  }
  return change;
}

Result<void> Server::ConfigRewrite() {
  if (config_file_.empty())
    return Fail(Code::kUnavailable, "The server is running without a config file");
  TRY(const std::string old_text, ReadConfigFile(config_file_));
  TRY(const std::string text, RewriteConfigText(old_text, config_, accounts_.users()));
  TRY_VOID(ReplaceFile(config_file_, text));
  return replication_ == nullptr ? Result<void>()
                                 : replication_->NoteConfigured(settings().replica_of);
}

/// Lowers maxclients to what the system's limit of open files allows, as Redis does.
Result<void> Server::LowerClientsMax() {
  const uint32_t clients = settings().clients_max;
  TRY(const FileRoom room, MakeFileRoom(env_.process, settings()));
  if (room.clients == clients) return {};
  Log(LogLevel::kWarning,
      "You requested maxclients of {} requiring at least {} max file descriptors. Current maximum "
      "open files is {}. maxclients has been reduced to {} to compensate for low ulimit. If you "
      "need higher maxclients increase 'ulimit -n'.",
      clients, room.wanted, room.files, room.clients);
  return config_.Set({{"maxclients", std::to_string(room.clients)}});
}

/// Hands the options to those who do not read them from settings() whenever they need one.
void Server::ApplyOptions() {
  const Settings& now = settings();
  SetLogLevel(now.log_level);
  PackedLimits& packed = shard_.keys().packed_limits();
  packed.hash_entries_max = now.hash_packed_entries_max;
  packed.hash_value_bytes_max = now.hash_packed_value_bytes_max;
  packed.set_intset_entries_max = now.set_intset_entries_max;
  env_.scheduler.SetPollPause(now.poll_pause_us);
  if (persistence_ != nullptr) persistence_->SetOptions(now.persistence);
  if (replication_ != nullptr) replication_->SetOptions(ReplicationOptions());
  if (redis_ != nullptr) redis_->SetAuth(now);
  accounts_.log().set_items_max(now.denials_logged_max);
  dispatcher_.SetEventClasses(now.event_classes);
  dispatcher_.meter().latency_events().set_threshold_ms(now.latency_threshold_ms);
  ApplyMemoryOptions();
}

void Server::ApplyMemoryOptions() {
  const Settings& now = settings();
  const bool changed =
      now.memory_bytes_max != 0 && (now.memory_bytes_max != shard_.budget().limit());
  const EvictionPolicy policy = now.eviction.policy;
  Shard::MemoryOptions memory;
  memory.limit_bytes = now.memory_bytes_max;
  memory.eviction = now.eviction;
  memory.access = {.counts_uses = policy == EvictionPolicy::kVolatileLfu ||
                                  policy == EvictionPolicy::kAllKeysLfu,
                   .log_factor = now.lfu_log_factor,
                   .decay_minutes = now.lfu_decay_minutes};
  if (now.pack_after_s != 0) memory.compress.idle_ms = TimeMs{now.pack_after_s} * 1000;
  memory.compress.table_bytes_max = TableBytesMax(now, env_.process);
  memory.compress.offload = [this](std::function<void()> work) {
    env_.scheduler.Offload(std::move(work));
  };
  // The first job starts the threads. That takes the loop longer than a slice of packing may.
  if (memory.compress.idle_ms) memory.compress.offload([] {});
  shard_.SetMemoryOptions(memory);
  memory_meter_.Measure();
  if (changed && shard_.budget().IsOver())
    Log(LogLevel::kWarning,
        "maxmemory is {} bytes, and {} are in use already: as maxmemory-policy says, entries will "
        "be evicted or writes refused.",
        now.memory_bytes_max, shard_.budget().Counted());
}

Replication::Options Server::ReplicationOptions() const {
  const Settings& now = settings();
  Replication::Options options;
  // The link between two nodes of a cluster has proven who they are.
  if (cluster_ == nullptr) options.auth = {now.primary_user, now.primary_password};
  if (!options.auth.password.empty())
    options.auth_mark = PasswordMark(std::vector{PasswordHash(options.auth.password)});
  options.password_mark = PasswordMark(accounts_.default_user().passwords.hashes);
  if (!accounts_.default_user().is_on) options.password_mark = kSeveralPasswords;
  options.host = now.announce_host;
  const uint16_t own_port = cluster_ == nullptr ? ReplicationPortOf(now) : MainPortOf(now);
  options.port = now.announce_port != 0 ? now.announce_port : own_port;
  options.backlog_bytes_max = now.backlog_bytes_max;
  options.timeout_ms = TimeMs{now.replication_timeout_s} * 1000;
  options.apply_delay_ms = TimeMs{now.apply_delay_s} * 1000;
  options.image_bytes_max =
      now.output_limit_replica.hard_bytes == 0 ? SIZE_MAX : now.output_limit_replica.hard_bytes;
  return options;
}

}  // namespace cloakroom
