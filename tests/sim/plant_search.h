#pragma once

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include <array>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <new>
#include <string>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

/// Searches for a planted bug by simulation. The parameters are the bug and its name.
class PlantSearch : public testing::TestWithParam<std::pair<Bug, const char*>> {
 protected:
  static constexpr uint64_t kSeedsMax = 1000;

  PlantSearch() {
    void* const shared =
        mmap(nullptr, sizeof(Progress), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(shared != MAP_FAILED);
    progress_ = new (shared) Progress;
  }
  ~PlantSearch() override { munmap(progress_, sizeof(Progress)); }

  /// Plants the bug, and calls `simulate` with one seed after the other until it returns a problem.
  /// Prints that seed. A failed CHECK or DCHECK, which stops the process, counts as well.
  void ExpectFound(std::string (*simulate)(uint64_t seed)) {
    EXPECT_EXIT(Search(simulate), HasFound, "")
        << GetParam().second << " was not found in " << kSeedsMax << " seeds";
    if (HasFailure()) return;
    if (problem() == kAborted) {
      ASSERT_EXIT((simulate(progress_->seed), std::_Exit(0)), testing::ExitedWithCode(0), "")
          << "seed " << progress_->seed << " breaks an invariant without the bug too";
    }
    std::printf("%s: found by seed %llu: %s\n", GetParam().second,
                static_cast<unsigned long long>(progress_->seed), problem().c_str());
  }
  /// The problem that the search has found.
  [[nodiscard]] std::string problem() const {
    return progress_->problem[0] != '\0' ? progress_->problem.data() : kAborted;
  }

 private:
  static constexpr const char* kAborted = "an invariant is broken";

  /// The search runs in a process of its own, and reports through shared memory.
  struct Progress {
    uint64_t seed = 0;
    std::array<char, 256> problem{};
  };

  [[noreturn]] void Search(std::string (*simulate)(uint64_t seed)) {
    injected_bug = GetParam().first;
    for (; progress_->seed < kSeedsMax; ++progress_->seed) {
      const std::string problem = simulate(progress_->seed);
      if (problem.empty()) continue;
      problem.copy(progress_->problem.data(), progress_->problem.size() - 1);
      std::_Exit(0);
    }
    std::_Exit(1);
  }
  static bool HasFound(int status) {
    return (WIFEXITED(status) && WEXITSTATUS(status) == 0) ||
           (WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
  }

  Progress* progress_;
};

}  // namespace cloakroom
