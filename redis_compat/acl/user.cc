#include "redis_compat/acl/user.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "redis_compat/command/args.h"
#include "redis_compat/command/command_info.h"
#include "redis_compat/command/edit_distance.h"
#include "store/base/format.h"
#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

// Account names are limited because they become part of a cluster setting's name.
constexpr size_t kUserNameBytesMax = 120;
constexpr std::string_view kChecksPayloads = "sanitize-payload";
constexpr std::string_view kSkipsPayloads = "skip-sanitize-payload";
constexpr std::string_view kNoQueueWorkerRule = "no-queue-worker";

Selector NewSelector(const RuleContext& context) {
  Selector selector;
  if (context.all_channels) selector.AllowAllChannels();
  return selector;
}

/// Applies a password rule, which begins with one of > < # !.
Result<void> ApplyPasswordRule(std::string_view rule, AclUser& user) {
  const bool is_clear = rule[0] == '>' || rule[0] == '<';
  const std::string hash = is_clear ? PasswordHash(rule.substr(1)) : std::string(rule.substr(1));
  if (!IsPasswordHash(hash))
    return Fail(Code::kInvalid,
                "The password hash must be exactly 64 characters and contain only lowercase "
                "hexadecimal characters");
  std::vector<std::string>& hashes = user.passwords.hashes;
  if (rule[0] == '<' || rule[0] == '!') {
    if (std::erase(hashes, hash) != 0) return {};
    return Fail(Code::kInvalid,
                "The password you are trying to remove from the user does not exist");
  }
  if (std::find(hashes.begin(), hashes.end(), hash) == hashes.end()) hashes.push_back(hash);
  if (EndsInLineBreak(rule)) user.passwords.with_line_break.push_back(hash);
  user.needs_no_password = false;
  return {};
}

/// Adds a selector from the rules inside the parentheses of `rule`.
Result<void> AddSelector(std::string_view rule, const RuleContext& context, AclUser& user) {
  Selector selector = NewSelector(context);
  Result<void> applied;
  ForEachName(rule.substr(1, rule.size() - 2), [&](std::string_view each) {
    // A rule that ends in ')' would close the selector early when the saved rules are parsed again.
    if (applied && each.ends_with(')')) applied = Fail(Code::kSyntax, "Syntax error");
    if (applied) applied = selector.Apply(each, context.registry);
  });
  if (applied) user.selectors.push_back(std::move(selector));
  return applied;
}

Result<void> ApplyRule(std::string_view rule, const RuleContext& context, AclUser& user) {
  const auto is = [rule](std::string_view arg) { return EqualsIgnoreCase(rule, arg); };
  if (rule.empty()) return {};
  if (std::string_view("><#!").find(rule[0]) != rule.npos) return ApplyPasswordRule(rule, user);
  if (rule[0] == '(') return AddSelector(rule, context, user);
  if (is("on") || is("off")) {
    user.is_on = is("on");
  } else if (is("nopass") || is("resetpass")) {
    user.needs_no_password = is("nopass");
    user.passwords = {};
  } else if (is(kChecksPayloads) || is(kSkipsPayloads)) {
    user.payload_flag = is(kChecksPayloads) ? kChecksPayloads : kSkipsPayloads;
  } else if (is(kQueueWorkerRule) || is(kNoQueueWorkerRule)) {
    user.is_queue_worker = is(kQueueWorkerRule);
  } else if (is("clearselectors")) {
    user.selectors.resize(1);
  } else if (is("reset")) {
    user = NewUser(context);
    user.payload_flag = kChecksPayloads;
  } else {
    return user.selectors.front().Apply(rule, context.registry);
  }
  return {};
}

/// Whether `arg` looks like a mistyped rule: a misspelled keyword, a selector, or a pattern or
/// category without its prefix.
bool ResemblesRule(std::string_view arg) {
  static const std::vector<std::string_view> kKeywords = {
      "nopass",        "resetpass",       "allkeys",        "resetkeys",
      "allchannels",   "resetchannels",   "allcommands",    "nocommands",
      "allnamespaces", "resetnamespaces", "clearselectors", kQueueWorkerRule};
  for (const std::string_view start : {"(", "@", "\u2013", "\u2014", "\u2212"})
    if (arg.starts_with(start)) return true;
  return arg == "*" || arg.ends_with(":*") || !NearestName(arg, kKeywords).empty();
}

}  // namespace

AclUser AclUser::Default(std::string_view password) {
  AclUser user;
  user.is_on = true;
  user.selectors.front() = Selector::All();
  user.Require(password);
  return user;
}

void AclUser::Require(std::string_view password) {
  needs_no_password = password.empty();
  passwords = {};
  if (!password.empty()) passwords.hashes = {PasswordHash(password)};
  if (EndsInLineBreak(password)) passwords.with_line_break = passwords.hashes;
}

std::vector<std::string_view> AclUser::Flags() const {
  std::vector<std::string_view> flags = {is_on ? "on" : "off"};
  if (needs_no_password) flags.emplace_back("nopass");
  if (!payload_flag.empty()) flags.push_back(payload_flag);
  if (is_queue_worker) flags.push_back(kQueueWorkerRule);
  return flags;
}

std::string AclUser::Rules() const {
  std::string rules = JoinText(Flags(), " ");
  for (const std::string& hash : passwords.hashes) rules += " #" + hash;
  return rules + " " + RightsRules();
}

std::string AclUser::AsCeiling() const {
  const std::string rules = RightsRules();
  return rules.size() <= kCeilingBytesMax ? rules : "#" + PasswordHash(rules);
}

std::string AclUser::RightsRules() const {
  std::string rules = selectors.front().Rules();
  for (const Selector& selector : std::span(selectors).subspan(1))
    rules += " (" + selector.Rules() + ")";
  return rules;
}

AclUser NewUser(const RuleContext& context) {
  AclUser user;
  user.selectors.front() = NewSelector(context);
  return user;
}

Result<void> ApplyRules(std::span<const std::string_view> rules, const RuleContext& context,
                        AclUser& user, std::string& refused) {
  for (size_t i = 0; i < rules.size(); ++i) {
    std::string rule(rules[i]);
    const size_t first = i;
    while (rule.starts_with('(') && !rule.ends_with(')')) {
      if (++i == rules.size()) {
        refused.clear();
        return Fail(Code::kInvalid, "Unmatched parenthesis in acl selector starting at '{}'.",
                    rules[first]);
      }
      rule.append(" ") += rules[i];
    }
    if (Result<void> applied = ApplyRule(rule, context, user); !applied) {
      refused = std::move(rule);
      return applied;
    }
  }
  return {};
}

Result<AclUser> UserOfRules(std::string_view text, const RuleContext& context,
                            std::string& refused) {
  std::vector<std::string_view> rules;
  ForEachName(text, [&rules](std::string_view rule) { rules.push_back(rule); });
  AclUser user = NewUser(context);
  TRY_VOID(ApplyRules(rules, context, user, refused));
  return user;
}

std::string DescribeRefusal(const Error& error, std::string_view refused, std::string_view rules,
                            UnknownRules unknown) {
  if (refused.empty()) return error.message;
  std::vector<std::string_view> args;
  ForEachName(rules, [&args](std::string_view arg) { args.push_back(arg); });
  const auto at = std::ranges::find(args, refused.substr(0, refused.find(' ')));
  const auto is_secret = [](std::string_view arg) { return arg.find_first_of("><#!") == 0; };
  const std::string place = fmt::format("rule {}", at - args.begin() + 1);
  if (refused == "#")
    return fmt::format("Error in {}, '#': a comment needs a line of its own", place);
  if (error.code == Code::kSyntax && !ResemblesRule(refused)) {
    // An unknown word may be part of a password with a space, or a password without its '>' prefix.
    if (at != args.begin() && is_secret(at[-1]))
      return fmt::format("Error in {}, the word after the password: {}", place, error.message);
    if (unknown == UnknownRules::kHidden)
      return fmt::format("Error in {}: {}", place, error.message);
  }
  if (is_secret(refused) || refused.find_first_of("><") != refused.npos)
    return fmt::format("Error in {}, a password: {}", place, error.message);
  std::string shown;
  AppendPrintable(shown, refused);
  const std::optional<LookalikeSpace> blank = FindFalseBlank(refused);
  return fmt::format("Error in applying operation '{}': {}{}{}", shown, error.message,
                     blank ? ": it has " : "", blank ? blank->name : "");
}

std::optional<LookalikeSpace> FindFalseBlank(std::string_view text) {
  constexpr std::pair<std::string_view, std::string_view> kFalseBlanks[] = {
      {"\xC2\xA0", "a no-break space (U+00A0)"},
      {"\xE2\x80\xAF", "a narrow no-break space (U+202F)"},
      {"\xE2\x80\x8B", "a zero-width space (U+200B)"},
      {"\xE2\x80\x82", "an en space (U+2002)"},
      {"\xE2\x80\x83", "an em space (U+2003)"},
      {"\xE2\x80\x87", "a no-break figure space (U+2007)"},
      {"\xE2\x80\x89", "a thin space (U+2009)"},
      {"\xE2\x80\x8A", "a hair space (U+200A)"},
      {"\xE3\x80\x80", "an ideographic space (U+3000)"},
      {"\xA0", "a no-break space (byte A0)"}};
  for (const auto& [bytes, name] : kFalseBlanks)
    if (const size_t at = text.find(bytes); at != text.npos && (bytes.size() > 1 || !IsUtf8(text)))
      return LookalikeSpace{at, bytes.size(), name};
  return std::nullopt;
}

Result<void> CheckUserName(std::string_view name) {
  if (!IsOneArg(name))
    return Fail(Code::kInvalid, "Usernames can't contain spaces or null characters");
  if (name.empty() || name.size() > kUserNameBytesMax)
    return Fail(Code::kInvalid, "the account name has {} bytes, must be 1 to {}", name.size(),
                kUserNameBytesMax);
  return {};
}

}  // namespace cloakroom
