#include "redis_compat/config/config_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "redis_compat/command/args.h"
#include "redis_compat/command/edit_distance.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/config/config_text.h"
#include "redis_compat/config/foreign_options.h"
#include "redis_compat/config/renamed_commands.h"
#include "store/base/format.h"
#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

constexpr int kIncludeDepthMax = 16;
constexpr std::string_view kBadDirective = "Bad directive or wrong number of arguments";
constexpr std::string_view kWrongCount = "wrong number of arguments";
constexpr std::string_view kNoComment =
    "A comment cannot follow a value. Give it a line of its own, or quote a value that begins with "
    "#";

bool IsOfName(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_' || c == '.';
}

/// Returns the first name in a line, ignoring any surrounding punctuation.
std::string_view NameIn(std::string_view line) {
  const auto from = std::find_if(line.begin(), line.end(), IsOfName);
  return {from, std::find_if_not(from, line.end(), IsOfName)};
}

/// Redacts a line for an error message, because errors end up in logs. The value of an unknown
/// directive may be secret.
std::string Shown(std::string_view line) {
  const std::string_view name = NameIn(line);
  const bool known = FindOption(name) != nullptr || EqualsIgnoreCase(name, "include");
  if (known && !IsSecretOption(name)) return std::string(line);
  return fmt::format("{} {}", name, kRedacted);
}

/// Returns the directive that equals or resembles `name`, or an empty string if there is none.
std::string_view NearestDirective(std::string_view name) {
  std::vector<std::string_view> names = {"include", "loadmodule", "rename-command", "user"};
  for (const Option& option : AllOptions()) {
    names.push_back(option.name);
    if (!option.alias.empty()) names.push_back(option.alias);
  }
  for (const std::string_view foreign : ForeignOptionNames()) names.push_back(foreign);
  return NearestName(name.substr(std::min(name.find_first_not_of('-'), name.size())), names);
}

/// Returns a hint about the likely mistake in a rejected line, or an empty string.
std::string HintFor(std::string_view line) {
  if (line.starts_with(';') || line.starts_with("//")) return "A comment begins with #";
  const std::string_view name = NameIn(line);
  const std::string_view meant = NearestDirective(name);
  if (!meant.empty() && !EqualsIgnoreCase(meant, name))
    return fmt::format("Did you mean '{}'?", meant);
  if (HasTrailingComment(line, 1)) return std::string(kNoComment);
  if (meant.empty()) return {};
  if (!line.starts_with(name)) return fmt::format("The line must begin with '{}'", meant);
  const std::string_view rest = line.substr(name.size());
  if (rest.empty()) return fmt::format("'{}' needs a value. An empty one is written \"\"", meant);
  const std::string_view value = Trimmed(rest);
  if (value.size() == rest.size() || value.starts_with("= ") || value.starts_with(": "))
    return fmt::format("Only plain spaces are allowed between '{}' and its value", meant);
  if (value.find('#') != value.npos && !IsSecretOption(name)) return std::string(kNoComment);
  if (value.find(" ;") != value.npos || value.find(" //") != value.npos)
    return "A comment begins with #, on a line of its own";
  return {};
}

}  // namespace

Error ConfigReader::At(const Line& line, const Error& error) {
  std::string text = "Reading the command line";
  if (!line.path.empty())
    text = fmt::format("Reading the configuration file, at line {} of {}", line.number, line.path);
  if (!line.shown.empty()) text += fmt::format("\n>>> '{}'", line.shown);
  return {error.code, text + "\n" + error.message};
}

void ConfigReader::Report(const Line& line, LogLevel level, const std::string& text) {
  if (!remarked_.insert(text).second) return;
  remarks_.push_back({level, line.path.empty()
                                 ? "Command line: " + text
                                 : fmt::format("{}, line {}: {}", line.path, line.number, text)});
}

Result<void> ConfigReader::ReadFile(const ConfigFile& file, int depth) {
  std::string_view rest = file.text;
  ++part_;
  for (int number = 1; !rest.empty(); ++number) {
    const std::string_view raw = NextLine(rest);
    line_ = {file.path, number, ""};
    if (const std::string_view fault = EncodingFault(raw); !fault.empty())
      return tl::unexpected(At(line_, {Code::kInvalid, std::string(fault)}));
    const std::string_view text = Trimmed(raw);
    if (text.empty() || text[0] == '#') continue;
    line_.shown = Shown(text);
    std::vector<ConfigFile> included;
    if (Result<void> done = TakeLine(text, depth, included); !done) {
      Error& error = done.error();
      const bool may_be_typo = error.code == Code::kInvalid || error.code == Code::kSyntax;
      const std::string hint = may_be_typo ? HintFor(text) : "";
      if (!hint.empty()) error.message += "\n" + hint;
      return tl::unexpected(At(line_, error));
    }
    if (!IsUtf8(text))
      Report(line_, LogLevel::kWarning,
             fmt::format("the encoding of {} is not UTF-8, so its bytes are taken as they are",
                         NameIn(text)));
    for (const ConfigFile& each : included) TRY_VOID(ReadFile(each, depth + 1));
    if (EqualsIgnoreCase(NameIn(text), "include")) ++part_;
  }
  return {};
}

/// Applies a line that is not a comment. An `include` line returns its files in `included`.
Result<void> ConfigReader::TakeLine(std::string_view text, int depth,
                                    std::vector<ConfigFile>& included) {
  const std::optional<std::vector<std::string>> split = SplitArgs(text);
  if (!split) return Fail(Code::kInvalid, "Unbalanced quotes in configuration line");
  const ArgList args = *split;
  if (args.empty()) return {};
  const auto is = [args](std::string_view name) { return EqualsIgnoreCase(args[0], name); };
  if (is("sentinel"))
    return Fail(Code::kUnavailable,
                "Running as a Sentinel is not supported: this line is for redis-sentinel");
  if (args.size() < 2 || (args.size() > 2 && args[1] == "="))
    return Fail(Code::kInvalid, kBadDirective);
  if (is("rename-command")) return TakeRename(args);
  if (is("loadmodule")) {
    loads_module_ = true;
    Report(line_, LogLevel::kWarning,
           fmt::format("loadmodule {} has no effect: there are no modules", args[1]));
    return {};
  }
  const Option* const option = FindOption(args[0]);
  if (option == nullptr && !is("user") && !is("include") && WhyForeign(args[0]).empty())
    return TakeOther(args);
  // An option with several values would mistake the words of a trailing comment for values.
  if (HasTrailingComment(text, 2)) return Fail(Code::kUnavailable, kNoComment);
  if (option != nullptr) {
    TRY_VOID(TakeOption(*option, args));
    RecordSource(*option, depth);
    return {};
  }
  if (is("user")) return TakeUser(args, depth);
  if (!is("include")) {
    Report(line_, LogLevel::kNotice,
           fmt::format("{} has no effect: {}", args[0], WhyForeign(args[0])));
    return {};
  }
  if (args.size() != 2) return Fail(Code::kInvalid, kWrongCount);
  if (depth == kIncludeDepthMax)
    return Fail(Code::kInvalid, "includes are nested deeper than {} files", kIncludeDepthMax);
  TRY(included, read_include_({args[1], config_.settings().dir, line_.path}));
  return {};
}

Result<void> ConfigReader::TakeOption(const Option& option, ArgList args) {
  const std::optional<std::string> substitute =
      args.size() == 2 ? SubstituteValue(option, args[1]) : std::nullopt;
  if (substitute) {
    TRY_VOID(config_.Direct(std::vector{args[0], *substitute}));
    Report(line_, LogLevel::kWarning,
           fmt::format("{} '{}' is treated as '{}'", args[0], args[1], *substitute));
    return {};
  }
  Result<void> done = config_.Direct(args);
  if (!done && done.error().code == Code::kUnavailable && (option.flags & kOnlyDefault) != 0) {
    Report(line_, LogLevel::kWarning,
           fmt::format("{} '{}' has no effect: the server behaves as with '{}'", args[0],
                       JoinText(args.subspan(1), " "), option.default_text));
    return {};
  }
  if (done && (option.flags & kOnlyDefault) != 0)
    Report(line_, LogLevel::kNotice,
           fmt::format("{} has no effect: it is always '{}' here", args[0], option.default_text));
  if (done && (option.flags & kNoEffect) != 0)
    Report(line_, LogLevel::kNotice, fmt::format("{} has no effect here", args[0]));
  return done;
}

void ConfigReader::RecordSource(const Option& option, int depth) {
  if (depth > 0)
    included_[&option] = {line_, config_.value(option).text};
  else if (line_.path.empty())
    included_.erase(&option);
  else if (const auto found = included_.find(&option); found != included_.end())
    found->second.overrider = line_;
  config_.RecordIncluded(option, included_.contains(&option));
  if (line_.path.empty()) config_.RecordOnCommandLine(option);
}

/// Warns that a line overrides an included file. CONFIG REWRITE may have added the line unnoticed.
void ConfigReader::ReportOverride(const Line& line, std::string_view what, const Line& included) {
  Report(
      line, LogLevel::kWarning,
      fmt::format("this line overrides {} in {}, line {}", what, included.path, included.number));
}

Result<void> ConfigReader::TakeUser(ArgList args, int depth) {
  TRY_VOID(CheckUserName(args[1]));
  // A `user` line may override one in another file. Its rules are applied last, because later
  // options affect them.
  const auto earlier = user_lines_.find(args[1]);
  if (earlier != user_lines_.end() && earlier->second.part == part_)
    return Fail(Code::kInvalid,
                "Duplicate user found. An account can only be defined once in a file");
  if (earlier != user_lines_.end() && depth == 0 && !line_.path.empty() &&
      earlier->second.line.path != line_.path)
    ReportOverride(line_, "the account " + args[1], earlier->second.line);
  user_lines_[args[1]] = {line_, {args.begin() + 2, args.end()}, part_};
  return {};
}

Result<void> ConfigReader::TakeRename(ArgList args) {
  if (args.size() != 3)
    return Fail(Code::kInvalid, "{}: rename-command takes a command, and a new name or \"\"",
                kWrongCount);
  TRY(const std::string remark, RenameCommand(args[1], args[2], registry_));
  if (!remark.empty()) Report(line_, LogLevel::kWarning, remark);
  if (!replicate_renamed_ && registry_.IsRenamed("replicate")) replicate_renamed_ = line_;
  return {};
}

/// Accepts a module's option, and rejects any other unknown directive.
Result<void> ConfigReader::TakeOther(ArgList args) {
  const std::string& name = args[0];
  const bool is_bundled = IsOfBundledModule(name);
  const bool is_dotted = name.find('.') != name.npos;  // module options have the form module.option
  // A name that resembles a known option is a typo. For example, "ts-port" means tls-port.
  if ((!is_bundled && !is_dotted) || NameIn(name) != name || !NearestDirective(name).empty())
    return Fail(Code::kInvalid, kBadDirective);
  if (!is_bundled && !needs_module_)
    needs_module_ = At(line_, {Code::kInvalid, std::string(kBadDirective)});
  Report(line_, LogLevel::kNotice, fmt::format("{} has no effect: there are no modules", name));
  return {};
}

Result<AclUser> ConfigReader::ReadUser(const std::string& name, const UserLine& declared) {
  const Settings& settings = config_.settings();
  const std::vector<std::string_view> rules(declared.rules.begin(), declared.rules.end());
  const RuleContext context{registry_, settings.new_users_have_channels};
  AclUser user = NewUser(context);
  std::string refused;
  if (const Result<void> applied = ApplyRules(rules, context, user, refused); !applied)
    return Fail(
        applied.error().code, "Error in user declaration: {}",
        DescribeRefusal(applied.error(), refused, JoinText(rules, " "), UnknownRules::kHidden));
  if (name != kDefaultUser) return user;
  const bool names_channels = std::any_of(rules.begin(), rules.end(), [](std::string_view rule) {
    return rule.starts_with('&') || EqualsIgnoreCase(rule, "allchannels") ||
           EqualsIgnoreCase(rule, "resetchannels");
  });
  if (!names_channels && !user.selectors.front().has_all_channels())
    Report(declared.line, LogLevel::kWarning,
           "the default account has no channel permissions, as in Redis 7. Add &* to allow all");
  if (settings.required_password.empty()) return user;
  if (user.needs_no_password)
    Report(declared.line, LogLevel::kWarning,
           "nopass has no effect: requirepass requires a password");
  else if (!user.passwords.Has(settings.required_password))
    Report(declared.line, LogLevel::kWarning,
           "requirepass has no effect: this line gives the default account another password");
  return user;
}

Result<void> ConfigReader::ReadUsers() {
  AclUsers users;
  for (const auto& [name, declared] : user_lines_) {
    if (!config_.settings().acl_file.empty())
      return tl::unexpected(At(
          declared.line,
          {Code::kInvalid, "Accounts are defined here and in aclfile. Use only one of the two"}));
    Result<AclUser> user = ReadUser(name, declared);
    if (!user) return tl::unexpected(At(declared.line, user.error()));
    users.emplace(name, std::make_shared<const AclUser>(*std::move(user)));
  }
  config_.DirectUsers(std::move(users));
  return {};
}

Result<std::vector<ConfigReader::Remark>> ConfigReader::Finish() {
  if (needs_module_ && !loads_module_) return tl::unexpected(*needs_module_);
  TRY_VOID(ReadUsers());
  for (const auto& [option, included] : included_) {
    const std::string& text = config_.value(*option).text;
    const bool adds_rules = option->kind == OptionKind::kSaveRules &&
                            (included.text.empty() || text.starts_with(included.text + " "));
    if (included.overrider && text != included.text && !adds_rules)
      ReportOverride(*included.overrider, option->name, included.line);
  }
  if (replicate_renamed_ && config_.settings().cluster.enabled)
    return tl::unexpected(
        At(*replicate_renamed_, {Code::kUnavailable,
                                 "Renaming REPLICATE is not supported in a cluster, whose nodes "
                                 "need it"}));
  return std::move(remarks_);
}

}  // namespace cloakroom
