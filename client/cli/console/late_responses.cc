#include "client/cli/console/late_responses.h"

#include <utility>

namespace cloakroom::console {
namespace {

constexpr TimeMs kPromptMs = 300;
// A hidden tab may run its timers only once a minute.
constexpr TimeMs kKeptMs = 180'000;

}  // namespace

RespondHttp LateResponses::Defer(const std::string& key, HttpResponse pending,
                                 RespondHttp respond) {
  Entry& entry = entries_[key];
  entry.respond = std::move(respond);
  entry.response = std::move(pending);
  entry.timer = scheduler_.MakeTimer([&entry] {
    if (entry.is_complete) {
      entry.is_abandoned = true;
      return;
    }
    std::exchange(entry.respond, nullptr)(entry.response);
  });
  entry.timer->Start(kPromptMs);
  return [this, key](const HttpResponse& response) { Complete(key, response); };
}

void LateResponses::Complete(const std::string& key, const HttpResponse& response) {
  Entry& entry = entries_.at(key);
  if (const RespondHttp respond = std::exchange(entry.respond, nullptr)) {
    entries_.erase(key);
    return respond(response);
  }
  entry.response = response;
  entry.is_complete = true;
  entry.timer->Start(kKeptMs);
}

std::optional<HttpResponse> LateResponses::Fetch(const std::string& key) {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return std::nullopt;
  if (!found->second.is_complete) return found->second.response;
  return std::move(entries_.extract(found).mapped().response);
}

void LateResponses::Expire() {
  std::erase_if(entries_, [](const auto& each) { return each.second.is_abandoned; });
}

}  // namespace cloakroom::console
