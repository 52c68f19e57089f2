// WHALE_INLINE marks the definition of a step that each request takes.
//
// Clang inlines a function with one caller only if it is static, which a
// method is not. Such a call then costs about 20 instructions. The mark reaches
// the callers in the same unit (cmake/units.cmake), and the function stays
// callable from all others. bench/instructions.sh shows whether it pays.
#ifndef WHALE_COMMON_INLINE_H_
#define WHALE_COMMON_INLINE_H_

// GCC takes the attribute only for functions that are declared inline.
#if defined(__clang__) && defined(NDEBUG)
#define WHALE_INLINE [[gnu::always_inline]]
#else
#define WHALE_INLINE
#endif

#endif  // WHALE_COMMON_INLINE_H_
