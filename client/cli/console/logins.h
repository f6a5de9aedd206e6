#pragma once

#include <map>
#include <string>
#include <string_view>

#include "client/cli/console/node_links.h"
#include "store/base/sha256.h"
#include "store/env/random.h"

namespace cloakroom::console {

/// Returns 192 random bits, encoded as text.
[[nodiscard]] std::string RandomSecret(Random& random);

/// The active console logins, keyed by ticket. Times come from a monotonic clock.
class Logins {
 public:
  struct Login {
    Account account;
    TimeMs began = 0;
    TimeMs used = 0;
    bool discovers = false;  // the account can list the nodes of a cluster
  };

  /// Adds a login, evicting the least recently used one if there are too many.
  void Add(std::string_view ticket, Login login);
  /// Returns the login and marks it as used, or nullptr if the ticket is unknown or expired.
  [[nodiscard]] const Login* Use(std::string_view ticket, TimeMs now);
  void Remove(std::string_view ticket) { logins_.erase(Sha256(ticket)); }
  void Expire(TimeMs now);
  /// Returns the most recently used login that can list the nodes, or nullptr.
  [[nodiscard]] const Login* Discoverer() const;

 private:
  std::map<Sha256Hash, Login> logins_;  // keys are hashed to prevent timing attacks
};

/// Throttles password guessing per client address. An attempt counts as failed from the moment
/// it starts, so parallel attempts gain nothing.
class LoginThrottle {
 public:
  /// Counts an attempt and returns 0, or returns how long the address must still wait.
  [[nodiscard]] TimeMs Attempt(const std::string& address, TimeMs now);
  /// Uncounts a successful attempt. Earlier failures remain, since they may target other accounts.
  void Forgive(const std::string& address);

 private:
  struct Failures {
    int count = 0;
    TimeMs last = 0;
    TimeMs before_last = 0;
  };
  std::map<std::string, Failures> addresses_;
};

}  // namespace cloakroom::console
