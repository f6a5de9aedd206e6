#include "redis_compat/command/cluster/cluster_names.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cctype>

namespace cloakroom {
namespace {

// Clients of Redis check the length of an id, and use it as a text.
TEST(ClusterNamesTest, AnIdIsAsLongAsThoseOfRedisAndIsReadBack) {
  EXPECT_EQ(NodeIdText(0xa1), "00000000000000a1000000000000000000000000");
  for (const NodeId id : {NodeId{1}, NodeId{0x0123456789abcdef}, UINT64_MAX}) {
    std::string text = NodeIdText(id);
    EXPECT_EQ(text.size(), 40U);
    EXPECT_EQ(ParseNodeId(text), id);
    std::transform(text.begin(), text.end(), text.begin(),
                   [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
    EXPECT_EQ(ParseNodeId(text), id) << text;
    EXPECT_EQ(ParseNodeId(text.substr(0, 16)), id) << "as the log has it";
  }
}

TEST(ClusterNamesTest, OtherTextsAreNoIds) {
  const std::string id = NodeIdText(0xa1);
  for (const std::string& text :
       {std::string(), id.substr(1), id + "0", id.substr(0, 39) + "1", std::string(40, '0'),
        std::string(40, 'f'), "x" + id.substr(1), "-" + id.substr(1), std::string(16, ' ')})
    EXPECT_EQ(ParseNodeId(text), std::nullopt) << text;
}

}  // namespace
}  // namespace cloakroom
