#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/base/text/memory_size.h"

namespace cloakroom {

/// How an option's arguments are parsed.
enum class OptionKind : uint8_t {
  kBool,           // yes or no
  kInteger,        // a decimal integer
  kOctal,          // an octal file mode
  kMemory,         // bytes, or with a unit: 1k = 1000, 1kb = 1024, ...
  kMemoryPercent,  // like kMemory, or a percentage (5% is stored as -5), or a default of auto
  kText,           // one argument, unchanged
  kChoice,         // one of `choices`
  kArgs,           // any number of arguments
  kPercentiles,    // any number of values from 0 to 100
  kOutputLimits,   // class, hard, soft and seconds for each class
  kSaveRules,      // pairs of seconds and changes
  kHost,           // an address or a name; may be empty
  kPeer,           // a host and its port, or "no one"
  kPeers,          // any number of host:port
  kRedisUrl,       // redis://...; may be empty
  kEventClasses,   // letters of notify-keyspace-events
  kKeep,           // a size like kMemory, a duration (90s, 30min, 12h, 7d), or one of each
};

enum OptionFlag : uint32_t {
  kImmutable = 1 << 0,    // CONFIG SET rejects the option
  kProtected = 1 << 1,    // CONFIG SET rejects the option, because it could expose files
  kOnlyDefault = 1 << 2,  // CONFIG SET accepts only the default; files cannot change it
  kFixed = 1 << 3,        // CONFIG SET accepts only the current value
  kNoEffect = 1 << 4,     // the value is only stored and shown
  kForOneStart = 1 << 5,  // CONFIG REWRITE does not copy it from the command line
};

/// A parsed option value, as canonical text and in typed form.
struct OptionValue {
  std::string text;
  int64_t number = 0;               // the numeric value, a choice's index, or a peer's port
  std::vector<std::string> args;    // the values of a list, or a peer's host
  std::vector<OutputLimit> limits;  // output limits for normal, replica and pubsub clients
  std::vector<int64_t> numbers;     // pairs of seconds and changes, or a size and a duration
};

/// The definition of an option.
struct Option {
  std::string_view name;
  std::string_view alias;  // the name in an older Redis or in Valkey, or empty
  OptionKind kind;
  uint32_t flags;
  std::string_view default_text;
  int64_t min = 0;
  int64_t max = 0;
  std::string_view choices = "";  // the allowed values, separated by spaces
  /// Stores the value in `settings`. nullptr if the option has no effect or is read by name.
  void (*apply)(Settings& settings, const OptionValue& value) = nullptr;
};

/// All options, sorted by name.
[[nodiscard]] std::span<const Option> AllOptions();

/// Finds an option by its case-insensitive name or alias. Returns nullptr if there is none.
[[nodiscard]] const Option* FindOption(std::string_view name);

/// Parses the arguments after an option's name. Errors carry Redis's message.
///   current  the old value; client-output-buffer-limit keeps the classes that `args` omit
[[nodiscard]] Result<OptionValue> ReadOptionValue(const Option& option,
                                                  std::span<const std::string> args,
                                                  const OptionValue& current);

}  // namespace cloakroom
