#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"

namespace cloakroom {

/// Estimated log overhead in bytes, per argument and per command.
inline constexpr uint64_t kLoggedBesidesWord = 32;
inline constexpr uint64_t kLoggedBesidesCommand = 128;

/// The commands that a client has sent since MULTI.
class MultiQueue {
 public:
  struct Queued {
    const Command* command;
    std::vector<std::string> words;
  };

  /// Copies the arguments.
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
  /// Whether any queued command has one of the CommandFlag bits in `flags`.
  [[nodiscard]] bool AnyHas(uint64_t flags) const { return (flags_ & flags) != 0; }

  [[nodiscard]] size_t word_bytes() const { return word_bytes_; }
  /// The estimated log size of the commands. Not valid if one has kCopiesValues.
  [[nodiscard]] uint64_t log_bytes() const {
    return size() * kLoggedBesidesCommand + words_ * kLoggedBesidesWord + word_bytes_;
  }
  /// The estimated memory use of the queue.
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
