#include "store/cluster/slots/migration_pause.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace cloakroom {
namespace {

constexpr std::string_view kRestSetting = "slots-rest:";
// Writing a backup file starts within this time, unless the job has to wait.
constexpr TimeMs kFileBeginsMs = 1000;

}  // namespace

std::string MigrationPause::SettingOf(NodeId node) {
  return std::string(kRestSetting) + std::to_string(node);
}

bool MigrationPause::IsOn(const Topology& topology) {
  const auto first = topology.settings.lower_bound(std::string(kRestSetting));
  return first != topology.settings.end() && first->first.starts_with(kRestSetting);
}

bool MigrationPause::End(Topology& next, NodeId self, bool captures,
                         SinceContact since_contact_ms) {
  if (!IsOn(next)) return false;
  const auto has_ended = [&](const auto& setting) {
    if (!setting.first.starts_with(kRestSetting)) return false;
    if (setting.first == SettingOf(self)) return IsOver(setting.second, captures);
    return std::ranges::none_of(next.nodes, [&](const TopologyNode& node) {
      return setting.first == SettingOf(node.id) &&
             since_contact_ms(node.id).value_or(0) < kGraceMs;
    });
  };
  return std::erase_if(next.settings, has_ended) > 0;
}

bool MigrationPause::IsOver(const std::string& value, bool captures) {
  const TimeMs now_ms = clock_.MonotonicUs() / 1000;
  if (std::exchange(value_, value) != value) {
    began_ms_ = captured_ms_ = now_ms;
    file_is_done_ = false;
  }
  if (!captures && now_ms - captured_ms_ > kFileBeginsMs) file_is_done_ = true;
  if (captures && !file_is_done_) captured_ms_ = now_ms;
  return now_ms - captured_ms_ >= kGraceMs + (captured_ms_ - began_ms_);
}

}  // namespace cloakroom
