#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"

namespace cloakroom {

/// About how much a record holds beside the words of a command: for each word, and for the command.
inline constexpr uint64_t kLoggedBesidesWord = 32;
inline constexpr uint64_t kLoggedBesidesCommand = 128;

/// The commands that a client has sent since MULTI.
class MultiQueue {
 public:
  struct Queued {
    const Command* command;
    std::vector<std::string> words;
  };

  /// Copies the words.
  void Add(const Command& command, Args args) {
    commands_.push_back({&command, {args.words().begin(), args.words().end()}});
    flags_ |= command.spec->flags;
    words_ += args.size();
    for (const std::string_view word : args.words()) word_bytes_ += word.size();
  }

  /// Calls `visit(const Command&, Args)` for each command, in order.
  template <typename Visit>
  void ForEach(const Visit& visit) const {
    std::vector<std::string_view> words;
    for (const Queued& queued : commands_) {
      words.assign(queued.words.begin(), queued.words.end());
      visit(*queued.command, Args(words));
    }
  }
  [[nodiscard]] const std::vector<Queued>& commands() const { return commands_; }
  [[nodiscard]] size_t size() const { return commands_.size(); }
  /// Whether any command has one of these CommandFlag.
  [[nodiscard]] bool AnyHas(uint64_t flags) const { return (flags_ & flags) != 0; }

  [[nodiscard]] size_t word_bytes() const { return word_bytes_; }
  /// About how much the commands add to the log, unless one has kCopiesValues.
  [[nodiscard]] uint64_t log_bytes() const {
    return size() * kLoggedBesidesCommand + words_ * kLoggedBesidesWord + word_bytes_;
  }
  /// About how much memory the queue takes.
  [[nodiscard]] size_t memory_bytes() const {
    return size() * sizeof(Queued) + words_ * sizeof(std::string) + word_bytes_;
  }

 private:
  std::vector<Queued> commands_;
  uint64_t flags_ = 0;
  size_t words_ = 0;
  size_t word_bytes_ = 0;
};

}  // namespace cloakroom
