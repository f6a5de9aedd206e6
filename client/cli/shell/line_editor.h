#pragma once

#include <histedit.h>

#include <functional>
#include <optional>
#include <string>

#include "client/cli/shell/command_help.h"

namespace cloakroom {

/// Reads lines from the terminal with libedit, which ~/.editrc configures.
class LineEditor {
 public:
  /// `help` is called at each Tab.
  explicit LineEditor(std::function<const CommandHelp&()> help);
  ~LineEditor();
  LineEditor(const LineEditor&) = delete;
  LineEditor& operator=(const LineEditor&) = delete;

  /// The next line. Empty after Ctrl-C, and nothing after Ctrl-D or when the terminal is gone.
  [[nodiscard]] std::optional<std::string> Read(const std::string& prompt);
  /// Lets the arrow keys and Ctrl-R find `line`. False: it repeats the last one.
  bool Remember(const std::string& line);
  void ClearScreen();

 private:
  static LineEditor& Of(EditLine* editor);
  static char* Prompt(EditLine* editor);
  static unsigned char Complete(EditLine* editor, wint_t key);
  static unsigned char Cancel(EditLine* editor, wint_t key);

  std::function<const CommandHelp&()> help_;
  std::string prompt_;
  bool is_cancelled_ = false;
  History* lines_ = nullptr;
  EditLine* editor_ = nullptr;
};

}  // namespace cloakroom
