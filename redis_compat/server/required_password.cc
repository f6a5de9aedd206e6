#include "redis_compat/server/required_password.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "redis_compat/acl/passwords.h"
#include "redis_compat/command/cluster/cluster_health.h"
#include "redis_compat/server/member_passwords.h"
#include "store/base/coding.h"
#include "store/base/format.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr int64_t kProposeAgainUs = 1'000'000;

std::string DefaultUserSetting() { return std::string(kUserSetting) += kDefaultUser; }

bool IsDefaultShared(const Topology& topology) {
  return topology.settings.contains(DefaultUserSetting());
}

bool Contains(const std::vector<std::string>& hashes, const std::string& hash) {
  return std::ranges::find(hashes, hash) != hashes.end();
}

/// Returns no value if the setting has that value already.
std::optional<SettingChange> ChangeOfSetting(const Topology& topology, std::string name,
                                             std::string to) {
  const auto found = topology.settings.find(name);
  SettingChange change = {std::move(name), std::nullopt, std::move(to)};
  if (found != topology.settings.end()) change.from = found->second;
  return change.from == change.to ? std::nullopt : std::optional(std::move(change));
}

}  // namespace

/// Returns whether there is a record.
Result<bool> RequiredPassword::Load() {
  if (disk_ == nullptr) return false;
  TRY(const std::optional<std::string> record, file_.Load(*disk_));
  if (!record) return false;
  ByteReader in(*record);
  state_ = static_cast<State>(in.Int<uint8_t>());
  hash_ = in.Sized();
  replacement_ = in.Sized();
  line_ = in.Sized();
  while (in.ok() && in.left() > 0) retired_.emplace_back(in.Sized());
  if (!in.ok() || state_ > State::kDoubtful)
    return Fail(Code::kDamaged, "{} is damaged", file_.path);
  return true;
}

Result<void> RequiredPassword::Start(std::string_view password) {
  TRY(const bool has_record, Load());
  const std::string hash = password.empty() ? "" : PasswordHash(password);
  std::string line = JoinText(accounts_.default_user().passwords.hashes, "");
  if (line == hash) line.clear();
  const bool is_trusted =
      (has_record || InjectBug(Bug::kTrustsUnrecordedPassword)) && !Contains(retired_, hash);
  is_unsaved_ = !has_record || hash != hash_ || line != line_ || !retired_.empty();
  retired_.clear();
  if (std::exchange(line_, line) != line && !line.empty()) replacement_.clear();
  const bool is_changed = std::exchange(hash_, hash) != hash;
  if (hash.empty()) {
    state_ = State::kSettled;
  } else if (is_changed && is_trusted) {
    state_ = State::kChanged;
    replacement_ = line.empty() ? "" : hash;
  } else if (is_changed) {
    state_ = replacement_.empty() ? State::kDoubtful : State::kSettled;
  }
  if (!replacement_.empty()) use_(replacement_);
  Save();
  return {};
}

void RequiredPassword::RecordCommand(std::string_view password) {
  Replace(password.empty() ? "" : PasswordHash(password));
  WatchAccount();
  state_ = State::kSettled;
  is_ignored_ = false;
  is_unsaved_ = true;
  propose_us_ = 0;
}

void RequiredPassword::Replace(std::string hash) {
  if (hash == replacement_) return;
  replacement_ = std::move(hash);
  is_unsaved_ = true;
}

/// Records the passwords that the account gains and loses.
void RequiredPassword::WatchAccount() {
  const std::vector<std::string>& hashes = accounts_.default_user().passwords.hashes;
  if (watched_ == hashes) return;
  for (const std::string& hash : hashes)
    if (watched_ && !Contains(*watched_, hash)) gained_.push_back(hash);
  for (const std::string& hash : gained_) {
    std::erase(retired_, hash);
    if (!AccountHas(hash)) retired_.push_back(hash);
    is_unsaved_ = true;
  }
  std::erase_if(gained_, [this](const std::string& hash) { return !AccountHas(hash); });
  while (retired_.size() > MemberPasswords::kRetiredMax) retired_.erase(retired_.begin());
  watched_ = hashes;
}

void RequiredPassword::FollowCluster(ClusterControl& cluster) {
  const Topology& topology = *cluster.topology();
  if (IsDefaultShared(topology)) Replace("");
  const bool is_refuted = state_ == State::kDoubtful && IsRefuted(topology, cluster.self());
  WatchAccount();
  const int64_t now_us = clock_.MonotonicUs();
  if (state_ == State::kSettled && now_us < propose_us_) return;
  is_outdated_ = !IsDefaultShared(topology) && accounts_.default_user().is_on &&
                 MemberPasswords(topology, cluster.self()).IsOwnOutdated();
  std::optional<SettingChange> change = NextChange(topology, cluster.self());
  // The topology on this node's disk may lack the latest changes of the account.
  if ((change || state_ != State::kSettled) && !cluster.Health().is_current) return;
  is_ignored_ = is_refuted;
  const bool changes_account = change && change->name != MemberPasswords::kSetting;
  if (!is_refuted && !changes_account && std::exchange(state_, State::kSettled) != State::kSettled)
    is_unsaved_ = true;
  if (now_us < propose_us_) return;
  if (change && cluster.requests().Exchange({*std::move(change)}) && changes_account)
    Log(LogLevel::kNotice,
        "requirepass has changed since the last start, so it replaces the passwords of the default "
        "account on all nodes");
  propose_us_ = now_us + kProposeAgainUs;
}

bool RequiredPassword::AccountHas(const std::string& hash) const {
  return Contains(accounts_.default_user().passwords.hashes, hash);
}

/// Returns whether the cluster has another password than requirepass. If the members have retired
/// requirepass, this node uses their password.
bool RequiredPassword::IsRefuted(const Topology& topology, NodeId self) {
  if (!accounts_.default_user().is_on) return false;
  if (IsDefaultShared(topology) || !line_.empty()) return !AccountHas(hash_);
  const MemberPasswords members(topology, self);
  const std::string theirs = members.IsUsed(hash_) ? hash_ : members.MostUsed();
  if (theirs.empty()) return !AccountHas(hash_);
  if (!AccountHas(theirs) && (theirs == hash_ || members.IsRetired(hash_))) {
    Replace(theirs == hash_ ? "" : theirs);
    use_(theirs);
  }
  return theirs != hash_;
}

/// What the cluster has yet to learn about this node's password.
std::optional<SettingChange> RequiredPassword::NextChange(const Topology& topology,
                                                          NodeId self) const {
  AclUser user = accounts_.default_user();
  if (IsDefaultShared(topology)) {
    if (state_ != State::kChanged) return std::nullopt;
    user.needs_no_password = false;
    user.passwords = {{hash_}};
    return ChangeOfSetting(topology, DefaultUserSetting(), user.Rules());
  }
  if (topology.Find(self) == nullptr) return std::nullopt;
  const MemberPasswords members(topology, self);
  const std::string own = user.passwords.empty() ? "" : user.passwords.hashes.back();
  if (members.own() == own) return std::nullopt;
  return ChangeOfSetting(topology, std::string(MemberPasswords::kSetting), members.With(own));
}

void RequiredPassword::Warn(std::vector<ServerWarning>& warnings) const {
  if (is_outdated_ && !is_ignored_)
    warnings.push_back({"password_ignored",
                        "The node still accepts a password that most other nodes have retired",
                        "Correct its requirepass, and restart it"});
  if (!is_ignored_) return;
  warnings.push_back(
      {"password_ignored", "requirepass is not the password of the cluster's default account",
       "If requirepass is the current password, set it with ACL SETUSER default resetpass "
       ">PASSWORD. Otherwise correct requirepass, and restart the node"});
}

void RequiredPassword::Save() {
  if (!std::exchange(is_unsaved_, false) || disk_ == nullptr) return;
  std::string bytes;
  AppendInt(bytes, static_cast<uint8_t>(state_));
  AppendSized(bytes, hash_);
  AppendSized(bytes, replacement_);
  AppendSized(bytes, line_);
  for (const std::string& hash : retired_) AppendSized(bytes, hash);
  if (const Result<void> saved = file_.SaveNow(*disk_, bytes); !saved)
    Log(LogLevel::kWarning, "requirepass could not be recorded for the next start: {}",
        saved.error().message);
}

}  // namespace cloakroom
