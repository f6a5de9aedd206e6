#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/sessions/value/text_table.h"

namespace cloakroom {

/// The meta name under which session stores keep the browser's user agent.
inline constexpr std::string_view kAgentMeta = "agent";

/// The texts that the sessions of one namespace share: the names of fields and meta, and the values
/// of kAgentMeta. What is too long, or finds its table full, is stored inline in the sessions.
///
/// In a value, a name is a varint: id * 2, or else size * 2 + 1 followed by the bytes.
class FieldNames {
 public:
  static constexpr size_t kNamesMax = TextTable::kTextsMax;
  static constexpr size_t kNameBytesMax = 128;
  /// The sizes of the agents that are shared, as PutText encodes them.
  static constexpr size_t kAgentBytesMin = 24;
  static constexpr size_t kAgentBytesMax = 512;

  /// `seed` keys the hash of the texts.
  explicit FieldNames(uint64_t seed) : names_(seed), agents_(seed) {}

  /// Appends the encoded `name` and adds a reference to it.
  void Append(std::string& out, std::string_view name);
  /// Reads a name and moves `at` past it. The view is valid while the name is referenced.
  [[nodiscard]] std::string_view Read(const char*& at) const;
  static void Skip(const char*& at);
  /// Drops one reference to the name at `at`.
  void Release(const char* at);

  /// Adds a reference to the output of PutText for an agent. Returns its number, or 0 if it is not
  /// shared.
  [[nodiscard]] uint32_t UseAgent(std::string_view stored);
  [[nodiscard]] std::string_view Agent(uint32_t number) const { return agents_.At(number - 1); }
  /// Drops one reference, unless `number` is 0.
  void ReleaseAgent(uint32_t number) {
    if (number != 0) agents_.Release(number - 1);
  }

  /// The number of names and agents.
  [[nodiscard]] size_t size() const { return names_.size() + agents_.size(); }
  /// Their approximate memory.
  [[nodiscard]] size_t bytes() const { return names_.bytes() + agents_.bytes(); }

 private:
  TextTable names_;
  TextTable agents_;
};

}  // namespace cloakroom
