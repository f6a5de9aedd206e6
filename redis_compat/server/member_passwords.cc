#include "redis_compat/server/member_passwords.h"

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace cloakroom {
namespace {

std::string ListedId(NodeId node) { return fmt::format("{:016x}", node); }

}  // namespace

MemberPasswords::MemberPasswords(const Topology& topology, NodeId self) : self_(ListedId(self)) {
  const auto setting = topology.settings.find(std::string(kSetting));
  if (setting == topology.settings.end()) return;
  std::set<std::string> members;
  for (const TopologyNode& node : topology.nodes) members.insert(ListedId(node.id));
  for (const auto text : absl::StrSplit(setting->second, '\n', absl::SkipEmpty())) {
    const std::vector<std::string> parts = absl::StrSplit(text, ' ');
    Line& line = lines_.emplace_back(Line{parts.front()});
    for (const std::string& part : parts)
      if (part == self_)
        own_ = line.hash;
      else if (members.contains(part))
        line.others.push_back(part);
  }
}

const MemberPasswords::Line* MemberPasswords::Find(std::string_view hash) const {
  const auto found = std::ranges::find(lines_, hash, &Line::hash);
  return found == lines_.end() ? nullptr : &*found;
}

bool MemberPasswords::IsUsed(std::string_view hash) const {
  const Line* const line = Find(hash);
  return line != nullptr && !line->others.empty();
}

bool MemberPasswords::IsRetired(std::string_view hash) const {
  return Find(hash) != nullptr && !IsUsed(hash) && hash != own_;
}

std::string MemberPasswords::MostUsed() const {
  std::string hash;
  size_t most = 1;
  for (const Line& line : lines_)
    if (line.others.size() >= most) {
      most = line.others.size();
      hash = line.hash;
    }
  return hash;
}

bool MemberPasswords::IsOwnOutdated() const {
  const Line* const own = Find(own_);
  const Line* const theirs = Find(MostUsed());
  return own != nullptr && theirs != nullptr && own < theirs;
}

std::string MemberPasswords::With(const std::string& hash) const {
  std::vector<Line> lines = lines_;
  // A retired password that is used again becomes the newest.
  if (IsRetired(hash))
    std::erase_if(lines, [&hash](const Line& line) { return line.hash == hash; });
  if (!hash.empty() && (Find(hash) == nullptr || IsRetired(hash))) lines.push_back({hash});
  size_t retired = 0;
  for (Line& line : lines) {
    if (line.hash == hash) line.others.push_back(self_);
    if (line.others.empty()) ++retired;
  }
  std::string text;
  for (const Line& line : lines) {
    if (line.others.empty() && retired-- > kRetiredMax) continue;
    text += line.hash;
    for (const std::string& id : line.others) text += " " + id;
    text += '\n';
  }
  return text;
}

}  // namespace cloakroom
