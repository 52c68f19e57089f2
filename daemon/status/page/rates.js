// Operations per second and how long they take, from the counters in the
// servers' reports.

const RATE_MS = 3000;   // rates are averages over about this time
const TIME_MS = 10000;  // few operations are timed, so these need longer

// What a server does for a read from its arrival to its reply. Counts are
// exact. One occurrence in 64 is timed.
const READ = ['queue', 'lookup'];

export class Rates {
  #seen = [];  // the newest last

  // `now_ms`: when the status was received.
  add(status, now_ms) {
    const seen = {at: now_ms, servers: new Map(), logs: new Map(),
                  gateways: new Map()};
    for (const server of status.servers) {
      if (!server.alive || !server.stages) continue;
      seen.servers.set(server.server, {
        at: now_ms - server.report_age_us / 1000,
        life: server.incarnation,
        stages: server.stages,
        timed_writes: server.timed_writes,
        timed_writes_ns: server.timed_writes_ns,
      });
    }
    for (const shard of status.shards) {
      const primary = shard.replicas[0];
      const report = seen.servers.get(primary?.server);
      if (!report || primary.announced === undefined) continue;
      seen.logs.set(shard.shard, {...primary, at: report.at, life: primary.epoch});
    }
    for (const {id, commands, uptime_us} of status.gateways) {
      seen.gateways.set(id, {at: uptime_us / 1000, life: id, commands});
    }
    this.#seen.push(seen);
    while (this.#seen[0].at < now_ms - TIME_MS) this.#seen.shift();
  }

  // Writes and reads per second, of one server or of all. All rates are
  // undefined until two reports have come.
  writes(server) { return this.#perSecond('append', server); }
  reads(server) { return this.#perSecond('lookup', server); }

  // Average time in ns within the servers, without the clients' network.
  // Undefined if there were no operations.
  writeTime() {
    let writes = 0;
    let ns = 0;
    for (const id of this.#servers()) {
      const [first, last] = this.#ends('servers', id, TIME_MS);
      if (!first) continue;
      writes += last.timed_writes - first.timed_writes;
      ns += last.timed_writes_ns - first.timed_writes_ns;
    }
    return writes > 0 ? ns / writes : undefined;
  }
  readTime() {
    if (!this.reads()) return undefined;
    return READ.reduce((total, stage) => total + this.#mean(stage), 0);
  }

  // Growth per second of a field of a shard's primary, such as `announced`.
  growth(shard, field) {
    const [first, last] = this.#ends('logs', shard, RATE_MS);
    if (!first) return undefined;
    return Math.max(0, last[field] - first[field]) * 1000 / (last.at - first.at);
  }

  // Commands per second of a gateway.
  commands(id) {
    const [first, last] = this.#ends('gateways', id, RATE_MS);
    if (!first) return undefined;
    return (last.commands - first.commands) * 1000 / (last.at - first.at);
  }

  // The oldest and the newest entry within `window_ms` of one life.
  #ends(kind, key, window_ms) {
    const last = this.#seen.at(-1)?.[kind].get(key);
    if (!last) return [];
    const first = this.#seen.map((seen) => seen[kind].get(key))
                      .find((entry) => entry && entry.life === last.life &&
                                entry.at >= last.at - window_ms);
    return first.at < last.at ? [first, last] : [];
  }

  #servers() { return [...this.#seen.at(-1)?.servers.keys() ?? []]; }

  #perSecond(stage, server) {
    let sum;
    for (const id of server === undefined ? this.#servers() : [server]) {
      const [first, last] = this.#ends('servers', id, RATE_MS);
      if (!first) continue;
      const count = last.stages[stage].count - first.stages[stage].count;
      sum = (sum ?? 0) + count * 1000 / (last.at - first.at);
    }
    return sum;
  }

  // Of all servers. If nothing was timed lately, since they started.
  #mean(stage) {
    const lately = {samples: 0, ns: 0};
    const ever = {samples: 0, ns: 0};
    const add = (sum, {samples, mean_ns}, sign) => {
      sum.samples += sign * samples;
      sum.ns += sign * samples * mean_ns;
    };
    for (const id of this.#servers()) {
      const [first, last] = this.#ends('servers', id, TIME_MS);
      if (!first) continue;
      add(ever, last.stages[stage], 1);
      add(lately, last.stages[stage], 1);
      add(lately, first.stages[stage], -1);
    }
    const {samples, ns} = lately.samples > 0 ? lately : ever;
    return samples > 0 ? ns / samples : 0;
  }
}
