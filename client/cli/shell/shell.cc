#include "client/cli/shell/shell.h"

#include <absl/strings/str_join.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <iostream>

#include "client/cli/format/text_layout.h"
#include "client/cli/shell/command_help.h"
#include "client/cli/shell/history.h"
#include "client/cli/shell/line_editor.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/resp/inline_args.h"
#include "store/base/text/text_lines.h"
#include "store/uv/uv_clock.h"

namespace cloakroom {
namespace {

using ArgList = Conversation::ArgList;
constexpr int kFailed = 1, kWrongUsage = 2;
constexpr std::chrono::seconds kDocsTimeout(5);

volatile std::sig_atomic_t awaited_socket = -1;
volatile std::sig_atomic_t was_interrupted = 0;

/// Interrupts the wait for a reply by closing the connection, which is also the only way to cancel
/// a BLPOP on the server.
void OnInterrupt(int /*signal*/) {
  was_interrupted = 1;
  if (awaited_socket >= 0) shutdown(awaited_socket, SHUT_RDWR);
}

bool Print(std::string_view text) {
  return std::fwrite(text.data(), 1, text.size(), stdout) == text.size() &&
         std::fflush(stdout) == 0;
}

int Complain(std::string_view message, int code = kFailed) {
  std::fprintf(stderr, "cloakroom-cli: %s\n", PrintableText(message).c_str());
  return code;
}

Result<ArgList> ArgsOf(std::string_view line) {
  if (line.ends_with('\n')) line.remove_suffix(1);
  if (line.find('\0') != line.npos)
    return Fail(Code::kInvalid, R"(a NUL byte must be written "\x00"; is the text in UTF-16?)");
  if (const size_t first = line.find_first_not_of(" \t"); first != line.npos && line[first] == '#')
    return ArgList();
  RequestArgs args;
  if (!SplitInline(line, args))
    return Fail(Code::kInvalid, "a quote is not closed, or no space follows it");
  return ArgList(args.views.begin(), args.views.end());
}

bool Leaves(const ArgList& args) {
  return EqualsIgnoreCase(args[0], "quit") || EqualsIgnoreCase(args[0], "exit");
}

bool DisablesReplies(const ArgList& args) {
  return args.size() == 3 && EqualsIgnoreCase(args[0], "client") &&
         EqualsIgnoreCase(args[1], "reply") &&
         (EqualsIgnoreCase(args[2], "off") || EqualsIgnoreCase(args[2], "skip"));
}

class Shell {
 public:
  explicit Shell(const ShellOptions& options)
      : options_(options), server_(options.endpoint, options.wants_resp3) {
    RegisterAllModules(registry_);
  }

  /// Runs one command, and returns its exit code. Fails if the connection is missing or lost.
  Result<int> Run(const ArgList& args) {
    if (EqualsIgnoreCase(args[0], "help")) {
      const auto text = Help().About(absl::StrJoin(args.begin() + 1, args.end(), " "));
      return !text ? Complain(text.error().message) : Print(*text) ? 0 : kFailed;
    }
    if (const auto code = options_.run_own(server_, args, options_.form == ReplyForm::kJson))
      return *code;
    if (DisablesReplies(args)) return Complain("CLIENT REPLY: this tool waits for each reply");
    bool owes_hint =
        options_.form == ReplyForm::kTerminal && IsEndless(args) && !server_.in_transaction();
    const auto show = [&](const ReplyTree& reply) {
      if (std::exchange(owes_hint, false) && !reply.is_error()) Print("Listening until Ctrl-C.\n");
      return Print(ReplyText(reply, options_.form, UvClock().WallMs()));
    };
    TRY(const bool accepted, server_.Say(args, show));
    return accepted ? 0 : kFailed;
  }

  /// Runs each line of standard input as a command. Stops at the first line that cannot be sent,
  /// because a later EXEC would commit an incomplete transaction.
  Result<int> RunInput() {
    std::optional<int> worst;
    std::string line;
    for (size_t number = 1; std::ferror(stdout) == 0 && std::getline(std::cin, line); ++number) {
      if (number == 1 && line.starts_with(kByteOrderMark)) line.erase(0, kByteOrderMark.size());
      const Result<ArgList> args = ArgsOf(line);
      if (args && args->empty()) continue;
      worst = worst.value_or(0);
      if (args && Leaves(*args)) break;
      const Result<int> code = args ? Run(*args) : tl::unexpected(args.error());
      if (!code) return Fail(code.error().code, "line {}: {}", number, code.error().message);
      worst = std::max(*worst, *code);
    }
    if (server_.in_transaction()) return Complain("MULTI has no EXEC, so it was discarded");
    return worst ? *worst : Complain("no command given. See cloakroom-cli --help", kWrongUsage);
  }

  Result<int> RunPrompt() {
    TRY_VOID(server_.Connect());
    struct sigaction action = {};
    action.sa_handler = OnInterrupt;
    sigaction(SIGINT, &action, nullptr);
    const HistoryFile file;
    LineEditor editor([this]() -> const CommandHelp& { return Help(); });
    for (const std::string& line : file.Load()) editor.Remember(line);
    Print("Type help to see the commands. Tab completes them, and Ctrl-D exits.\n");
    while (const std::optional<std::string> line = editor.Read(PromptText())) {
      const Result<ArgList> args = ArgsOf(*line);
      if (!args) Complain(args.error().message);
      if (!args || args->empty()) continue;
      if (Leaves(*args)) break;
      const std::string kept = HistoryLine(registry_, *args, server_.endpoint().password);
      if (!kept.empty() && !line->starts_with(' ') && editor.Remember(kept)) file.Append(kept);
      if (EqualsIgnoreCase(args->front(), "clear"))
        editor.ClearScreen();
      else if (std::ranges::count(*args, kRedacted) > 0)
        Complain(fmt::format(
            "{} is a placeholder for a word that was not saved in the history: type it again",
            kRedacted));
      else
        RunTyped(*args);
    }
    return 0;
  }

 private:
  /// Runs a command typed at the prompt. Neither a lost connection nor Ctrl-C ends the shell.
  void RunTyped(const ArgList& args) {
    server_.ForgetIfClosed();
    const bool was_in_transaction = server_.in_transaction();
    was_interrupted = 0;
    const Result<void> connected =
        EqualsIgnoreCase(args[0], "help") ? Result<void>() : server_.Connect(args);
    awaited_socket = server_.socket();
    const Result<int> code = connected ? Run(args) : tl::unexpected(connected.error());
    awaited_socket = -1;
    // Ctrl-C can interrupt a write to the terminal. Clear the error so that later output works.
    std::clearerr(stdout);
    if (was_interrupted != 0)
      Print("\n");
    else if (!code)
      Complain(code.error().message);
    if (!code && was_in_transaction) Complain("MULTI was discarded because the connection closed");
  }

  [[nodiscard]] std::string PromptText() const {
    const Endpoint& at = server_.endpoint();
    return PrintableText(fmt::format("{}{}{}> ", at.Address(),
                                     at.database != 0 ? fmt::format("[{}]", at.database) : "",
                                     server_.in_transaction() ? "(TX)" : ""));
  }

  /// Fetches the command help once per login. It uses a separate connection, because the main one
  /// may be in a transaction.
  const CommandHelp& Help() {
    Endpoint endpoint = server_.endpoint();
    const ArgList login = {endpoint.user, endpoint.password};
    if (std::exchange(help_login_, login) == login) return *help_;
    endpoint.timeout = kDocsTimeout;
    const auto docs = Conversation(endpoint, false).Ask({"COMMAND", "DOCS"});
    return docs ? help_.emplace(*docs) : help_.emplace(registry_);
  }

  const ShellOptions& options_;
  Conversation server_;
  Registry registry_;
  std::optional<CommandHelp> help_;
  ArgList help_login_;
};

}  // namespace

bool WasInterrupted() { return was_interrupted != 0; }

int RunShell(const ShellOptions& options, const std::vector<std::string>& args) {
  Shell shell(options);
  const bool has_person = isatty(STDIN_FILENO) != 0 && isatty(STDOUT_FILENO) != 0;
  const Result<int> code = !args.empty() ? shell.Run(args)
                           : has_person  ? shell.RunPrompt()
                                         : shell.RunInput();
  return code ? *code : Complain(code.error().message);
}

}  // namespace cloakroom
