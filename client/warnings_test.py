#!/usr/bin/python3
"""Programs that use the C++ SDK compile without a warning under -Wall -Wextra.

Whale's own build turns off the warning of omitted members, and so would not notice.

  warnings_test.py FLAG...    the flags that find Abseil's headers
"""
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
INCLUDES = [ROOT / "client/include", ROOT / "volume/include"]
# The structs that programs fill in.
ARGUMENTS = r"\w+Options|Mutation|Condition|Batch|Memory|VolumeImport|VolumeExport"
# Debian 12's Abseil includes an obsolete header, which warns in every program that uses Abseil.
OLD_ABSEIL = """#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wcpp"
#include <absl/base/config.h>
#pragma GCC diagnostic pop"""


def program():
    """The README's example, and each struct with all members omitted but one."""
    lines = [OLD_ABSEIL, re.search(r"```cpp\n(.*?)```", (ROOT / "README.md").read_text(), re.S)[1]]
    for header in (path for include in INCLUDES for path in include.glob("whale/*.h")):
        lines.append(f"#include <whale/{header.name}>")
        code = re.sub(r"//.*", "", header.read_text())
        for name, body in re.findall(rf"^struct ({ARGUMENTS}) \{{(.*?)^\}};", code, re.M | re.S):
            members = re.findall(r"(\w+)(?: = [^;]*)?;$", body, re.M)
            lines += [f"whale::{name} {name}_{m}{{.{m} = whale::{name}().{m}}};"
                      for m in dict.fromkeys((members[0], members[-1]))]
    assert any("WriteOptions_durability" in line for line in lines), "the structs were not found"
    return "\n".join(lines)


sys.exit(subprocess.run(
    ["g++", "-std=c++20", "-fsyntax-only", "-Wall", "-Wextra", "-Werror", *sys.argv[1:],
     *(f"-I{include}" for include in INCLUDES), "-xc++", "-"],
    input=program(), text=True, check=False).returncode)
