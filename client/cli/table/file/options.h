#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/format/dates.h"

namespace cloakroom::tables {

enum class Kind : uint8_t { kUsers, kFriends };

/// A friendship's state, as seen by its first user.
enum class State : uint8_t { kFriends, kSent, kReceived };

/// A --map SOURCE=FIELD option. The field "-" skips the column.
struct Mapping {
  std::string source;
  std::string field;
};

/// The user's description of an input file. Anything left unset is detected.
struct FileOptions {
  Kind kind = Kind::kUsers;
  std::string encoding{};  // never detected: see TextFile::Open
  std::optional<char> separator{};
  std::optional<bool> quotes{};
  std::optional<bool> escapes{};
  std::optional<bool> is_old_export{};  // CSV exported by version 0.2.0
  std::optional<std::string> null_word{};
  uint64_t header_line = 0;  // 0: detect it
  bool has_no_header = false;
  std::vector<std::string> columns{};  // override the header, or supply a missing one
  std::vector<Mapping> map{};
  std::string model{};      // the model to import from a Django dump
  bool keeps_case = false;  // preserve the case of field names
  bool any_ids = false;     // accept ids that look damaged
  TimeOptions times{};
  std::optional<State> default_state{};  // for friendships without a state
  std::string name{};                    // the file name, which may suggest friend requests
};

}  // namespace cloakroom::tables
