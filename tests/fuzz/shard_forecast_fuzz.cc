// Fuzzes the parser of other nodes' shard forecast counts. Accepted counts must fit an INFO line.

#include <cstdint>
#include <string_view>

#include "redis_compat/dispatch/shard_forecast.h"
#include "store/base/check.h"
#include "tests/support/fake_server_control.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static cloakroom::FakeServerControl server;
  cloakroom::ShardForecast forecast(server.control);
  forecast.Receive(1, std::string_view(reinterpret_cast<const char*>(data), size));
  for (const cloakroom::ShardForecast::Row& row : forecast.Rows())
    CHECK(!row.remedy.empty() && row.command.find_first_of("\r\n:") == std::string::npos);
  return 0;
}
