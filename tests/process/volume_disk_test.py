#!/usr/bin/python3 -B
"""`whale volume serve` with unmodified clients: qemu-io, qemu-img and fio.

  volume_disk_test.py WHALE [TEST...]

WHALE_KILLS: how often the server is killed under fio (2), and beside standbys (1).
"""
import itertools
import json
import os
import random
import select
import shutil
import signal
import stat
import time
import unittest
import urllib.request
from pathlib import Path
from unittest import mock

from volume_standbys import KILLS, TAKEOVER_SECONDS, Standbys
from volume_users import (DEADLINE_SECONDS, PORT, WHALE, ClusterTest, children_of,
                          growing_timeouts, read_line, skip_without, wait_for)

NBD_PORT = PORT + 40


class DiskTest(ClusterTest):
    cluster_flags = ["--shards", "1", "--pool-bytes", "96MiB"]

    def serve(self, *flags):
        """Returns the server once it serves. Its URI is self.uri."""
        server = self.start(WHALE, "volume", "serve", self.volume, "--json",
                            *(flags or ("--socket", "disk.sock", "--size", "16MiB")))
        line = read_line(server.stdout)
        if not line:
            self.finish(server, says="serving")
        self.uri = json.loads(line)["uri"]
        return server

    def serve_with_short_timeout(self, size):
        self.expect(WHALE, "volume", "create", self.volume, "--size", size)
        for timeout in growing_timeouts(1):
            server = self.start(WHALE, "volume", "serve", self.volume, "--json",
                                "--socket", "disk.sock", "--timeout", f"{timeout}s",
                                "--cache", "writeback")
            if line := read_line(server.stdout):
                self.uri = json.loads(line)["uri"]
                return server
            self.finish(server, code=2)

    def io(self, *commands, code=0, says=""):
        words = [word for command in commands for word in ("-c", command)]
        self.expect("qemu-io", "-f", "raw", "-d", "unmap", *words, self.uri, code=code, says=says)

    def connect(self):
        """A client that stays connected, and flushes only when it is told to."""
        return self.start("qemu-io", "-f", "raw", "-t", "writeback", "-d", "unmap", self.uri)

    def ask(self, client, command):
        """Returns the first line of the reply."""
        client.stdin.write(f"{command}\n".encode())
        while "ops/sec" in (line := read_line(client.stdout)):
            pass
        return line

    def test_any_range_is_written_zeroed_and_trimmed(self):
        server = self.serve()
        self.assertEqual(stat.S_IMODE(os.stat("disk.sock").st_mode), 0o600)
        self.io("write -P 1 0 3M", "write -P 2 4000 200", "write -z 8191 9000", "discard 1M 1M",
                "write -z -n -u 2M 4096", "write -P 3 16777215 1")
        reads = ("read -P 1 0 4000", "read -P 2 4000 200", "read -P 1 4200 3991",
                 "read -P 0 8191 9000", "read -P 1 17191 1000", "read -P 0 1M 1028K",
                 "read -P 1 2052K 1020K", "read -P 0 3M 1M", "read -P 3 16777215 1")
        self.io(*reads)
        self.io("write 16M 512", code=1, says="write failed")
        self.kill(server)
        self.serve()
        self.io(*reads)

    def requests(self):
        """Of all servers, so far."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        lines = [line for server in range(3) for line in opener.open(
            f"http://127.0.0.1:{PORT + 10 + server}/metrics").read().decode().splitlines()]
        return sum(float(line.split()[-1]) for line in lines
                   if line.startswith("whale_requests_total"))

    def data_ranges(self):
        ranges = json.loads(self.expect("qemu-img", "map", "-f", "raw", "--output=json", self.uri))
        return [(one["start"], one["length"]) for one in ranges if not one["zero"]]

    def test_a_thin_disk_costs_its_data_and_not_its_size(self):
        with open("image", "wb") as image:
            image.seek(500 << 30)
            image.write(b"d" * (1 << 20))
            image.truncate(1 << 40)
        self.expect(WHALE, "volume", "import", self.volume, "image")
        server = self.serve("--socket", "disk.sock")
        self.assertEqual(self.data_ranges(), [(500 << 30, 1 << 20)])
        self.expect(WHALE, "volume", "export", self.volume, "exported")
        self.assertLess(os.stat("exported").st_blocks * 512, 2 << 20)
        before = self.requests()
        self.io(*(f"discard {at}G 1G" for at in range(1024)), "write -P 1 7G 4k")
        self.assertEqual(self.data_ranges(), [(7 << 30, 4096)])
        self.kill(server)
        self.serve("--socket", "disk.sock")
        self.assertEqual(self.data_ranges(), [(7 << 30, 4096)])
        self.io("read -P 0 500G 1M")
        self.assertLess(self.requests() - before, 10_000)

    def reconnecting_client(self):
        return self.start("qemu-io", "--image-opts", "-t", "writeback", "driver=nbd,"
                          "server.type=unix,server.path=disk.sock,reconnect-delay=120")

    def test_by_default_a_restart_loses_no_write(self):
        flags = ("--socket", "disk.sock", "--size", "1MiB")
        server = self.serve(*flags)
        client = self.reconnecting_client()
        for pattern in 1, 2:
            self.assertIn("wrote", self.ask(client, f"write -P {pattern} 0 64k"))
            self.kill(server)
            server = self.serve(*flags)
            self.assertIn("read 65536/", self.ask(client, f"read -P {pattern} 0 64k"))

    def standbys(self, *flags, socket=lambda number: "disk.sock"):
        return self.enterContext(Standbys(Path(), lambda number: (
            WHALE, "volume", "serve", self.volume, "--size", "1MiB", "--standby",
            "--socket", socket(number), *flags)))

    def await_service(self, group):
        wait_for("service", lambda: "serving" in group.log(group.writer))

    def test_standbys_take_over_and_a_client_loses_no_write(self):
        group = self.standbys()
        self.await_service(group)
        client = self.reconnecting_client()
        for number, how in enumerate([signal.SIGKILL] * KILLS + [signal.SIGTERM]):
            self.assertIn("wrote", self.ask(client, f"write -P {number + 1} {number * 4}k 4k"))
            began = time.monotonic()
            self.assertEqual(group.end_writer(how), -9 if how == signal.SIGKILL else 0)
            group.await_takeover()
            self.await_service(group)
            print(f"service is back after {time.monotonic() - began:.2f} s")
            for earlier in range(number + 1):
                self.assertIn("read 4096/",
                              self.ask(client, f"read -P {earlier + 1} {earlier * 4}k 4k"))
            group.fill()
        self.assertEqual(sum(group.turns()), KILLS + 2)
        self.expect(WHALE, "volume", "list", says=self.volume)

    def test_standbys_sit_out_an_outage_and_replace_a_stalled_writer(self):
        # The outage lasts until this timeout, and so for longer than a takeover takes.
        group = self.standbys("--timeout", f"{TAKEOVER_SECONDS + 1}s",
                              socket=lambda number: f"{number}.sock")
        self.await_service(group)
        self.uri = "nbd+unix:///?socket=0.sock"
        self.addCleanup(self.signal_cluster, signal.SIGCONT)
        self.signal_cluster(signal.SIGSTOP)
        client = self.start("qemu-io", "-f", "raw", "-c", "write -P 4 0 4k", self.uri)
        wait_for("a long outage", lambda: "waits" in group.log(0))
        self.signal_cluster(signal.SIGCONT)
        self.finish(client)
        self.assertEqual(group.turns(), [1, 0, 0])

        group.processes[0].send_signal(signal.SIGSTOP)
        group.await_takeover()
        self.await_service(group)
        group.processes[0].send_signal(signal.SIGCONT)
        group.await_log(0, "standby: waiting")
        self.assertFalse(os.path.exists("0.sock"))
        self.uri = f"nbd+unix:///?socket={group.writer}.sock"
        self.io("read -P 4 0 4k")

    def test_standbys_wait_until_a_writer_without_the_flag_has_stopped(self):
        group = self.standbys(socket=lambda number: f"{number}.sock")
        self.await_service(group)
        self.expect(WHALE, "volume", "serve", self.volume, "--socket", "plain.sock",
                    "--takeover-after", "1s", code=2, says="need --standby")
        plain = self.serve("--socket", "plain.sock")
        wait_for("the warnings", lambda: all(
            "never taken over" in group.log(number) for number in range(3)))
        self.io("write -f -P 4 0 4k")
        plain.terminate()
        self.finish(plain)
        wait_for("a takeover", lambda: sum(group.turns()) == 2)

    def test_qemu_img_copies_an_image_in_and_out(self):
        self.serve()
        Path("image").write_bytes(random.Random(1).randbytes(2 << 20) + bytes(14 << 20))
        self.expect("qemu-img", "convert", "-n", "-f", "raw", "-O", "raw", "image", self.uri)
        self.expect("qemu-img", "compare", "-f", "raw", "-F", "raw", "image", self.uri)
        self.expect(WHALE, "volume", "export", self.volume, "exported")
        self.assertEqual(Path("exported").read_bytes(), Path("image").read_bytes())

    def test_fio_finds_all_flushed_writes_after_kills(self):
        flags = ("--socket", "disk.sock", "--size", "16MiB", "--cache", "writeback")
        server = self.serve(*flags)
        for kill in range(int(os.environ.get("WHALE_KILLS", 2))):
            job = ("fio", "--name=job", "--ioengine=nbd", f"--uri={self.uri}", "--rw=randwrite",
                   "--bs=4k", "--size=16M", f"--randseed={kill}", "--verify=pattern",
                   f'--verify_pattern="round {kill}"%o', "--verify_state_save=0",
                   "--output-format=json", "--output=result")
            writer = self.start(*job, "--fsync=1", "--do_verify=0", "--loops=1000",
                                "--write_iolog=log")
            # The log is buffered, so it has bytes after some hundred requests.
            wait_for("writes", lambda: os.path.exists("log") and os.path.getsize("log") > 0)
            self.kill(server)
            self.assertNotEqual(writer.wait(), 0)
            os.remove("log")
            # fio 3.33 ignores a failed flush (its issue 1577), and counts the next write.
            # So all writes but the last two were followed by a flush that succeeded.
            flushed = min(self.fio_result()["write"]["total_ios"] - 2, 4096)
            self.assertGreater(flushed, 10)
            server = self.serve(*flags)
            self.expect(*job, "--verify_only", f"--io_size={flushed * 4096}")
            self.assertEqual(self.fio_result()["read"]["total_ios"], flushed)

    def fio_result(self):
        text = Path("result").read_text()
        return json.loads(text[text.index("{"):])["jobs"][0]

    def test_fenced_server_acknowledges_no_forced_write(self):
        for command in ("write -f -P 9 0 4k", "write -f -z 0 4k"):
            old = self.serve("--socket", "old.sock", "--size", "1MiB", "--cache", "writeback")
            client = self.connect()
            self.assertIn("wrote", self.ask(client, "write -f -P 1 0 4k"))
            self.serve("--socket", f"new{len(command)}.sock")
            self.assertIn("Input/output error", self.ask(client, command))
            self.io("read -P 1 0 4k")
            old.terminate()
            self.finish(old, code=2, says="another writer")

    def test_signal_stores_the_cache_although_a_client_is_connected(self):
        server = self.serve("--socket", "disk.sock", "--size", "16MiB", "--cache", "writeback")
        self.assertIn("wrote", self.ask(self.connect(), "write -P 5 0 4k"))
        server.terminate()
        self.finish(server)
        self.assertFalse(os.path.exists("disk.sock"))
        self.serve()
        self.io("read -P 5 0 4k")

    def test_signal_ends_nbdkit_while_a_flush_stalls(self):
        server = self.serve_with_short_timeout("1MiB")
        self.addCleanup(self.signal_cluster, signal.SIGCONT)
        self.signal_cluster(signal.SIGSTOP)
        self.start("qemu-io", "-f", "raw", "-c", "write -f 0 4k", self.uri)
        self.await_message(server, "waits")
        os.kill(children_of(server.pid)[0], signal.SIGTERM)
        self.finish(server, code=2, says="may be lost")

    def test_nbdkit_that_the_kernel_spares_ends_with_its_parent(self):
        Path("nbdkit").write_text(
            f'#!/bin/sh\nexec setpriv --pdeathsig clear {shutil.which("nbdkit")} "$@"\n')
        os.chmod("nbdkit", 0o755)
        with mock.patch.dict(os.environ, PATH=f"{os.getcwd()}:{os.environ['PATH']}"):
            server = self.serve()
        nbdkit = os.pidfd_open(children_of(server.pid)[0])
        self.addCleanup(os.close, nbdkit)
        server.kill()
        if not select.select([nbdkit], [], [], DEADLINE_SECONDS)[0]:
            signal.pidfd_send_signal(nbdkit, signal.SIGKILL)
            self.fail("nbdkit outlives its parent")

    def test_flush_waits_for_a_stalled_cluster(self):
        server = self.serve_with_short_timeout("1MiB")
        self.addCleanup(self.signal_cluster, signal.SIGCONT)
        self.signal_cluster(signal.SIGSTOP)
        client = self.start("qemu-io", "-f", "raw", "-t", "writeback", "-c", "write -P 4 0 4k",
                            "-c", "flush", self.uri)
        self.await_message(server, "waits")
        self.assertIsNone(client.poll())
        self.signal_cluster(signal.SIGCONT)
        self.finish(client)
        self.io("read -P 4 0 4k")

    def test_zz_full_pool_is_a_full_disk(self):  # last, because it fills the cluster
        server = self.serve_with_short_timeout("1GiB")
        client = self.connect()
        megabytes = 0
        while "wrote" in (reply := self.ask(client, f"write -f -P 7 {megabytes}M 1M")):
            megabytes += 1
        self.assertIn("No space left", reply)
        while "full" not in read_line(server.stderr):
            self.assertIsNone(server.poll())
        self.assertGreater(megabytes, 0)
        self.assertIn("read 1048576/", self.ask(client, f"read -P 7 {megabytes - 1}M 1M"))
        # The discard passes the write that found no space.
        self.assertIn("discard", self.ask(client, "discard 0 4M"))
        wait_for("space", lambda: "wrote" in self.ask(client, "write -f -P 7 0 4k"))
        while "wrote" in self.ask(client, f"write -f -P 7 {megabytes}M 1M"):
            megabytes += 1
        self.kill(server)
        self.serve("--socket", "disk.sock")
        self.io("read -P 0 1M 3M", f"read -P 7 4M {megabytes - 4}M", "discard 0 1G",
                "write -f -P 8 900M 8M")

    def make_certificate(self, path, authority):
        key = f"{path}-key.pem"
        Path(path).parent.mkdir(exist_ok=True)
        signer = ("-CA", f"{authority}-cert.pem", "-CAkey", f"{authority}-key.pem", "-addext",
                  "basicConstraints=CA:FALSE", "-addext", "subjectAltName=IP:127.0.0.1")
        self.expect("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={Path(path).name}",
                    "-keyout", key, "-out", f"{path}-cert.pem", *(signer if authority else ()))

    def test_port_serves_only_clients_with_a_certificate(self):
        self.make_certificate("tls/ca", None)
        self.make_certificate("tls/server", "tls/ca")
        self.make_certificate("tls/client", "tls/ca")
        self.make_certificate("other/ca", None)
        self.make_certificate("other/client", "other/ca")
        Path("none").mkdir()
        authority = Path("tls/ca-cert.pem").read_text()
        Path("none/ca-cert.pem").write_text(authority)
        Path("other/ca-cert.pem").write_text(authority + Path("other/ca-cert.pem").read_text())
        server = self.serve("--port", NBD_PORT, "--size", "1MiB", "--nbd-tls-dir", "tls")
        self.assertEqual(self.uri, f"nbds://127.0.0.1:{NBD_PORT}")
        for directory, code in (("tls", 0), ("other", 1), ("none", 1)):
            self.expect("qemu-io", "--object",
                        f"tls-creds-x509,id=tls,endpoint=client,dir={directory}", "-c", "read 0 4k",
                        "--image-opts", f"driver=nbd,host=127.0.0.1,port={NBD_PORT},tls-creds=tls",
                        code=code)
        self.uri = f"nbd://127.0.0.1:{NBD_PORT}"
        self.io("read 0 4k", code=1, says="TLS")
        self.kill(server)
        self.serve("--port", NBD_PORT, "--allow-plaintext")
        self.io("read 0 4k")

    def test_bad_input_disturbs_nobody(self):
        self.serve()
        Path("file").write_text("mine")
        for flags, says in (
                ((), "either --socket"),
                (("--socket", "a", "--port", NBD_PORT), "either --socket"),
                (("--port", NBD_PORT), "--nbd-tls-dir.*--allow-plaintext"),
                (("--port", NBD_PORT, "--nbd-tls-dir", "."), "cannot read ./ca-cert.pem"),
                (("--socket", "file"), "exists and is no socket"),
                (("--socket", "disk.sock"), "another server has the socket"),
                (("--socket", "no/directory"), "cannot listen"),
                (("--socket", "x" * 200), "too long"),
                (("--socket", "a", "--cache", "off"), "not one of"),
                (("--socket", "file", "--standby", "--take-over"), "is no socket"),
                (("--socket", "a", "--standby", "--size", "1MiB"), "give that --size"),
                (("--socket", "a", "--size", "1MiB"), "size|MiB")):
            self.expect(WHALE, "volume", "serve", self.volume, *flags, code=2, says=says)
        self.expect(WHALE, "volume", "serve", "absent", "--socket", "a", code=2,
                    says="(?m)^whale: .*absent")
        self.expect("env", "PATH=.", WHALE, "volume", "serve", self.volume, "--socket", "a",
                    code=2, says="apt install nbdkit")
        self.assertEqual(sorted(os.listdir()), ["disk.sock", "file"])
        self.assertEqual(Path("file").read_text(), "mine")
        self.io("write -f 0 4k")


class SplitDiskTest(ClusterTest):
    cluster_flags = ["--shards", "1", "--pool-bytes", "384MiB"]

    def test_fio_verifies_writes_across_splits(self):
        server = self.start(WHALE, "volume", "serve", self.volume, "--json",
                            "--socket", "disk.sock", "--size", "4MiB")
        uri = json.loads(read_line(server.stdout))["uri"]
        job = ("fio", "--name=job", "--ioengine=nbd", f"--uri={uri}", "--rw=randwrite", "--bs=4k",
               "--size=4M", "--fsync=8", "--verify=pattern", "--verify_state_save=0")
        self.expect(*job, '--verify_pattern="before"%o')
        split = self.start(WHALE, "admin", "split", "--shards", 4, "--end-atomicity", "--wait")
        for number in itertools.count():
            pattern = f'--verify_pattern="round {number}"%o'
            self.expect(*job, pattern)
            if split.poll() is not None:
                break
        self.finish(split)
        self.kill(server)
        read_line(self.start(*server.args).stdout)
        self.expect(*job, pattern, "--verify_only")


if __name__ == "__main__":
    skip_without("nbdkit", "qemu-io", "fio")
    unittest.main()
