// Fuzzes the text handling of cloakroom-cli. Every parsed reply must yield valid JSON and no
// terminal control codes. A history entry must be a single line with as many words as the input. An
// audit log line is accepted only if it is JSON, and must print as one escaped line.

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string_view>

#include "client/cli/format/text_layout.h"
#include "client/cli/incident/audit_record.h"
#include "client/cli/incident/typed_time.h"
#include "client/cli/shell/command_help.h"
#include "client/cli/shell/history.h"
#include "client/cli/shell/reply_text.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/resp/inline_args.h"
#include "store/base/check.h"

namespace cloakroom {
namespace {

void ReadAsReply(std::string_view input) {
  const Result<ReplyTree> reply = ParseReplyTree(input);
  if (!reply) return;
  CHECK(nlohmann::json::accept(ReplyText(*reply, ReplyForm::kJson)));
  CHECK(ReplyText(*reply, ReplyForm::kTerminal).find('\x1b') == input.npos);
  CHECK(CommandHelp(*reply).About("get").value_or("").find('\x1b') == input.npos);
}

void ReadAsLine(std::string_view input) {
  static Registry registry;
  if (registry.commands().empty()) RegisterAllModules(registry);
  RequestArgs typed, recalled;
  if (!SplitInline(input, typed) || typed.views.empty()) return;
  const std::string kept = HistoryLine(registry, {typed.views.begin(), typed.views.end()}, "");
  CHECK(kept.find('\n') == kept.npos && SplitInline(kept, recalled));
  CHECK(kept.empty() || recalled.views.size() == typed.views.size());
}

void ReadAsAuditLine(std::string_view input) {
  incident::AuditRecord record;
  if (!record.Parse(input)) return;
  CHECK(nlohmann::json::accept(input));
  CHECK(PrintableText(record.Text()) == record.Text());
}

void ReadAsTime(std::string_view input) {
  if (const auto time = incident::ParseTypedTime(input)) CHECK(time->At(kDeadlineMax) >= 0);
}

}  // namespace
}  // namespace cloakroom

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  cloakroom::ReadAsReply(input);
  cloakroom::ReadAsLine(input);
  cloakroom::ReadAsAuditLine(input);
  cloakroom::ReadAsTime(input);
  return 0;
}
