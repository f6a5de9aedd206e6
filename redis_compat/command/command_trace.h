#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/client_state.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/command/server_control.h"
#include "store/base/time.h"

namespace cloakroom {

/// The words with secrets replaced. They lie in `storage` and `words`. If the command has no
/// secrets, nothing is copied.
[[nodiscard]] Args WithoutSecrets(const Command& command, Args args,
                                  std::vector<std::string>& storage,
                                  std::vector<std::string_view>& words);

/// How SLOWLOG and MONITOR show a command. Secret words are replaced.

/// A line for MONITOR: +1700000000.123000 [0 127.0.0.1:50412] "set" "k" "v" and CRLF.
[[nodiscard]] std::string MonitorLine(const ClientState& client, uint32_t db,
                                      const Command& command, Args args, TimeMs now);

/// An entry for SLOWLOG, whose `id` the slow log sets. It has at most 32 words of at most 128
/// bytes, and says how much was cut.
[[nodiscard]] SlowLogEntry MakeSlowLogEntry(const ClientState& client, const Command& command,
                                            Args args, TimeMs now, int64_t duration_us);

}  // namespace cloakroom
