#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cloakroom::tables {

enum class Kind : uint8_t { kUsers, kFriends };

/// What the first user of a pair is to the second.
enum class State : uint8_t { kFriends, kSent, kReceived };

/// What 01/02/2024 means.
enum class DateOrder : uint8_t { kUnknown, kDayFirst, kMonthFirst };
/// What a time counts that is a plain number. kDays are those of a spreadsheet, from 1899-12-30.
enum class TimeUnit : uint8_t { kBySize, kSeconds, kMilliseconds, kDays };

struct TimeOptions {
  DateOrder order = DateOrder::kUnknown;
  TimeUnit unit = TimeUnit::kBySize;
  bool is_local = false;  // a time without an offset is in the zone of the process, not in UTC
};

/// --map SOURCE=FIELD. The field "-" leaves the column out.
struct Mapping {
  std::string source;
  std::string field;
};

/// What the user says of a file. The rest is found out.
struct FileOptions {
  Kind kind = Kind::kUsers;
  std::string encoding{};
  std::optional<char> separator{};
  std::optional<bool> quotes{};
  std::optional<bool> escapes{};
  std::optional<bool> is_old_export{};  // CSV that version 0.2.0 has written
  std::optional<std::string> null_word{};
  uint64_t header_line = 0;  // 0: not said
  bool has_no_header = false;
  std::vector<std::string> columns{};  // replace the header, or stand for it
  std::vector<Mapping> map{};
  std::string model{};      // which objects of a Django dump are the rows
  bool keeps_case = false;  // of the names of fields
  bool any_ids = false;     // also those that look damaged
  TimeOptions times{};
  std::optional<State> default_state{};  // of pairs without a state
  std::string name{};                    // of the file; it may show that its rows are requests
};

}  // namespace cloakroom::tables
