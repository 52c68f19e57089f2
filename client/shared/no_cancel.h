// Defers pthread_cancel while it exists. A thread that ended inside a client
// would leave its locks held, and its callbacks pointing into its stack.
#ifndef WHALE_CLIENT_SHARED_NO_CANCEL_H_
#define WHALE_CLIENT_SHARED_NO_CANCEL_H_

#include <pthread.h>

namespace whale::client {

class NoCancel {
 public:
  NoCancel() { pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_); }
  ~NoCancel() { pthread_setcancelstate(before_, nullptr); }
  NoCancel(const NoCancel&) = delete;
  NoCancel& operator=(const NoCancel&) = delete;

 private:
  int before_ = PTHREAD_CANCEL_ENABLE;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SHARED_NO_CANCEL_H_
