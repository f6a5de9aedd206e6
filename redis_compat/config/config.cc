#include "redis_compat/config/config.h"

#include <fmt/format.h>

#include <utility>

#include "redis_compat/acl/account_file.h"
#include "redis_compat/command/args.h"
#include "redis_compat/config/config_text.h"
#include "store/base/check.h"

namespace cloakroom {
namespace {

size_t IndexOf(const Option& option) { return static_cast<size_t>(&option - AllOptions().data()); }

std::vector<std::string> SplitAtBlanks(const std::string& text) {
  std::vector<std::string> args;
  size_t from = 0;
  while (from <= text.size()) {
    const size_t to = std::min(text.find(' ', from), text.size());
    args.push_back(text.substr(from, to - from));
    from = to + 1;
  }
  return args;
}

bool TakesArgs(const Option& option) {
  return option.kind == OptionKind::kArgs || option.kind == OptionKind::kOutputLimits ||
         option.kind == OptionKind::kSaveRules || option.kind == OptionKind::kKeep ||
         option.kind == OptionKind::kPeer || option.kind == OptionKind::kPeers ||
         option.kind == OptionKind::kPercentiles;
}

/// Splits an option value that was given as a single string, as in CONFIG SET.
std::vector<std::string> ArgsOf(const Option& option, const std::string& text) {
  return TakesArgs(option) ? SplitAtBlanks(text) : std::vector{text};
}

tl::unexpected<Error> SetFailed(const std::string& name, std::string_view why) {
  return Fail(Code::kInvalid, "CONFIG SET failed (possibly related to argument '{}') - {}", name,
              why);
}

}  // namespace

Config::Config() : values_(AllOptions().size()) {
  for (const Option& option : AllOptions()) AssignDefault(option, option.default_text);
}

void Config::AssignDefault(const Option& option, std::string_view text) {
  Result<OptionValue> read =
      ReadOptionValue(option, ArgsOf(option, std::string(text)), value(option));
  CHECK(read.has_value());
  Assign(option, *std::move(read));
}

/// Without a log, only snapshots protect the data, so they are as frequent as in Redis.
void Config::UpdatePersistenceDefaults() {
  const Option& log = *FindOption("appendonly");
  if (!given_.contains(&log)) AssignDefault(log, settings_.test_mode ? "no" : log.default_text);
  const Option& save = *FindOption("save");
  const std::string_view without_log = settings_.test_mode ? "" : "3600 1 300 100 60 10000";
  if (!given_.contains(&save))
    AssignDefault(save, settings_.persistence.log ? save.default_text : without_log);
}

Result<void> Config::CheckTestMode() const {
  if (!settings_.test_mode && settings_.parent_pid != 0)
    return Fail(Code::kInvalid, "parent-pid needs test-mode yes");
  if (!settings_.test_mode) return {};
  for (const std::string_view name :
       {"appendonly", "save", "cluster-enabled", "replicaof", "copy-out"})
    if (const std::string& text = value(*FindOption(name)).text; !text.empty() && text != "no")
      return Fail(Code::kInvalid,
                  "test-mode is for a standalone server without persistence, but {} is set", name);
  return {};
}

bool Config::IsDefault(const Option& option) const {
  if (option.kind == OptionKind::kSaveRules) return !given_.contains(&option);
  return value(option).text == option.default_text;
}

void Config::Assign(const Option& option, OptionValue value) {
  if (option.apply != nullptr) option.apply(settings_, value);
  values_[IndexOf(option)] = std::move(value);
}

void Config::Change(const Option& option, OptionValue value) {
  if (value.text != this->value(option).text) changed_.insert(&option);
  given_.insert(&option);
  Assign(option, std::move(value));
}

AclUsers Config::FirstUsers() const {
  AclUsers users = users_;
  CompleteUsers(users, settings_.required_password);
  return users;
}

const OptionValue& Config::value(const Option& option) const { return values_[IndexOf(option)]; }

Result<void> Config::Direct(std::span<const std::string> args) {
  const Option* option = args.empty() ? nullptr : FindOption(args[0]);
  if (option == nullptr || args.size() < 2)
    return Fail(Code::kInvalid, "Bad directive or wrong number of arguments");
  std::vector<std::string> given(args.begin() + 1, args.end());
  // One argument may hold all values, as in --save "60 1", or --save '""' without a shell.
  if (given.size() == 1 && TakesArgs(*option))
    if (auto inner = SplitArgs(given[0]); inner && !inner->empty()) given = *std::move(inner);
  // Each `save` line adds rules. The first one replaces the default rules. An empty one removes
  // all.
  if (option->kind == OptionKind::kSaveRules) {
    TRY(const OptionValue line, ReadOptionValue(*option, given, value(*option)));
    if (given_.contains(option) && !line.numbers.empty())
      for (size_t i = value(*option).numbers.size(); i-- > 0;)
        given.insert(given.begin(), std::to_string(value(*option).numbers[i]));
  }
  TRY(OptionValue read, ReadOptionValue(*option, given, value(*option)));
  Assign(*option, std::move(read));
  given_.insert(option);
  UpdatePersistenceDefaults();
  return {};
}

Result<void> Config::Set(const std::vector<std::pair<std::string, std::string>>& settings) {
  std::vector<const Option*> options;
  for (const auto& [name, text] : settings) {
    const Option* option = FindOption(name);
    if (option == nullptr)
      return Fail(Code::kInvalid, "Unknown option or number of arguments for CONFIG SET - '{}'",
                  name);
    options.push_back(option);
  }
  for (size_t i = 0; i < options.size(); ++i) {
    const std::string& name = settings[i].first;
    if ((options[i]->flags & kImmutable) != 0) return SetFailed(name, "can't set immutable config");
    if ((options[i]->flags & kProtected) != 0) return SetFailed(name, "can't set protected config");
    for (size_t j = 0; j < i; ++j)
      if (options[j] == options[i]) return SetFailed(name, "duplicate parameter");
  }
  std::vector<OptionValue> read(options.size());
  for (size_t i = 0; i < options.size(); ++i) {
    const std::string& text = settings[i].second;
    // Redis can change this option at runtime, so setting it to its current value must succeed.
    if ((options[i]->flags & kFixed) != 0 && value(*options[i]).text != text)
      return SetFailed(settings[i].first, "can't set immutable config");
    Result<OptionValue> value =
        ReadOptionValue(*options[i], ArgsOf(*options[i], text), this->value(*options[i]));
    if (!value) return SetFailed(settings[i].first, value.error().message);
    read[i] = *std::move(value);
  }
  for (size_t i = 0; i < options.size(); ++i) Change(*options[i], std::move(read[i]));
  UpdatePersistenceDefaults();
  return {};
}

void Config::RecordIncluded(const Option& option, bool is_included) {
  if (is_included)
    included_.insert(&option);
  else
    included_.erase(&option);
}

void Config::RecordReplicaOf(std::string_view host, uint16_t port) {
  OptionValue value;
  if (!host.empty()) {
    value.args = {std::string(host)};
    value.number = port;
    value.text = fmt::format("{} {}", host, port);
  }
  Change(*FindOption("replicaof"), std::move(value));
}

void Config::RecordDirectory(std::string_view path) {
  OptionValue value;
  value.text = path;
  Assign(*FindOption("dir"), std::move(value));
}

void Config::RecordCopyOut(std::string_view url) {
  OptionValue value;
  value.text = url;
  Change(*FindOption("copy-out"), std::move(value));
}

std::optional<std::string> Config::Get(std::string_view name) const {
  const Option* option = FindOption(name);
  if (option == nullptr) return std::nullopt;
  return value(*option).text;
}

void Config::ForEach(
    FunctionRef<void(std::string_view name, const std::string& value)> visit) const {
  for (const Option& option : AllOptions()) {
    visit(option.name, value(option).text);
    if (!option.alias.empty()) visit(option.alias, value(option).text);
  }
}

}  // namespace cloakroom
