#include "redis_compat/server/server_options.h"

#include <algorithm>

#include "redis_compat/cluster/cluster_node.h"
#include "redis_compat/command/args.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/config/cluster_secrets.h"
#include "redis_compat/config/cluster_settings.h"
#include "redis_compat/config/config_file.h"
#include "redis_compat/config/config_rewrite.h"
#include "redis_compat/config/tls_settings.h"
#include "redis_compat/connections/listening/file_limit.h"
#include "redis_compat/events/key_events.h"
#include "redis_compat/server/account_keeper.h"
#include "redis_compat/server/server_replication.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr std::string_view kSecretFile = "cluster-secret-file";
// The name of both the keyspace events option and its cluster-wide setting.
constexpr std::string_view kEventsOption = "notify-keyspace-events";

/// Returns all flags of notify-keyspace-events. As in Redis, CONFIG GET omits `n` when `A` is set,
/// although `A` does not include it.
std::string EventsOf(const Config& config) {
  const uint32_t classes = config.settings().event_classes;
  const uint32_t hidden = classes & BitOf(EventClass::kNew);
  return EventClassLetters(classes & ~hidden) + EventClassLetters(hidden);
}

bool Names(const std::vector<std::pair<std::string, std::string>>& settings,
           std::string_view option) {
  return std::any_of(settings.begin(), settings.end(), [option](const auto& setting) {
    return EqualsIgnoreCase(setting.first, option);
  });
}

/// Reads the cluster secrets only if CONFIG SET names cluster-secret-file, so that a bad file
/// cannot make other options fail. An empty result means that the secrets stay unchanged.
Result<std::vector<std::string>> ReadNewSecrets(
    const std::vector<std::pair<std::string, std::string>>& settings, const Settings& changed) {
  if (!changed.cluster.enabled || !Names(settings, kSecretFile)) return {};
  if (changed.cluster.secret_file.empty())
    return Fail(
        Code::kInvalid,
        "CONFIG SET failed (possibly related to argument '{}') - the secret cannot be removed from "
        "a running node. Leave the option out of the configuration and restart it",
        kSecretFile);
  Result<std::vector<std::string>> secrets = ReadClusterSecrets(changed.cluster.secret_file);
  if (secrets) return secrets;
  return Fail(Code::kInvalid, "CONFIG SET failed (possibly related to argument '{}') - {}",
              kSecretFile, secrets.error().message);
}

/// Returns the name of the first TLS option in `settings`, or "" if there is none.
std::string_view FirstOfTls(const std::vector<std::pair<std::string, std::string>>& settings) {
  for (const auto& [name, value] : settings)
    if (EqualsIgnoreCase(std::string_view(name).substr(0, 4), "tls-")) return name;
  return {};
}

}  // namespace

Result<JobId> ServerOptions::Set(const std::vector<std::pair<std::string, std::string>>& values) {
  Config changed = config_;
  TRY_VOID(changed.Set(values));
  if (const Result<void> fits = changed.CheckTestMode(); !fits)
    return Fail(Code::kInvalid, "CONFIG SET failed - {}", fits.error().message);
  // A tool may read an empty requirepass and write it back. That must not remove the default
  // account's password.
  const std::string password = changed.settings().required_password;
  const bool sets_password = Names(values, "requirepass") &&
                             (!password.empty() || !config_.settings().required_password.empty());
  if (sets_password && parts_.users.IsShared(kDefaultUser))
    return Fail(Code::kInvalid,
                "CONFIG SET failed (possibly related to argument 'requirepass') - the default "
                "account is shared by all nodes of this cluster. Change it with ACL SETUSER");
  TRY(const std::vector<std::string> secrets, ReadNewSecrets(values, changed.settings()));
  std::optional<TlsChange> tls;
  if (const std::string_view name = FirstOfTls(values); !name.empty()) {
    Result<TlsChange> prepared = PrepareTls(changed.settings());
    if (!prepared)
      return Fail(Code::kInvalid, "CONFIG SET failed (possibly related to argument '{}') - {}",
                  name, prepared.error().message);
    tls = *std::move(prepared);
  }
  if (parts_.cluster != nullptr)
    if (const Result<void> fits = CheckClusterSettings(changed.settings()); !fits)
      return Fail(Code::kInvalid, "CONFIG SET failed - {}", fits.error().message);
  if (changed.settings().clients_max != config_.settings().clients_max) {
    TRY(const FileCapacity capacity, ReserveFiles(env_.process, changed.settings()));
    if (capacity.clients < changed.settings().clients_max)
      return Fail(Code::kInvalid,
                  "CONFIG SET failed (possibly related to argument 'maxclients') - The "
                  "operating system is not able to handle the specified number of "
                  "clients, try with {}",
                  capacity.clients);
  }
  JobId job = kNoJob;
  if (parts_.cluster != nullptr) {
    if (Names(values, kEventsOption)) {
      TRY(job, ShareEvents(EventsOf(changed)));
    }
    TRY_VOID(parts_.cluster->SetSecrets(secrets));
    parts_.cluster->SetOptions(changed.settings());
  }
  if (tls) env_.tls->Use(std::move(tls->certificates));
  if (tls && tls->listeners) parts_.listeners.ReplaceTls(*std::move(tls->listeners));
  config_ = std::move(changed);
  if (sets_password) parts_.users.Require(password);
  changed_();
  return job;
}

/// Whether this node is a member of its cluster, and so can share notify-keyspace-events.
bool ServerOptions::MayShareEvents() const {
  const Topology* const topology = parts_.cluster->topology();
  return topology != nullptr && topology->Find(parts_.cluster->self()) != nullptr;
}

/// Proposes the keyspace event flags to the cluster. Returns kNoJob if they cannot be shared yet,
/// in which case they apply only to this node until they can.
Result<JobId> ServerOptions::ShareEvents(const std::string& letters) {
  if (EventsOfCluster() == nullptr && !MayShareEvents()) {
    own_events_.reset();
    offers_events_ = true;
    return kNoJob;
  }
  // Reuse a pending proposal, because all instances of an application may set the option at once.
  if (IsSharing() && EventsOf(config_) == letters) return sharing_;
  const Result<JobId> job = parts_.cluster->requests().SetEverywhere(kEventsOption, letters);
  if (!job)
    return Fail(Code::kUnavailable,
                "CONFIG SET failed (possibly related to argument '{}') - it applies to the whole "
                "cluster, and {}",
                kEventsOption, job.error().message);
  if (!own_events_) own_events_ = EventsOf(config_);
  return sharing_ = *job;
}

/// Returns the cluster-wide notify-keyspace-events, or nullptr if it is unset or this node is not
/// in a cluster.
const std::string* ServerOptions::EventsOfCluster() const {
  const Topology* const topology = parts_.cluster == nullptr ? nullptr : parts_.cluster->topology();
  if (topology == nullptr || topology->Find(parts_.cluster->self()) == nullptr) return nullptr;
  const auto found = topology->settings.find(std::string(kEventsOption));
  return found == topology->settings.end() ? nullptr : &found->second;
}

bool ServerOptions::IsSharing() const {
  return sharing_ != kNoJob && !parts_.jobs.OutcomeOf(sharing_);
}

bool ServerOptions::FollowCluster() {
  if (IsSharing()) return false;
  sharing_ = kNoJob;
  std::optional<std::string> letters = std::exchange(own_events_, std::nullopt);
  if (const std::string* const agreed = EventsOfCluster()) {
    letters = *agreed;
    offers_events_ = false;
  } else if (offers_events_ && !letters && MayShareEvents()) {
    static_cast<void>(ShareEvents(EventsOf(config_)));  // the next call retries a failed proposal
  }
  if (!letters || letters == EventsOf(config_)) return false;
  // Ignore a value with flags that only a newer version understands.
  if (!config_.Set({{std::string(kEventsOption), *letters}})) return false;
  Log(LogLevel::kNotice, "{} is \"{}\", as set for the whole cluster", kEventsOption, *letters);
  return true;
}

/// Performs every step of a TLS reconfiguration that can fail. The files are reread even if their
/// paths are unchanged.
Result<ServerOptions::TlsChange> ServerOptions::PrepareTls(const Settings& changed) {
  const Settings& now = settings();
  if (env_.tls == nullptr)
    return Fail(Code::kUnavailable, "this server cannot open outgoing connections");
  if (HasOnlyTls(changed) != HasOnlyTls(now))
    return Fail(Code::kInvalid,
                "with port 0, tls-port decides whether unencrypted traffic is allowed. Only a "
                "restart turns it on or off");
  TRY_VOID(CheckTlsSettings(changed));
  if (parts_.cluster != nullptr && (ClusterPortOf(changed) != ClusterPortOf(now) ||
                                    ClusterClientPortOf(changed) != ClusterClientPortOf(now)))
    return Fail(Code::kInvalid,
                "that would move cluster-port or cluster-client-port, which needs a restart");
  TlsChange change;
  TRY(change.certificates, env_.tls->Load(changed));
  if (changed.tls.port != now.tls.port) {
    TRY(change.listeners, parts_.listeners.OpenTls(changed));
  }
  return change;
}

Result<void> ServerOptions::Rewrite() {
  if (file_.empty()) return Fail(Code::kUnavailable, "The server is running without a config file");
  TRY(const std::string old_text, ReadConfigFile(file_));
  TRY(const std::string text,
      RewriteConfigText(old_text, config_, parts_.users.accounts().users()));
  TRY_VOID(ReplaceFile(file_, text));
  saved_copy_out_ = settings().copy_out;
  return parts_.replication.RecordConfigured(settings().replica_of);
}

Result<void> ServerOptions::Listen() {
  const Settings& now = settings();
  if (!now.test_mode || MainPortOf(now) != 0 || !now.unix_socket.empty())
    return parts_.listeners.Open(
        now, parts_.cluster == nullptr ? uint16_t{0} : ClusterClientPortOf(now));
  TRY(const uint16_t port, parts_.listeners.OpenFreePort(now));
  return config_.Direct(std::vector<std::string>{"port", std::to_string(port)});
}

Result<void> ServerOptions::LowerClientsMax() {
  const uint32_t clients = settings().clients_max;
  TRY(const FileCapacity capacity, ReserveFiles(env_.process, settings()));
  if (capacity.clients == clients) return {};
  Log(LogLevel::kWarning,
      "You requested maxclients of {} requiring at least {} max file descriptors. Current maximum "
      "open files is {}. maxclients has been reduced to {} to compensate for low ulimit. If you "
      "need higher maxclients increase 'ulimit -n'.",
      clients, capacity.wanted, capacity.files, capacity.clients);
  return config_.Set({{"maxclients", std::to_string(capacity.clients)}});
}

}  // namespace cloakroom
