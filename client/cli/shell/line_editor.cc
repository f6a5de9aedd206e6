#include "client/cli/shell/line_editor.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <cerrno>
#include <clocale>
#include <cstdio>
#include <utility>

#include "client/cli/format/text_layout.h"
#include "client/cli/shell/history.h"

namespace cloakroom {

LineEditor::LineEditor(std::function<const CommandHelp&()> help) : help_(std::move(help)) {
  // In the C locale, libedit drops all non-ASCII characters.
  const char* const locale = std::setlocale(LC_CTYPE, "");
  if (locale == nullptr || std::string_view(locale) == "C") std::setlocale(LC_CTYPE, "C.UTF-8");
  lines_ = history_init();
  HistEvent event;
  history(lines_, &event, H_SETSIZE, static_cast<int>(kHistoryLinesMax));
  history(lines_, &event, H_SETUNIQUE, 1);
  editor_ = el_init("cloakroom-cli", stdin, stdout, stderr);
  el_set(editor_, EL_CLIENTDATA, this);
  el_set(editor_, EL_EDITOR, "emacs");
  el_set(editor_, EL_SIGNAL, 1);
  el_set(editor_, EL_PROMPT, Prompt);
  el_set(editor_, EL_HIST, history, lines_);
  constexpr std::pair<const char*, const char*> kKeys[] = {
      {"^R", "em-inc-search-prev"}, {"^W", "ed-delete-prev-word"},     {"\\e[1~", "ed-move-to-beg"},
      {"\\e[4~", "ed-move-to-end"}, {"\\e[3~", "ed-delete-next-char"}, {"\\e[1;5C", "em-next-word"},
      {"\\e[1;5D", "ed-prev-word"}};
  for (const auto& [key, action] : kKeys) el_set(editor_, EL_BIND, key, action, nullptr);
  // Read .editrc before binding Tab and Ctrl-C, because selecting vi mode resets all key bindings.
  el_source(editor_, nullptr);
  el_wset(editor_, EL_ADDFN, L"complete", L"Complete the word", Complete);
  el_wset(editor_, EL_ADDFN, L"cancel", L"Drop the line", Cancel);
  el_set(editor_, EL_BIND, "^I", "complete", nullptr);
  el_set(editor_, EL_BIND, "^C", "cancel", nullptr);
  // Treat Ctrl-C as an ordinary key while editing, because libedit would miss a signal between two
  // reads.
  el_set(editor_, EL_SETTY, "-d", "-intr", "intr=", nullptr);
}

LineEditor::~LineEditor() {
  el_end(editor_);
  history_end(lines_);
}

std::optional<std::string> LineEditor::Read(const std::string& prompt) {
  prompt_ = prompt;
  is_cancelled_ = false;
  // Put the terminal in raw mode first, so that keys typed right after the prompt reach libedit.
  el_set(editor_, EL_PREP_TERM, 1);
  int count = 0;
  const char* const line = el_gets(editor_, &count);
  if (line != nullptr) return is_cancelled_ ? "" : line;
  const bool goes_on = count < 0 && errno == EINTR;
  std::puts("");
  return goes_on ? std::optional<std::string>("") : std::nullopt;
}

bool LineEditor::Remember(const std::string& line) {
  HistEvent event;
  return history(lines_, &event, H_ENTER, line.c_str()) > 0;
}

void LineEditor::ClearScreen() { el_set(editor_, EL_ECHOTC, "-s", "cl", nullptr); }

LineEditor& LineEditor::Of(EditLine* editor) {
  void* self = nullptr;
  el_get(editor, EL_CLIENTDATA, &self);
  return *static_cast<LineEditor*>(self);
}

char* LineEditor::Prompt(EditLine* editor) { return Of(editor).prompt_.data(); }

unsigned char LineEditor::Cancel(EditLine* editor, wint_t /*key*/) {
  Of(editor).is_cancelled_ = true;
  el_push(editor, "\x05^C\n");  // Ctrl-E goes to the end of the line
  return CC_NORM;
}

unsigned char LineEditor::Complete(EditLine* editor, wint_t /*key*/) {
  const LineInfo* const info = el_line(editor);
  const std::string line(info->buffer, info->cursor);
  const size_t typed = line.size() - (line.rfind(' ') + 1);
  const CommandHelp& help = Of(editor).help_();
  const std::vector<std::string> completions = help.Completions(line);
  if (!completions.empty()) {
    std::string common(completions.front().begin(),
                       std::ranges::mismatch(completions.front(), completions.back()).in1);
    if (completions.size() == 1) common += ' ';
    if (common.size() > typed) {
      el_deletestr(editor, static_cast<int>(typed));
      el_insertstr(editor, common.c_str());
      return CC_REFRESH;
    }
  }
  const std::string hint =
      completions.empty() ? help.SyntaxOf(line) : WrappedText(absl::StrJoin(completions, " "), 0);
  if (hint.empty()) return CC_ERROR;
  // A redisplay erases one row above the cursor for each time the line has wrapped, so pad the hint
  // with blank rows.
  int columns = 0;
  el_get(editor, EL_GETTC, "co", &columns, nullptr);
  const size_t wraps =
      (Of(editor).prompt_.size() + line.size()) / static_cast<size_t>(std::max(columns, 1));
  std::printf("\n%s%s", hint.c_str(), std::string(wraps, '\n').c_str());
  return CC_REDISPLAY;
}

}  // namespace cloakroom
