#pragma once

#include <map>
#include <string>
#include <string_view>

#include "client/cli/console/node_links.h"
#include "store/base/sha256.h"
#include "store/env/random.h"

namespace cloakroom::console {

/// 192 random bits as text.
[[nodiscard]] std::string DrawSecret(Random& random);

/// Who is logged in to the console. Times are those of a monotonic clock.
class Logins {
 public:
  struct Login {
    Account account;
    TimeMs began = 0;
    TimeMs used = 0;
    bool discovers = false;  // the account can list the nodes of a cluster
  };

  /// If there are too many logins, the least recently used one ends.
  void Add(std::string_view ticket, Login login);
  /// Counts as a use. nullptr: the ticket is unknown, or its login has ended.
  [[nodiscard]] const Login* Use(std::string_view ticket, TimeMs now);
  void Remove(std::string_view ticket) { logins_.erase(Sha256(ticket)); }
  void Expire(TimeMs now);
  /// The most recently used login that discovers, or nullptr.
  [[nodiscard]] const Login* Discoverer() const;

 private:
  std::map<Sha256Hash, Login> logins_;  // hashed, so that the time of a search tells nothing
};

/// Slows down the guessing of passwords, for each address. An attempt counts as failed from its
/// beginning, so that parallel ones gain nothing.
class LoginBrake {
 public:
  /// Returns 0 and counts an attempt, or how long the address must still wait.
  [[nodiscard]] TimeMs Attempt(const std::string& address, TimeMs now);
  /// Takes back one attempt, and not those before: whoever has an account may guess at others.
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
