#include "redis_compat/acl/account_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "redis_compat/command/client_state.h"

namespace cloakroom {
namespace {

constexpr size_t kNamedLinesMax = 20;

/// Removes the first word from `text`, which begins with it, and the blanks behind it.
std::string_view TakeFirstWord(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(std::min(text.find_first_not_of(' ', word.size()), text.size()));
  return word;
}

Result<void> ReadUserLine(std::string line, const RuleContext& context, AclUsers& users) {
  std::replace(line.begin(), line.end(), '\t', ' ');
  std::string_view rest = line;
  if (TakeFirstWord(rest) != "user" || rest.empty())
    return Fail(Code::kInvalid, "should start with user keyword followed by the username");
  const std::string_view name = TakeFirstWord(rest);
  TRY_VOID(CheckUserName(name));
  if (users.contains(name)) return Fail(Code::kInvalid, "Duplicate user '{}' found", name);
  std::string refused;
  Result<AclUser> user = UserOfRules(rest, context, refused);
  if (!user) return Fail(Code::kInvalid, "{}", DescribeRefusal(user.error(), refused));
  users.emplace(name, std::make_shared<const AclUser>(*std::move(user)));
  return {};
}

}  // namespace

std::string UserLine(std::string_view name, const AclUser& user) {
  return fmt::format("user {} {}", name, user.Rules());
}

Result<AclUsers> ReadUserLines(std::span<const std::string_view> lines, std::string_view path,
                               const RuleContext& context) {
  AclUsers users;
  std::vector<std::string> errors;
  for (size_t i = 0; i < lines.size() && errors.size() < kNamedLinesMax; ++i) {
    if (lines[i].empty() || lines[i][0] == '#') continue;
    if (const Result<void> read = ReadUserLine(std::string(lines[i]), context, users); !read)
      errors.push_back(fmt::format("{}:{}: {}.", path, i + 1, read.error().message));
  }
  if (errors.empty()) return users;
  return Fail(Code::kInvalid, "{}", fmt::join(errors, " "));
}

void CompleteUsers(AclUsers& users, std::string_view required) {
  AclUserPtr& stored = users[std::string(kDefaultUser)];
  AclUser user = stored != nullptr ? *stored : AclUser::Default({});
  if (user.needs_no_password) user.Require(required);
  stored = std::make_shared<const AclUser>(std::move(user));
}

}  // namespace cloakroom
