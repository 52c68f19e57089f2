// How an operator's command tells a server that it may take one of the
// connections that are reserved for operators. It gives no other right.
#ifndef WHALE_PROTO_OPERATOR_HELLO_H_
#define WHALE_PROTO_OPERATOR_HELLO_H_

#include <cstdint>

namespace whale::wire {

// In Hello::features of a client.
inline constexpr uint32_t kIsOperator = 256;

}  // namespace whale::wire

#endif  // WHALE_PROTO_OPERATOR_HELLO_H_
