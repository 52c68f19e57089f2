// WHALE_INLINE marks the definition of a step that each request takes.
//
// A compiler inlines a function with one caller only if it is static, which a
// method is not. Such a call then costs about 20 instructions. The mark reaches
// the callers in the same unit (cmake/units.cmake), and the function stays
// callable from all others. bench/instructions.sh shows whether it pays.
#ifndef WHALE_COMMON_INLINE_H_
#define WHALE_COMMON_INLINE_H_

#ifdef NDEBUG
// GCC warns because the function is not declared inline, and then obeys.
#pragma GCC diagnostic ignored "-Wattributes"
#define WHALE_INLINE [[gnu::always_inline]]
#else
#define WHALE_INLINE
#endif

#endif  // WHALE_COMMON_INLINE_H_
