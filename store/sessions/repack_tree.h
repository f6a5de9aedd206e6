#pragma once

namespace cloakroom {

/// Rebuilds a B-tree with full nodes, without needing memory for a second copy. O(n).
template <typename Tree>
void RepackTree(Tree& tree) {
  Tree dense(tree.key_comp(), tree.get_allocator());
  for (auto at = tree.begin(); at != tree.end(); at = tree.erase(at))
    dense.insert(dense.end(), *at);
  tree.swap(dense);
}

}  // namespace cloakroom
