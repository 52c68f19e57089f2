#!/usr/bin/python3
"""Sends the same random commands, transactions and scripts to `whale dev` and
to Debian's redis-server, and compares the replies. Of an error, only its code
counts. The first half runs on one shard, and the second on three.

  redis_compare.py WHALE [STEPS [SEED]]
"""
import random
import socket
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
from support.cluster import DevCluster, reserve_ports  # noqa: E402
from support.peers import Valkey  # noqa: E402

# K: a key. V: a value. N: an integer. A: a moment. F: a field. M: a member. A bar
# separates alternatives, in which a comma separates words. So that replies are exact, TTLs
# are moments, members are integers, which Redis sorts, and random choices take all or none.
FORMS = """
get|strlen|type|getdel|incr|decr|persist|pexpiretime|expiretime K
set K V ||nx|xx |get |keepttl|pxat,A|pxat,1|ex,0
setnx|getset|append K V
getrange K 0|1|-2 -1|2
setrange K 0|3 V
getbit K 6|20
setbit K 6|20 0|1
incrby|decrby|incrbyfloat K N
pexpireat K A|1 |nx|xx|gt|lt
getex K |persist|pxat,A
mget|exists|del|touch K |K|K,K
mset|msetnx K,V|K,V,K,V
rename|renamenx K K
copy K K |replace|db,1|db,0,replace
hset|hmset K F,V|F,V,F,V|F,V,F
hsetnx K F V
hincrby|hincrbyfloat K F N
hget|hexists|hstrlen|hdel K F
hmget|hdel K F F
hgetall|hkeys|hvals|hlen|smembers|scard K
hscan|sscan K 0|0|x |match,1*|match,f|count,0|count
hrandfield K 0|9|9|x |withvalues
sadd K M|M,M|M,M,M
srem|smismember K M|M,M
sismember K M
srandmember K 0|9|x
spop K 0|-1|9
smove K K M
sort_ro K |desc |alpha |limit,1,2|limit,-1,-1|limit,0,0
sinter|sunion|sdiff K |K|K,K
sinterstore|sunionstore|sdiffstore K K |K
sintercard 2|2|0|9 K K |limit,1|limit,-1
""".strip().splitlines()
VALUES = ["1", "2", "17", "x", "", "0.5", "9223372036854775806"]
# What a script does with a command, which is in ARGV.
SCRIPTS = [
    "return redis.call(unpack(ARGV))",
    "return {redis.pcall(unpack(ARGV)), redis.call('get', KEYS[1])}",
    "local ok, r = pcall(redis.call, unpack(ARGV)) return {ok, type(r)}",
    "redis.setresp(3) return {redis.call(unpack(ARGV)) == nil, {double = 1.5}}",
    "redis.call(unpack(ARGV)) error('after a write')",
    "local r = redis.call(unpack(ARGV)) return type(r) == 'string' and "
    "{cjson.encode({r}), r:gsub('%d', '<%0>'), redis.sha1hex(r)}",
    "redis.call('set', KEYS[1], #ARGV / 3) return redis.error_reply(ARGV[1])",
]
KEYS = ["a", "b", "c"]
Command = list[str]


class Connection:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), 60)
        self.replies = self.socket.makefile("rb")

    def run(self, commands: list[Command]) -> list[object]:
        self.socket.sendall("".join(
            f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
            for words in commands).encode())
        return [self.read() for _ in commands]

    def read(self) -> object:
        line = self.replies.readline()[:-2]
        kind = line[:1]
        if kind == b"-":
            return line.split()[0]
        if kind not in (b"$", b"*", b"%", b"~") or line.endswith(b"-1"):
            return line
        count = int(line[1:])
        if kind == b"$":
            return kind + self.replies.read(count + 2)[:-2]
        return [self.read() for _ in range(count * 2 if kind == b"%" else count)]


class Steps:
    """Lists of commands, each of which leaves no transaction open."""

    def __init__(self, seed: int, is_one_group: bool) -> None:
        self.is_one_group = is_one_group
        self.random = random.Random(seed)
        self.later_ms = int(time.time() + 100_000) * 1000

    def command(self, keys: list[str]) -> Command:
        choose = self.random.choice
        fill = {"F": ["f", "g", ""], "M": ["1", "10", "-2", "3"],
                "K": keys, "V": VALUES, "N": ["0", "2", "-3", "x"],
                "A": [str(self.later_ms), str(self.later_ms + 5000)]}
        while True:
            words = [choose(fill.get(word, [word]))
                     for place in choose(FORMS).split()
                     for word in choose(place.split("|")).split(",") if word]
            if len(keys) > 1 or "db" not in words:
                return words

    def in_group_of(self, key: str) -> Command:
        words = self.command(KEYS if self.is_one_group else [key])
        if self.random.random() < 0.6:
            return words
        return [self.random.choice(["eval", "eval", "eval_ro"]),
                self.random.choice(SCRIPTS), "1", key, *words]

    def next(self) -> list[Command]:
        key = self.random.choice(KEYS)
        count = self.random.randrange(4)
        queued = [self.in_group_of(key) for _ in range(count)]
        between = self.random.choice([["get", key], ["set", key, "w"], ["del", key], ["unwatch"]])
        return self.random.choice([
            [self.command(KEYS) for _ in range(3)],
            queued,
            [["multi"], *queued, ["exec"]],
            [["multi"], *(self.command(KEYS) for _ in range(count)), ["exec"]],
            [["watch", key], between, ["multi"], *queued, ["exec"]],
            # Redis counts an expired key until it is read.
            [["select", self.random.choice("01")], ["mget", *KEYS], ["dbsize"]]])


def compare(ports: list[int], steps: int, seed: int, shards: int) -> int:
    """Returns the number of replies that were equal, or ends the program."""
    source = Steps(seed, shards == 1)
    compared = 0
    for protocol in "23":
        whale, redis = (Connection(port) for port in ports)
        for connection in (whale, redis):
            connection.run([["hello", protocol]])
        for step in range(steps // 2):
            commands = source.next()
            got, expected = whale.run(commands), redis.run(commands)
            if got != expected:
                sys.exit(f"seed {seed}, {shards} shards, RESP{protocol}, step {step}: {commands}\n"
                         f"Whale: {got}\nRedis: {expected}")
            compared += len(commands)
    return compared


def main() -> None:
    if not 2 <= len(sys.argv) <= 4:
        sys.exit(__doc__)
    steps = int(sys.argv[2]) if len(sys.argv) > 2 else 20_000
    seed = int(sys.argv[3]) if len(sys.argv) > 3 else random.randrange(1 << 32)
    port = reserve_ports()
    ports = [port + 20, port + 21]
    for shards in (1, 3):
        with tempfile.TemporaryDirectory(prefix="whale-redis-compare.") as directory, \
                DevCluster(sys.argv[1], Path(directory), port, "--shards", shards,
                           "--pool-bytes", "256MiB") as cluster, \
                Valkey(Path(directory), ports[1]):
            cluster.start_gateway(ports[0], *(() if shards == 1 else ("--cross-group", "allow")))
            equal = compare(ports, steps // 2, seed, shards)
            print(f"seed {seed}, {shards} shards: {equal} replies are equal")


if __name__ == "__main__":
    main()
