"""The rows of a volume. Each transaction writes its number to the first page and to
one other, and readers must find the image that the writer had then."""
import random

from judge import Excuse, Outcome, now
from rows import TIMEOUT_SECONDS, Row
from tool_rows import ToolRow

NAME = "volume"  # also for the judge
PAGE_BYTES = 4096
PAGES = 48
CHANGING_PAGES = 24  # the others stay as they were imported


def page_of(number):
    return b"%15d\n" % number * (PAGE_BYTES // 16)


def check_image(row, image, begin, end):
    digits = image[:16].strip()
    number = int(digits) if digits.isdigit() else -1
    if row.stage.images.get(number) != hash(image):
        row.wrong(f"the volume never had these bytes, which begin as those of write {number}")
    else:
        row.judge.check(row.name, NAME, number, begin, end)


class Volume(Row):
    writes = True
    pause_seconds = 0.1
    lasting_excuses = {Excuse.LOSS}

    def __init__(self, stage):
        super().__init__(stage)
        self.volume = None
        image = page_of(1) + random.Random(0).randbytes((PAGES - 1) * PAGE_BYTES)
        stage.images = {1: hash(image)}
        self.write([NAME], lambda _: self.cluster.tool(
            "volume", "import", NAME, "-", "--size", len(image), stdin=image))

    def open(self):
        self.opened_at = now()
        self.volume = self.sdk.Volume.open(NAME, self.cluster.address, timeout=TIMEOUT_SECONDS)
        self.image = bytearray(self.volume.read(0, self.volume.size))
        check_image(self, bytes(self.image), self.began, now())

    def step(self):
        if self.volume is None:
            self.open()
        number = self.judge.begin_write(NAME)
        for offset in (0, self.random.randrange(1, CHANGING_PAGES) * PAGE_BYTES):
            self.image[offset:offset + PAGE_BYTES] = page_of(number)
            self.volume.write(offset, page_of(number))
        self.stage.images[number] = hash(bytes(self.image))
        self.volume.wait(self.volume.commit())
        self.judge.end_write(NAME, number, Outcome.CHANGED)

    def on_error(self, error):
        # The writer must not continue a history that is undone.
        if self.volume is None or not self.judge.holds({Excuse.ROLLBACK}, self.opened_at):
            super().on_error(error)
        self.close()

    def close(self):
        if self.volume is not None:
            self.volume.close()
        self.volume = None


class Export(ToolRow):
    lasting_excuses = {Excuse.LOSS}

    def step(self):
        file = self.cluster.directory / "export"
        file.unlink(missing_ok=True)
        self.tool("volume", "export", NAME, file)
        check_image(self, file.read_bytes(), self.began, now())
