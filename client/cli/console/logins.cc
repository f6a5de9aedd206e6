#include "client/cli/console/logins.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <utility>

namespace cloakroom::console {
namespace {

constexpr TimeMs kMinuteMs = 60'000;
constexpr TimeMs kIdleMs = 30 * kMinuteMs;
constexpr TimeMs kLifetimeMs = kMinuteMs * 60 * 12;
constexpr size_t kLoginsMax = 1000;

constexpr int kFreeFailures = 3;
constexpr TimeMs kForgetMs = 15 * kMinuteMs;
// Failed logins are counted per address up to this limit. Further addresses share one counter.
constexpr size_t kAddressesMax = 10'000;

}  // namespace

std::string RandomSecret(Random& random) {
  std::string bytes(24, '\0');
  random.Fill(bytes.data(), bytes.size());
  return absl::WebSafeBase64Escape(bytes);
}

void Logins::Add(std::string_view ticket, Login login) {
  if (logins_.size() >= kLoginsMax)
    logins_.erase(
        std::ranges::min_element(logins_, {}, [](const auto& each) { return each.second.used; }));
  logins_[Sha256(ticket)] = std::move(login);
}

const Logins::Login* Logins::Use(std::string_view ticket, TimeMs now) {
  Expire(now);
  const auto found = logins_.find(Sha256(ticket));
  if (found == logins_.end()) return nullptr;
  found->second.used = now;
  return &found->second;
}

void Logins::Expire(TimeMs now) {
  std::erase_if(logins_, [now](const auto& each) {
    return now >= each.second.used + kIdleMs || now >= each.second.began + kLifetimeMs;
  });
}

const Logins::Login* Logins::Discoverer() const {
  const Login* best = nullptr;
  for (const auto& [hash, login] : logins_)
    if (login.discovers && (best == nullptr || login.used > best->used)) best = &login;
  return best;
}

TimeMs LoginThrottle::Attempt(const std::string& address, TimeMs now) {
  std::erase_if(addresses_,
                [now](const auto& each) { return now >= each.second.last + kForgetMs; });
  const bool has_capacity = addresses_.size() < kAddressesMax || addresses_.contains(address);
  Failures& failures = addresses_[has_capacity ? address : ""];
  if (failures.count >= kFreeFailures) {
    const TimeMs pause =
        std::min(kMinuteMs, TimeMs{1000} << std::min(failures.count - kFreeFailures, 6));
    if (now < failures.last + pause) return failures.last + pause - now;
  }
  failures = {failures.count + 1, now, failures.last};
  return 0;
}

void LoginThrottle::Forgive(const std::string& address) {
  const auto found = addresses_.find(address);
  if (found == addresses_.end()) return;
  found->second.last = found->second.before_last;
  if (--found->second.count == 0) addresses_.erase(found);
}

}  // namespace cloakroom::console
