// Servers: whether they are there, what they do, and how full they are.

import {createGauge, element, setAttribute, setText, showList} from './dom.js';
import {bytes, count, duration, percent, plural} from './units.js';

const MANY = 12;  // more servers are shown smaller

function speedOf(server, rates) {
  if (!server.alive) return 'no reports';
  const writes = rates.writes(server.server);
  if (writes === undefined) return 'measuring';
  return `${count(writes)} writes/s, ${
      count(rates.reads(server.server))} reads/s`;
}

function timesOf({sync_us, cpu_wait_us, round_trip_us}) {
  return [['Sync', sync_us], ['CPU wait', cpu_wait_us], ['Round trip', round_trip_us]]
      .filter(([, us]) => us)
      .map(([name, us]) => `${name} ${duration(us * 1e3)}`).join(' · ');
}

function createServer() {
  const name = element('h3', {});
  const state = element('span', {class: 'state'});
  const duty = element('p', {});
  const speed = element('p', {});
  const times = element('p', {class: 'dim', title: 'Medians of the last 5 s'});
  const gauge = createGauge();
  const data = element('p', {class: 'dim'});
  const memory = element('p', {
    class: 'dim',
    title: 'Logs also hold old versions and free space. Both are used again.',
  });
  const node = element('li', {}, element('div', {class: 'head'}, name, state),
                       duty, speed, gauge.node, data, memory, times);
  const update = ({server, leads, replicas, rates, plan}) => {
    setAttribute(node, 'data-server', String(server.server));
    node.classList.toggle('away', !server.alive);
    setText(name, `Server ${server.server}`);
    setText(state, !server.alive ? 'unreachable' : plan || 'alive');
    setText(duty, `${plural(replicas.length, 'shard')}, primary of ${leads}`);
    setText(speed, speedOf(server, rates));
    setText(times, timesOf(server));
    // The gauge has the measure by which puts are refused.
    const ratios = replicas.flatMap((r) => r.live_ratio ?? []);
    const full = Math.max(0, ...ratios);
    gauge.node.hidden = ratios.length === 0;
    gauge.set(Math.min(full, 1));
    setText(data, replicas.length === 0 ? 'no replicas' :
                ratios.length === 0     ? 'Fullest replica: unknown' :
                                          `Fullest replica: ${percent(full)} live data`);
    const total = server.pool_segments ?? 0;
    const given = total - (server.free_segments ?? 0);
    setText(memory, total > 0 ?
                `Logs reserve ${bytes(given * server.segment_bytes)} of ${
                    bytes(total * server.segment_bytes)}` :
                'pool unknown');
  };
  return {node, update};
}

export function showServers(list, status, rates) {
  const holding = (server) => status.shards.filter(
      (shard) => shard.replicas.some((r) => r.server === server));
  const servers =
      [...status.servers, ...status.unheard_servers.map((server) => ({server, alive: false}))]
          .sort((a, b) => a.server - b.server);
  list.classList.toggle('many', servers.length > MANY);
  showList(list, servers.map((server) => {
    const shards = holding(server.server);
    return {
      server,
      replicas: shards.map(
          (s) => s.replicas.find((r) => r.server === server.server)),
      leads: shards.filter((s) => s.replicas[0].server === server.server).length,
      rates,
      plan: status.removing.includes(server.server) ? 'leaving' :
          status.drained.includes(server.server)    ? 'drained' :
          status.draining.includes(server.server)   ? 'draining' :
          status.in_maintenance?.includes(server.server) ? 'maintenance' :
                                                      '',
    };
  }), (item) => item.server.server, createServer);
}

// Pointing at a server lights its replicas up everywhere.
export function lightServers(root) {
  root.addEventListener('pointerover', (event) => {
    const server = event.target.closest('[data-server]')?.dataset.server;
    for (const node of root.querySelectorAll('[data-server]')) {
      node.classList.toggle('lit', node.dataset.server === server);
    }
  });
}
