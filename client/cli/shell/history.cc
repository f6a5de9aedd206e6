#include "client/cli/shell/history.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

#include "client/cli/shell/reply_text.h"
#include "redis_compat/command/secret_args.h"

namespace cloakroom {
namespace {

/// Whether any part of `arg` is long enough to be a token. Names such as "notify-keyspace-events"
/// do not count.
bool HasToken(const std::string& arg) {
  const std::vector<std::string> parts = absl::StrSplit(arg, absl::ByAnyChar(" :@\"'(){}[]"));
  return std::ranges::any_of(parts, [](const std::string& part) {
    const bool is_name = part.find_first_not_of("abcdefghijklmnopqrstuvwxyz-*") == part.npos &&
                         std::ranges::count(part, '-') >= 2;
    return part.size() >= kTokenBytesMin && !is_name;
  });
}

bool SpeaksOfSecret(const std::string& arg) {
  constexpr std::string_view kMarks[] = {"pass", "pw", "secret", "token", "apikey", "api_key"};
  const std::string lower = absl::AsciiStrToLower(arg);
  return lower.ends_with("auth") || lower.find("auth ") != lower.npos ||
         std::ranges::any_of(kMarks, [&](auto mark) { return lower.find(mark) != lower.npos; });
}

/// Whether an argument may be a secret, regardless of its position.
bool LooksSecret(const std::string& arg) {
  const bool has_login = arg.find("://") != arg.npos || arg.find('@', arg.find(':')) != arg.npos;
  const bool has_value = arg.find_first_of("= \"'") != arg.npos;
  const bool is_acl_password = arg.starts_with('>') || arg.starts_with('<');
  return HasToken(arg) || has_login || is_acl_password || (has_value && SpeaksOfSecret(arg));
}

void RedactByRow(const Command& command, size_t names, std::vector<std::string>& args) {
  const CommandSpec& row = *command.spec;
  size_t shown = args.size();
  if ((row.flags & kRunsScripts) != 0) shown = 3;  // any argument of a script could be a secret
  if (row.redact != nullptr && !ArityFits(row.arity, args.size()))
    shown = names;
  else if (row.redact != nullptr)
    row.redact(args);
  for (size_t i = shown; i < args.size(); ++i) args[i] = kRedacted;
}

}  // namespace

std::string HistoryLine(const Registry& registry, std::vector<std::string> args,
                        std::string_view password) {
  const std::vector<std::string> typed = args;
  const std::vector<std::string_view> views(typed.begin(), typed.end());
  const Command* const command = registry.Resolve(Args(views));
  const size_t names = command != nullptr && command->parent != nullptr ? 2 : 1;
  if (command != nullptr)
    RedactByRow(*command, names, args);
  else if (!EqualsIgnoreCase(args[0], "help") && args[0] != "sessions" && args[0] != "users")
    return "";
  // Whether the previous argument names a secret, as in "HSET user:1 password hunter2".
  bool follows_mark = false;
  for (size_t i = names; i < args.size(); ++i) {
    if (follows_mark || LooksSecret(typed[i]) || (!password.empty() && typed[i] == password))
      args[i] = kRedacted;
    follows_mark = follows_mark || SpeaksOfSecret(typed[i]);
    args[i] = AsTyped(args[i]);
  }
  return absl::StrJoin(args, " ");
}

HistoryFile::HistoryFile() {
  if (const char* const path = std::getenv("CLOAKROOM_HISTORY"))
    path_ = path;
  else if (const char* const user_dir = std::getenv("HOME"))
    path_ = std::string(user_dir) + "/.cloakroom_history";
}

std::vector<std::string> HistoryFile::Load() const {
  std::vector<std::string> lines;
  std::ifstream file(path_);
  for (std::string line; std::getline(file, line);) lines.push_back(line);
  const size_t count = lines.size();
  if (count > kHistoryLinesMax) lines.erase(lines.begin(), lines.end() - kHistoryLinesMax);
  if (count >= 2 * kHistoryLinesMax) Write(absl::StrJoin(lines, "\n") + '\n', O_TRUNC);
  return lines;
}

void HistoryFile::Append(const std::string& line) const { Write(line + '\n', O_APPEND); }

void HistoryFile::Write(const std::string& lines, int flags) const {
  const int file = open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | flags, S_IRUSR | S_IWUSR);
  if (file < 0) return;
  [[maybe_unused]] const ssize_t written = write(file, lines.data(), lines.size());
  close(file);
}

}  // namespace cloakroom
