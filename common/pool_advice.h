// What to do with a pool that a server cannot open.
//
// The server cannot know whether other replicas still have the data, so no
// message advises to delete a pool.
#ifndef WHALE_COMMON_POOL_ADVICE_H_
#define WHALE_COMMON_POOL_ADVICE_H_

// The end of a message. A macro, so that signal handlers can have it within a
// longer constant.
#define WHALE_REFILL_ADVICE                                                  \
  "; move the file away and start again, so that the other replicas refill " \
  "this server. It may be the last copy, so keep it until `whale status` "   \
  "shows all replicas whole; `whale dump --salvage --pool POOL1,POOL2,... "  \
  "FILE` saves what can be read of the servers' pools"

#endif  // WHALE_COMMON_POOL_ADVICE_H_
