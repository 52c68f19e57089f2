// What tests need beside precompiled.h.
#include "cmake/precompiled.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
