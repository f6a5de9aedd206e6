#include "store/persistence/digest_job.h"

namespace cloakroom {

bool DigestJob::Step(size_t budget) {
  if (idle()) return false;
  if (digest_ == nullptr) {
    if (shard_.loading() || shard_.has_interruptible_capture()) return false;
    if (persistence_ != nullptr && persistence_->captures()) return false;
    begun_ = asked_;
    digest_ = std::make_unique<KeyspaceDigest>(shard_.keys(), shard_.newest().time_ms);
    shard_.SetInterruptibleCapture([this] { digest_.reset(); });
  }
  if (!digest_->Step(budget)) return true;
  text_ = digest_->Text();
  taken_ = begun_;
  Drop();
  done_();
  return !idle();
}

void DigestJob::Drop() {
  if (digest_ == nullptr) return;
  digest_.reset();
  shard_.SetInterruptibleCapture(nullptr);
}

}  // namespace cloakroom
