// What tests need beside precompiled.h.
#define GTEST_HAS_PTHREAD 1  // as on the command line of each test
#include "cmake/precompiled.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
