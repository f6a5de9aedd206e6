// Fuzzes the console's request parsers. No input may crash them, produce a write that is sent to
// every node, or produce a write that spans two lines of the audit log.

#include <cstdint>

#include "client/cli/console/audit_log.h"
#include "client/cli/console/requests.h"
#include "store/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace console = cloakroom::console;
  const auto input = cloakroom::ReadHttpRequest({reinterpret_cast<const char*>(data), size},
                                                console::kRequestLimits);
  const cloakroom::HttpRequest& request = input.request;
  const console::Reach reach{.hosts = {"console"}, .behind_proxy = true, .exposed = true};
  CHECK(!console::HasOwnHost(request, reach) || !request.Field("host").empty());
  CHECK(console::ClientAddress(request, reach).size() <= 64);
  static_cast<void>(console::IsCrossSite(request));
  static_cast<void>(console::AccountOf(request));
  for (const console::ArgList& args : console::CommandsOf(request).value_or(console::Commands())) {
    CHECK(!args.empty() && (!console::IsWrite(args) || request.path == "/api/any"));
    CHECK(console::AuditLine(args.back(), "", args, nullptr).find('\n') == std::string::npos);
  }
  return 0;
}
