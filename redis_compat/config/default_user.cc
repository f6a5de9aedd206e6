#include "redis_compat/config/default_user.h"

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/args.h"

namespace cloakroom {
namespace {

/// What the rules so far allow. A right is true if it has no limit.
struct Rights {
  bool on = false;
  bool no_password = false;
  Passwords passwords;
  bool keys = false;
  bool commands = false;
  std::optional<bool> channels;  // nullopt: no rule has named them
  bool databases = true;
};

/// Applies a rule that begins with one of > < # !.
bool ApplyPasswordRule(std::string_view rule, Rights& rights) {
  const bool is_clear = rule[0] == '>' || rule[0] == '<';
  const std::string hash = is_clear ? PasswordHash(rule.substr(1)) : std::string(rule.substr(1));
  if (!IsPasswordHash(hash)) return false;
  const bool had = std::erase(rights.passwords.hashes, hash) != 0;
  if (rule[0] == '<' || rule[0] == '!') return had;
  rights.passwords.hashes.push_back(hash);
  rights.no_password = false;
  return true;
}

/// Returns false if `rule` is none.
bool ApplyRule(std::string_view rule, Rights& rights) {
  const auto is = [rule](std::string_view word) { return EqualsIgnoreCase(rule, word); };
  if (rule.empty()) return true;
  if (std::string_view("><#!").find(rule[0]) != rule.npos) return ApplyPasswordRule(rule, rights);
  if (is("on") || is("off")) {
    rights.on = is("on");
  } else if (is("nopass") || is("resetpass")) {
    rights.no_password = is("nopass");
    rights.passwords = {};
  } else if (is("reset")) {
    rights = {};
  } else if (is("allkeys") || is("~*") || is("%RW~*") || is("%WR~*") || is("resetkeys")) {
    rights.keys = !is("resetkeys");
  } else if (is("allchannels") || is("&*") || is("resetchannels")) {
    rights.channels = !is("resetchannels");
  } else if (rule[0] == '&') {
    rights.channels = rights.channels.value_or(false);
  } else if (is("allcommands") || is("+@all")) {
    rights.commands = true;
  } else if (is("nocommands") || rule[0] == '-') {
    rights.commands = false;
  } else if (is("alldbs") || is("resetdbs") || EqualsIgnoreCase(rule.substr(0, 3), "db=")) {
    rights.databases = is("alldbs");
  } else {
    // These rules add a part of a right, or concern nothing that exists here.
    return rule[0] == '+' || rule[0] == '~' || rule[0] == '%' || is("sanitize-payload") ||
           is("skip-sanitize-payload") || is("clearselectors");
  }
  return true;
}

/// What keeps the user from doing everything. Empty: nothing.
std::string_view LimitOf(const Rights& rights) {
  if (!rights.on) return "that is off";
  if (!rights.no_password && rights.passwords.empty()) return "with neither a password nor nopass";
  if (!rights.commands) return "without all commands (+@all)";
  if (!rights.keys) return "without all keys (~*)";
  if (!rights.channels.value_or(true)) return "without all channels (&*)";
  if (!rights.databases) return "without all databases (alldbs)";
  return {};
}

}  // namespace

bool IsOfDefaultUser(std::span<const std::string> words) {
  return words.size() >= 2 && EqualsIgnoreCase(words[0], "user") && words[1] == "default";
}

Result<DefaultUser> ReadUserLine(std::span<const std::string> words) {
  if (!IsOfDefaultUser(words))
    return Fail(Code::kUnavailable,
                "ACL users are not supported: there is only the user 'default', who may do "
                "everything");
  Rights rights;
  for (size_t i = 2; i < words.size(); ++i) {
    if (words[i].starts_with('('))
      return Fail(Code::kUnavailable, "ACL selectors are not supported");
    if (!ApplyRule(words[i], rights))
      return Fail(Code::kInvalid, "Error in user declaration: word {} is no valid ACL rule", i + 1);
  }
  if (const std::string_view limit = LimitOf(rights); !limit.empty())
    return Fail(Code::kUnavailable,
                "A default user {} is not supported: there are no ACL rules. requirepass sets a "
                "password, and rename-command removes commands",
                limit);
  return DefaultUser{std::move(rights.passwords), rights.channels.has_value()};
}

std::string DefaultUserLine(const Passwords& passwords) {
  std::string line = passwords.empty() ? "user default on nopass" : "user default on";
  for (const std::string& hash : passwords.hashes) line += " #" + hash;
  return line + " ~* &* +@all";
}

}  // namespace cloakroom
