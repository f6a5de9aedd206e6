#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/slots_cluster.h"

namespace cloakroom {

/// Users who log in, rotate their tokens and revoke all their sessions. An administrator changes
/// the policy of their namespace, and ends all its sessions by REVOKEALL. Whichever shard has a
/// user's slot must
///   - take the newest token, or after a lost answer exactly one of the last two;
///   - know each spent token as spent, and refuse each revoked one;
///   - refuse a login whose AUTHAT is before the user's last REVOKE ALL, and take a later one;
///   - have the policy that was set last.
class UserClients final : public SlotsWorkload {
 public:
  explicit UserClients(SlotsCluster& cluster);

  void Step() override;
  void Flushed() override;
  [[nodiscard]] bool IsDone() const override;
  void Check() override;

 private:
  enum class Kind : uint8_t { kLogIn, kRotate, kRevoke };
  struct User {
    std::string name;
    uint32_t slot = 0;
    std::vector<std::string> tokens{};    // of the session, oldest first
    std::vector<std::string> revoked{};   // the newest of those that have ended
    std::optional<int64_t> revoked_ms{};  // when REVOKE ALL was promised last
    bool unsure = false;                  // the command of `kind` may have taken effect or not
    Kind kind{};
    SentCommand sent{};
    int64_t next_ms = 0;
    ShardId shard = kNoShard;  // where the user was checked last
  };
  void Administer();
  void Send(User& user, SlotsNode& node);
  static void EndSession(User& user);
  void CheckTokens(User& user, const SlotsNode& node);
  void CheckRules(const User& user, const SlotsNode& node);
  void CheckPolicy(const SlotsNode& node);
  [[nodiscard]] Result<std::string> LogIn(const User& user, const SlotsNode& node, TimeMs auth_at,
                                          WriteBatch& batch);

  SlotsCluster& cluster_;
  std::vector<User> users_;
  GatheredCommand revocation_;
  GatheredCommand policy_;
  uint32_t max_bytes_ = 0;  // tells the policy that was set last; 0: there is none
  std::set<ShardId> told_;  // the shards that are known to have that policy
};

}  // namespace cloakroom
