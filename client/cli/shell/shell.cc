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
#include "redis_compat/command/secret_words.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/resp/inline_words.h"
#include "store/uv/uv_clock.h"

namespace cloakroom {
namespace {

using Words = Conversation::Words;
constexpr int kFailed = 1, kWrongUsage = 2;
constexpr std::chrono::seconds kDocsTimeout(5);

volatile std::sig_atomic_t awaited_socket = -1;
volatile std::sig_atomic_t was_interrupted = 0;

/// Ends the wait for a reply. Only the end of the connection also takes a BLPOP off the server.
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

Result<Words> WordsOf(std::string_view line) {
  if (line.ends_with('\n')) line.remove_suffix(1);
  if (line.find('\0') != line.npos)
    return Fail(Code::kInvalid, R"(a NUL byte must be written "\x00"; is the text in UTF-16?)");
  if (const size_t first = line.find_first_not_of(" \t"); first != line.npos && line[first] == '#')
    return Words();
  RequestWords words;
  if (!SplitInline(line, words))
    return Fail(Code::kInvalid, "a quote is not closed, or no space follows it");
  return Words(words.views.begin(), words.views.end());
}

bool Leaves(const Words& words) {
  return EqualsIgnoreCase(words[0], "quit") || EqualsIgnoreCase(words[0], "exit");
}

bool TurnsRepliesOff(const Words& words) {
  return words.size() == 3 && EqualsIgnoreCase(words[0], "client") &&
         EqualsIgnoreCase(words[1], "reply") &&
         (EqualsIgnoreCase(words[2], "off") || EqualsIgnoreCase(words[2], "skip"));
}

class Shell {
 public:
  explicit Shell(const ShellOptions& options)
      : options_(options), server_(options.endpoint, options.wants_resp3) {
    RegisterAllModules(registry_);
  }

  /// Runs one command, and returns its exit code.
  ///   errors  there is no connection, or it was lost
  Result<int> Run(const Words& words) {
    if (EqualsIgnoreCase(words[0], "help")) {
      const auto text = Help().About(absl::StrJoin(words.begin() + 1, words.end(), " "));
      return !text ? Complain(text.error().message) : Print(*text) ? 0 : kFailed;
    }
    if (const auto code = options_.run_own(server_, words, options_.form == ReplyForm::kJson))
      return *code;
    if (TurnsRepliesOff(words)) return Complain("CLIENT REPLY: this tool waits for each reply");
    bool owes_hint =
        options_.form == ReplyForm::kTerminal && IsEndless(words) && !server_.in_transaction();
    const auto show = [&](const ReplyTree& reply) {
      if (std::exchange(owes_hint, false) && !reply.is_error()) Print("Listening until Ctrl-C.\n");
      return Print(ReplyText(reply, options_.form, UvClock().WallMs()));
    };
    TRY(const bool accepted, server_.Say(words, show));
    return accepted ? 0 : kFailed;
  }

  /// Runs the lines of standard input. It stops at one that cannot be sent, because the EXEC
  /// behind it would commit a part of a transaction.
  Result<int> RunInput() {
    constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
    std::optional<int> worst;
    std::string line;
    for (size_t number = 1; std::ferror(stdout) == 0 && std::getline(std::cin, line); ++number) {
      if (number == 1 && line.starts_with(kByteOrderMark)) line.erase(0, kByteOrderMark.size());
      const Result<Words> words = WordsOf(line);
      if (words && words->empty()) continue;
      worst = worst.value_or(0);
      if (words && Leaves(*words)) break;
      const Result<int> code = words ? Run(*words) : tl::unexpected(words.error());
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
      const Result<Words> words = WordsOf(*line);
      if (!words) Complain(words.error().message);
      if (!words || words->empty()) continue;
      if (Leaves(*words)) break;
      const std::string kept = HistoryLine(registry_, *words, server_.endpoint().password);
      if (!kept.empty() && !line->starts_with(' ') && editor.Remember(kept)) file.Append(kept);
      if (EqualsIgnoreCase(words->front(), "clear"))
        editor.ClearScreen();
      else if (std::ranges::count(*words, kRedacted) > 0)
        Complain(fmt::format(
            "{} is a placeholder for a word that was not saved in the history: type it again",
            kRedacted));
      else
        RunTyped(*words);
    }
    return 0;
  }

 private:
  /// Run for the prompt, which outlives connections and Ctrl-C.
  void RunTyped(const Words& words) {
    server_.ForgetIfClosed();
    const bool was_in_transaction = server_.in_transaction();
    was_interrupted = 0;
    const Result<void> connected =
        EqualsIgnoreCase(words[0], "help") ? Result<void>() : server_.Connect(words);
    awaited_socket = server_.socket();
    const Result<int> code = connected ? Run(words) : tl::unexpected(connected.error());
    awaited_socket = -1;
    // What the terminal has not taken when Ctrl-C comes is no lasting failure.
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

  /// Asks once for each login, on a connection of its own: this one may be in a transaction.
  const CommandHelp& Help() {
    Endpoint endpoint = server_.endpoint();
    const Words login = {endpoint.user, endpoint.password};
    if (std::exchange(help_login_, login) == login) return *help_;
    endpoint.timeout = kDocsTimeout;
    const auto docs = Conversation(endpoint, false).Ask({"COMMAND", "DOCS"});
    return docs ? help_.emplace(*docs) : help_.emplace(registry_);
  }

  const ShellOptions& options_;
  Conversation server_;
  Registry registry_;
  std::optional<CommandHelp> help_;
  Words help_login_;
};

}  // namespace

int RunShell(const ShellOptions& options, const std::vector<std::string>& words) {
  Shell shell(options);
  const bool has_person = isatty(STDIN_FILENO) != 0 && isatty(STDOUT_FILENO) != 0;
  const Result<int> code = !words.empty() ? shell.Run(words)
                           : has_person   ? shell.RunPrompt()
                                          : shell.RunInput();
  return code ? *code : Complain(code.error().message);
}

}  // namespace cloakroom
