#include "redis_compat/config/missing_values.h"

#include <fmt/format.h>

#include <algorithm>

#include "redis_compat/command/args.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/config/config_options.h"
#include "redis_compat/config/foreign_options.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

constexpr std::string_view kDashes = "--";

/// Returns "--port" for "--port", "--port 7000" and "--port=7000".
std::string_view OptionIn(std::string_view argument) {
  return argument.substr(0, argument.find_first_of(" \t\n="));
}

bool IsServerOption(std::string_view option) {
  constexpr std::string_view kOthers[] = {"include", "loadmodule", "rename-command",
                                          "user",    "help",       "version"};
  const std::string_view name = option.substr(kDashes.size());
  return FindOption(name) != nullptr || !WhyForeign(name).empty() ||
         std::ranges::any_of(kOthers, [name](auto other) { return EqualsIgnoreCase(name, other); });
}

bool IsSecret(std::string_view option) { return IsSecretOption(option.substr(kDashes.size())); }

}  // namespace

MissingValues::MissingValues(std::span<const std::string> arguments,
                             FunctionRef<bool(std::string_view)> is_data_option) {
  const auto is_known = [is_data_option](std::string_view option) {
    return option.starts_with(kDashes) && (IsServerOption(option) || is_data_option(option));
  };
  for (size_t i = 0; i + 1 < arguments.size(); ++i) {
    const std::string& option = arguments[i];
    if (!is_known(option) || option == "--check-log" || EqualsIgnoreCase(option, "--save"))
      continue;
    const std::string& value = arguments[++i];
    if (!value.starts_with(kDashes)) continue;
    const std::string_view next = OptionIn(value);
    const bool has_leftover = i + 1 < arguments.size() && !arguments[i + 1].starts_with(kDashes);
    const bool is_named = is_known(next) || (!IsSecret(option) && (has_leftover || IsSecret(next)));
    if (!is_named && !has_leftover) continue;
    // Data options are removed first, so `option` then takes a later argument.
    const bool is_removed = is_data_option(value);
    const bool has_own_value = has_leftover || value.find(' ') == next.size();
    if (has_leftover && IsSecret(next) && !IsSecret(option)) exposes_secret_ = true;
    gaps_.push_back({.option = option,
                     .next = std::string(is_named ? next : ""),
                     .may_be_secret = IsSecret(option) && !has_own_value && !is_removed,
                     .hides_error = IsSecret(next) || is_removed});
  }
}

std::string MissingValues::Explain(std::string_view error) const {
  std::vector<std::string> lines;
  bool shows_error = true;
  for (const Gap& gap : gaps_) {
    if (gap.may_be_secret && error.find(gap.option.substr(kDashes.size())) == error.npos) continue;
    lines.push_back(fmt::format(
        "{} needs a value, but is followed by {}. Is a variable empty?", gap.option,
        gap.next.empty() ? "an argument that begins with --" : "the option " + gap.next));
    shows_error = shows_error && !gap.hides_error;
  }
  if (shows_error) lines.emplace(lines.begin(), error);
  return JoinText(lines, "\n");
}

}  // namespace cloakroom
