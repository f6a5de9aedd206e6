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
  /// `help` is called each time Tab is pressed.
  explicit LineEditor(std::function<const CommandHelp&()> help);
  ~LineEditor();
  LineEditor(const LineEditor&) = delete;
  LineEditor& operator=(const LineEditor&) = delete;

  /// Reads a line. Returns "" after Ctrl-C, and nullopt after Ctrl-D or if the terminal closes.
  [[nodiscard]] std::optional<std::string> Read(const std::string& prompt);
  /// Adds `line` to the in-memory history. Returns false if it repeats the previous line.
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
