#include "redis_compat/server/account_keeper.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "redis_compat/acl/account_file.h"
#include "redis_compat/config/config_file.h"
#include "redis_compat/config/config_text.h"
#include "store/base/coding.h"
#include "store/base/log.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/state_file.h"

namespace cloakroom {
namespace {

constexpr TimeMs kOfferAgainMs = 1000;
// Accounts may fill only half of the topology's maximum size, so that nodes can still join and fail
// over.
constexpr size_t kUsersBytesMax = 512 << 10;

/// The file that stores the cluster's accounts: the cluster id and topology version, followed by
/// length-prefixed names and rules.
StateFile SharedUsersFile(const std::string& directory) {
  return {.path = PathIn(directory, file_name::kClusterUsers), .magic = "CLOAKUSR"};
}

std::string SettingOfUser(std::string_view name) { return std::string(kUserSetting) += name; }

/// Checks that `changes` keep the cluster's accounts within their size limit, or at least do not
/// enlarge them.
Result<void> CheckUsersFit(const Topology& topology, const std::vector<SettingChange>& changes) {
  size_t before = 0;
  for (const auto& [name, rules] : topology.settings)
    if (name.starts_with(kUserSetting)) before += name.size() + rules.size();
  size_t after = before;
  for (const SettingChange& change : changes)
    after = after + change.to.size() + (change.from ? 0 : change.name.size()) -
            (change.from ? change.from->size() : 0);
  if (after <= std::max(before, kUsersBytesMax)) return {};
  return Fail(
      Code::kOutOfRange,
      "the names and rules of all accounts would have {} bytes, and the limit in a cluster is {}",
      after, kUsersBytesMax);
}

}  // namespace

AccountKeeper::AccountKeeper(const ServerEnv& env, ServerControl& server, Dispatcher& dispatcher,
                             const Config& config, const std::string& directory,
                             std::function<void()> changed)
    : clock_(env.clock),
      server_(server),
      dispatcher_(dispatcher),
      config_(config),
      directory_(directory),
      disk_(env.disk),
      changed_(std::move(changed)),
      accounts_(server, dispatcher.registry(), [this] { return dispatcher_.shard().steady(); }) {}

RuleContext AccountKeeper::rule_context() const {
  return {dispatcher_.registry(), config_.settings().new_users_have_channels};
}

void AccountKeeper::Apply(const AclUsers& changes, const ClientState& self) {
  accounts_.Change(changes, dispatcher_.services().pubsub(), self);
  changed_();
}

Result<void> AccountKeeper::Start(ClusterControl* cluster) {
  cluster_ = cluster;
  TRY(const AclUsers users,
      config_.settings().acl_file.empty() ? config_.FirstUsers() : ReadFile());
  Apply(users);
  if (cluster_ == nullptr) return {};
  first_users_ = users;
  TRY_VOID(required_password_.Start(config_.settings().required_password));
  TRY_VOID(LoadShared());
  FollowCluster();
  if (!shared_.empty()) WarnOfOverrides();
  return {};
}

/// Warns about local accounts that the cluster overrides. The check runs once, when the cluster's
/// accounts become known, which is after startup for a node that joins a cluster or creates one
/// from a backup.
void AccountKeeper::WarnOfOverrides() {
  for (const auto& [name, user] : std::exchange(first_users_, {})) {
    if (user == nullptr) continue;
    const bool is_own = name != kDefaultUser || config_.users().contains(name) ||
                        !config_.settings().required_password.empty();
    if (is_own && IsShared(name) && shared_.find(name)->second != user->Rules())
      Log(LogLevel::kWarning,
          "The cluster's definition of the account {} overrides this node's files. Use ACL "
          "SETUSER, ACL DELUSER or ACL LOAD to change it on all nodes",
          name);
  }
}

// The cluster's job completes after an iteration's commands, and FollowCluster runs before
// those of the next iteration. The resumed client therefore sees the new accounts.
Result<JobId> AccountKeeper::Change(const AclUsers& changes, const ClientState& self) {
  if (cluster_ == nullptr || cluster_->topology() == nullptr) {
    Apply(changes, self);
    return kNoJob;
  }
  if (self.multi.in_exec)
    return Fail(Code::kInvalid,
                "In a cluster, accounts cannot be changed inside a transaction, because all nodes "
                "must agree first");
  accounts_.RecordLineBreaks(changes);
  const Topology& topology = *cluster_->topology();
  if (!News(topology).empty())
    return Fail(Code::kVersionConflict, "the accounts were changed concurrently: try again");
  std::vector<SettingChange> settings;
  for (const auto& [name, user] : changes) {
    SettingChange& change = settings.emplace_back();
    change.name = SettingOfUser(name);
    if (const auto at = topology.settings.find(change.name); at != topology.settings.end())
      change.from = at->second;
    if (user != nullptr) change.to = user->Rules();
  }
  TRY_VOID(CheckUsersFit(topology, settings));
  return cluster_->requests().Exchange(std::move(settings));
}

void AccountKeeper::Housekeep(int64_t now_us) {
  FollowCluster();
  failed_logins_.LogSummary(now_us);
}

void AccountKeeper::Require(std::string_view password) {
  AclUser user = accounts_.default_user();
  user.Require(password);
  Apply({{std::string(kDefaultUser), std::make_shared<const AclUser>(std::move(user))}});
  if (cluster_ == nullptr) return;
  required_password_.RecordCommand(password);
  if (MayBlock()) required_password_.Save();
}

void AccountKeeper::UsePassword(const std::string& hash) {
  AclUser user = accounts_.default_user();
  user.needs_no_password = false;
  user.passwords = {{hash}};
  Apply({{std::string(kDefaultUser), std::make_shared<const AclUser>(std::move(user))}});
}

/// Whether files may be written now. While the disk is hung, that would freeze the node.
bool AccountKeeper::MayBlock() const {
  return server_.persistence.status().disk_state != DiskState::kHung;
}

// Loading and saving the ACL file.

Result<std::string> AccountKeeper::FilePath() const {
  const std::string& path = config_.settings().acl_file;
  if (path.empty())
    return Fail(Code::kUnavailable,
                "This Redis instance is not configured to use an ACL file. You may want to specify "
                "users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you "
                "have a Redis configuration file set) in order to store users in the Redis "
                "configuration.");
  return path.starts_with('/') ? path : directory_ + "/" + path;
}

Result<AclUsers> AccountKeeper::ReadFile() const {
  TRY(const std::string path, FilePath());
  const Result<std::string> text = ReadConfigFile(path);
  if (!text) return Fail(Code::kUnavailable, "Error loading ACLs: {}", text.error().message);
  std::vector<std::string_view> lines;
  for (std::string_view rest = *text; !rest.empty();) {
    const std::string_view line = NextLine(rest);
    if (const std::string_view fault = EncodingFault(line); !fault.empty())
      return Fail(Code::kInvalid, "{}:{}: {}", path, lines.size() + 1, fault);
    lines.push_back(Trimmed(line));
  }
  TRY(AclUsers changes, ReadUserLines(lines, path, rule_context()));
  const std::string& required = config_.settings().required_password;
  const auto line = changes.find(kDefaultUser);
  const bool leaves_password =
      line == changes.end() || (line->second->passwords.empty() && !required.empty());
  CompleteUsers(changes, required);
  // In a cluster, requirepass may be older than the account's password.
  if (has_joined_ && leaves_password && !accounts_.default_user().passwords.empty()) {
    AclUserPtr& loaded = changes.find(kDefaultUser)->second;
    AclUser user = *loaded;
    user.needs_no_password = false;
    user.passwords = accounts_.default_user().passwords;
    loaded = std::make_shared<const AclUser>(std::move(user));
  }
  for (const auto& [name, user] : accounts_.users()) {
    const auto [at, is_missing] = changes.try_emplace(name);
    if (!is_missing && at->second->Rules() == user->Rules()) changes.erase(at);
  }
  return changes;
}

Result<void> AccountKeeper::WriteFile() const {
  TRY(const std::string path, FilePath());
  std::string text;
  for (const auto& [name, user] : accounts_.users()) text += UserLine(name, *user) + "\n";
  return ReplaceFile(path, text);
}

// Sharing accounts across the cluster.

/// Returns the account definitions in `topology` that this node has not applied yet.
AccountKeeper::Rules AccountKeeper::News(const Topology& topology) const {
  Rules news;
  if (topology.cluster == shared_by_ && topology.version < shared_version_) return news;
  for (auto at = topology.settings.lower_bound(std::string(kUserSetting));
       at != topology.settings.end() && at->first.starts_with(kUserSetting); ++at) {
    const std::string name = at->first.substr(kUserSetting.size());
    const auto known = shared_.find(name);
    if (known == shared_.end() || known->second != at->second) news.emplace(name, at->second);
  }
  return news;
}

void AccountKeeper::FollowCluster() {
  const Topology* const topology = cluster_ == nullptr ? nullptr : cluster_->topology();
  if (topology == nullptr) return;
  const AclUsers before_joining = std::exchange(has_joined_, true) ? AclUsers() : accounts_.users();
  const Rules news = News(*topology);
  if (!news.empty()) {
    shared_by_ = topology->cluster;
    shared_version_ = topology->version;
    Learn(news);
    is_unsaved_ = true;
  }
  WarnOfOverrides();
  required_password_.FollowCluster(*cluster_);
  EndRetiredLogins(before_joining);
  if (MayBlock()) {
    if (is_unsaved_) StoreShared();
    required_password_.Save();
  }
  Offer(*topology);
}

/// Disconnects the clients of each account that had a password which the cluster does not accept.
/// A leaked password in a new node's files would otherwise give lasting access to the cluster.
void AccountKeeper::EndRetiredLogins(const AclUsers& before) {
  for (const auto& [name, user] : before) {
    const auto now = accounts_.users().find(name);
    if (now == accounts_.users().end() || now->second->IsOpen() ||
        std::ranges::all_of(user->passwords.hashes, [&now](const std::string& hash) {
          return now->second->is_on && std::ranges::count(now->second->passwords.hashes, hash) > 0;
        }))
      continue;
    // A client that waits for the cluster, as in CLUSTER CREATE, still gets its reply.
    std::vector<uint64_t> others;
    server_.clients.ForEach([&others, &account = name](ClientState& client) {
      if (client.auth.user != account || !client.auth.logged_in) return;
      if (std::holds_alternative<Wait::Job>(client.wait.progress))
        client.options.close_after_reply = true;
      else
        others.push_back(client.id);
    });
    for (const uint64_t id : others) {
      ClientFilter filter;
      filter.id = id;
      server_.clients.Kill(filter, {});
    }
  }
}

void AccountKeeper::Learn(const Rules& rules) {
  AclUsers changes;
  for (const auto& [name, text] : rules) {
    if (shared_.insert_or_assign(name, text).second && name == kDefaultUser)
      Log(LogLevel::kNotice,
          "The cluster's definition of the default account overrides an unchanged requirepass");
    AclUserPtr& change = changes[name];
    if (text.empty() && name != kDefaultUser) continue;
    std::string refused;
    const Result<AclUser> user = UserOfRules(text, {dispatcher_.registry()}, refused);
    if (!user)
      Log(LogLevel::kWarning, "The cluster's account {} has no permissions on this node: {}", name,
          DescribeRefusal(user.error(), refused, text, UnknownRules::kNamed));
    change = std::make_shared<const AclUser>(user.value_or(AclUser()));
  }
  Apply(changes);
}

/// Proposes this node's local accounts to the cluster. The default account stays local if it is
/// unrestricted and uses requirepass. It also stays local if it has no password, because sharing it
/// would leave every node open.
void AccountKeeper::Offer(const Topology& topology) {
  const TimeMs now = dispatcher_.shard().steady();
  if (offered_ms_ != 0 && now - offered_ms_ < kOfferAgainMs) return;
  std::vector<SettingChange> settings;
  for (const auto& [name, user] : accounts_.users()) {
    const bool is_own = name == kDefaultUser && !IsShared(name) && user->is_on &&
                        (user->AllowsEverything() || user->needs_no_password);
    if (is_own || topology.settings.contains(SettingOfUser(name))) continue;
    settings.push_back({SettingOfUser(name), std::nullopt, user->Rules()});
  }
  offered_ms_ = now;
  if (settings.empty()) return;
  const Result<void> fit = CheckUsersFit(topology, settings);
  if (fit)
    static_cast<void>(cluster_->requests().Exchange(std::move(settings)));
  else if (!std::exchange(has_warned_, true))
    Log(LogLevel::kWarning,
        "{} accounts in this node's files cannot be shared with the cluster: {}", settings.size(),
        fit.error().message);
}

Result<void> AccountKeeper::LoadShared() {
  if (disk_ == nullptr) return {};
  const StateFile file = SharedUsersFile(directory_);
  TRY(const std::optional<std::string> kept, file.Load(*disk_));
  if (!kept) return {};
  ByteReader in(*kept);
  shared_by_ = in.Int<ClusterId>();
  shared_version_ = in.Varint();
  Rules rules;
  while (in.ok() && in.left() > 0) {
    const std::string name(in.Sized());
    rules[name] = in.Sized();
  }
  if (!in.ok()) return Fail(Code::kDamaged, "{} is damaged", file.path);
  Learn(rules);
  return {};
}

void AccountKeeper::StoreShared() {
  is_unsaved_ = false;
  if (disk_ == nullptr) return;
  std::string bytes;
  AppendInt(bytes, shared_by_);
  AppendVarint(bytes, shared_version_);
  for (const auto& [name, rules] : shared_) {
    AppendSized(bytes, name);
    AppendSized(bytes, rules);
  }
  if (const Result<void> saved = SharedUsersFile(directory_).SaveNow(*disk_, bytes); !saved)
    Log(LogLevel::kWarning, "The accounts of the cluster could not be saved for the next start: {}",
        saved.error().message);
}

}  // namespace cloakroom
