#include "redis_compat/acl/account_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "redis_compat/command/client_state.h"
#include "store/base/format.h"
#include "store/base/text/text_lines.h"

namespace cloakroom {
namespace {

constexpr size_t kNamedLinesMax = 20;

/// Removes the leading argument, and the whitespace after it, from `text`.
std::string_view TakeFirstField(std::string_view& text) {
  const std::string_view field = text.substr(0, text.find(' '));
  text.remove_prefix(std::min(text.find_first_not_of(' ', field.size()), text.size()));
  return field;
}

Result<void> ReadUserLine(std::string line, const RuleContext& context, AclUsers& users) {
  std::replace(line.begin(), line.end(), '\t', ' ');
  std::string_view rest = line;
  if (TakeFirstField(rest) != "user" || rest.empty())
    return Fail(Code::kInvalid, "should start with user keyword followed by the username");
  const std::string_view name = TakeFirstField(rest);
  TRY_VOID(CheckUserName(name));
  if (users.contains(name)) return Fail(Code::kInvalid, "Duplicate user '{}' found", name);
  std::string refused;
  Result<AclUser> user = UserOfRules(rest, context, refused);
  if (!user)
    return Fail(Code::kInvalid, "{}",
                DescribeRefusal(user.error(), refused, rest, UnknownRules::kNamed));
  users.emplace(name, std::make_shared<const AclUser>(*std::move(user)));
  return {};
}

/// Parses a line, but rejects characters that only look like a separating space. Otherwise two
/// rules could silently become one password or pattern.
Result<void> ReadCheckedLine(std::string_view line, const RuleContext& context, AclUsers& users) {
  const std::optional<LookalikeSpace> first = FindFalseBlank(line);
  if (!first) return ReadUserLine(std::string(line), context, users);
  std::string mended(line);
  while (const std::optional<LookalikeSpace> blank = FindFalseBlank(mended))
    mended.replace(blank->at, blank->size_bytes, " ");
  AclUsers trial;
  if (!ReadUserLine(std::string(Trimmed(mended)), context, trial) &&
      ReadUserLine(std::string(line), context, users))
    return {};
  std::string_view field = line.substr(0, first->at);
  field.remove_prefix(field.find_last_of(" \t") + 1);
  const std::string before = field.empty()                      ? "a space"
                             : field.find_first_of("><#!") == 0 ? "a password"
                                                                : fmt::format("'{}'", field);
  return Fail(Code::kInvalid, "There is {} in column {}, after {}. Replace it with a space",
              first->name, first->at + 1, first->at == 0 ? "nothing" : before);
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
    if (const Result<void> read = ReadCheckedLine(lines[i], context, users); !read)
      errors.push_back(fmt::format("{}:{}: {}{}", path, i + 1, read.error().message,
                                   read.error().message.ends_with('.') ? "" : "."));
  }
  if (errors.empty()) return users;
  return Fail(Code::kInvalid, JoinText(errors, " "));
}

void CompleteUsers(AclUsers& users, std::string_view required) {
  AclUserPtr& stored = users[std::string(kDefaultUser)];
  AclUser user = stored != nullptr ? *stored : AclUser::Default({});
  if (user.needs_no_password) user.Require(required);
  stored = std::make_shared<const AclUser>(std::move(user));
}

}  // namespace cloakroom
