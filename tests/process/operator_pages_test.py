#!/usr/bin/python3 -B
"""Each block of the operator's pages has prompts, and a place in the life of tests/life/."""
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from life import manual  # noqa: E402

BLOCKS = manual.all_blocks()
FOLLOWED = re.findall(r'follow\("(.*?)"', (manual.ROOT / "tests/life/story.py").read_text())


class PagesTest(unittest.TestCase):
    def test_each_block_is_run_or_has_a_reason(self) -> None:
        manual.check_coverage(BLOCKS, FOLLOWED)

    def test_commands_have_prompts_and_waits_have_limits(self) -> None:
        for name, lines in BLOCKS.items():
            if manual.NOT_RUN.get(name) in ("a formula", "output"):
                continue
            for command in manual.commands_of(lines):
                if re.search("--wait-(whole|all)", command.text):
                    self.assertIn("--max-wait", command.text, name)

    def test_each_restart_is_followed_by_the_wait_for_all(self) -> None:
        for name in FOLLOWED:
            if re.search("restart whale-|systemctl reboot", "".join(BLOCKS[name])):
                self.assertIn("whale status --wait-all", BLOCKS[name][-1], name)

    def test_new_block_and_missing_prompt_are_found(self) -> None:
        for block in "    whale status\n", "```sh\n# a comment\nwhale status\n```\n":
            new = manual.blocks_of("page", f"## A task\n\nText:\n\n{block}")
            with self.assertRaisesRegex(ValueError, "page#a-task/1"):
                manual.check_coverage(BLOCKS | new, FOLLOWED)
            with self.assertRaisesRegex(ValueError, "prompt"):
                manual.commands_of(new["page#a-task/1"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
