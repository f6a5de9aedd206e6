#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "tests/support/seeded_random.h"

namespace cloakroom {

/// Draws commands: all kinds that write, and some that read. They use a few keys, databases, users
/// and tokens, so that they affect each other. Tokens and dumped values from replies are used in
/// later commands.
class RandomCommands {
 public:
  using Words = std::vector<std::string>;

  static constexpr uint64_t kFewKeys = 12;

  /// `keys` is the number of keys in each database. If it is above kFewKeys, some commands and
  /// transactions write many keys at once.
  RandomCommands(SeededRandom& random, uint32_t databases, uint64_t keys = kFewKeys)
      : random_(random), databases_(databases), keys_(keys) {}

  [[nodiscard]] Words Next();
  /// Whether the next commands belong to a transaction of many commands.
  [[nodiscard]] bool in_burst() const { return !burst_.empty(); }
  /// Learns from the reply to `words`.
  void Learn(const Words& words, std::string_view reply);
  /// Forgets the state of a connection that has ended.
  void Reconnect() {
    in_multi_ = false;
    burst_.clear();
  }

  /// The token in the reply to a command that creates one, or empty.
  [[nodiscard]] static std::string_view TokenIn(std::string_view reply);

 private:
  [[nodiscard]] bool Chance(uint64_t percent) { return random_.Below(100) < percent; }
  [[nodiscard]] const std::string& Any(const std::vector<std::string>& of) {
    return of[random_.Below(of.size())];
  }
  [[nodiscard]] std::string Number(uint64_t below) { return std::to_string(random_.Below(below)); }
  [[nodiscard]] std::string Key() { return "key:" + Number(keys_); }
  [[nodiscard]] std::string Value();
  [[nodiscard]] std::string Database() { return Number(databases_); }

  [[nodiscard]] Words OnString();
  [[nodiscard]] Words OnHash();
  [[nodiscard]] Words OnSet();
  [[nodiscard]] Words OnSequence();
  [[nodiscard]] Words OnStream();
  [[nodiscard]] Words OnKey();
  [[nodiscard]] Words OnAll();
  [[nodiscard]] Words OnTransaction();
  [[nodiscard]] Words Large();
  [[nodiscard]] Words Many();

  [[nodiscard]] const std::string& Namespace();
  [[nodiscard]] const std::string& User();
  [[nodiscard]] std::string Token();
  [[nodiscard]] std::string OwnToken();
  void AddPairs(Words& words, const char* option);
  void AddSpans(Words& words);
  void AddCap(Words& words);
  [[nodiscard]] Words MakeSession();
  [[nodiscard]] Words UseSession();
  [[nodiscard]] Words EndSessions();
  [[nodiscard]] Words Policy();

  SeededRandom& random_;
  const uint32_t databases_;
  const uint64_t keys_;
  bool in_multi_ = false;
  std::deque<Words> burst_;
  std::deque<std::string> tokens_;   // newest last
  std::deque<std::string> handles_;  // newest last
  std::string dump_;                 // a payload of DUMP
};

}  // namespace cloakroom
