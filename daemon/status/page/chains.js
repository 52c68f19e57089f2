// Shards as chains: the servers that hold each shard, in the order in which
// values travel.

import {createGauge, element, setAttribute, setText, showList} from './dom.js';
import {ago, bytes, exact, roughly} from './units.js';

// More shards than this are small tiles. Chains then show only the shard that
// was chosen and those in trouble.
const MOST_CHAINS = 12;
const MOST_TROUBLED = 3;

const STATES = {
  recovered: 'restarting',
  stopped: 'changing',
  sealed: 'changing',
  adopted: 'changing',
};

function progressOf(move, is_alive) {
  if (!is_alive) return 'copies the log when it returns';
  if (move.waits_for) return `waits: ${move.waits_for}`;
  const left = (move.total_bytes - move.copied_bytes) / move.bytes_per_second;
  return `${bytes(move.copied_bytes)} of ${bytes(move.total_bytes)} copied${
      Number.isFinite(left) ? `, ${roughly(left)} left` : ''}`;
}

// The part of the metadata's path that lies below a replica. The primary sends
// metadata to each backup that is no mirror.
function metadataAt(position, mirrors, replicas) {
  if (mirrors + 1 >= replicas) return '';
  if (position === 0) return 'sends';
  if (position <= mirrors) return 'passes';
  return position + 1 < replicas ? 'gets' : 'gets last';
}

// The servers of a shard: its replicas, then those that are to become replicas.
function stationsOf(shard, status, alive) {
  // If a write does not wait for every disk, all backups are mirrors.
  const mirrors = shard.disks_per_write < shard.replicas.length ?
      shard.replicas.length : shard.policy.mirrors;
  const stations = shard.replicas.map((replica, i) => ({
    ...replica,
    trouble: !alive.has(replica.server) ? 'unreachable' :
        replica.damaged                 ? 'damaged' :
                                          STATES[replica.state] ?? '',
    has_before_answer: i > 0 && i <= mirrors,
    metadata: metadataAt(i, mirrors, shard.replicas.length),
  }));
  for (const move of status.moves) {
    if (move.shard !== shard.shard || move.leaving) continue;
    stations.push({
      server: move.server,
      role: alive.has(move.server) ? 'joining' : 'unreachable',
      trouble: '',
      copied: move.total_bytes > 0 ? move.copied_bytes / move.total_bytes : 0,
      progress: progressOf(move, alive.has(move.server)),
    });
  }
  return stations;
}

function createStation() {
  const role = element('b', {class: 'role'});
  const server = element('span', {class: 'name'});
  const trouble = element('span', {class: 'trouble'});
  const gauge = createGauge();
  const where = element('span', {class: 'position'});
  const card = element('div', {class: 'station'},
                       element('div', {class: 'who'}, role, server),
                       gauge.node, where, trouble);
  const link = element('span', {class: 'link', 'aria-hidden': 'true'},
                       element('i', {}));
  const wire = element('span', {class: 'wire', 'aria-hidden': 'true'});
  const node = element('li', {}, link, card, wire);
  const update = (station) => {
    const copies = station.progress !== undefined;
    const away = [station.role, station.trouble].includes('unreachable');
    setAttribute(node, 'data-server', String(station.server));
    setAttribute(role, 'class', `role ${station.role}`);
    setText(role, station.role);
    setText(server, `Server ${station.server}`);
    setText(trouble, station.trouble);
    node.classList.toggle('before-answer', Boolean(station.has_before_answer));
    setAttribute(wire, 'class', `wire ${station.metadata ?? ''}`);
    card.classList.toggle('primary', station.role === 'primary');
    card.classList.toggle('troubled', station.trouble !== '');
    card.classList.toggle('copies', copies);
    node.classList.toggle('away', away);
    gauge.node.hidden = !copies || away;
    gauge.set(station.copied ?? 0);
    setText(where, copies ? station.progress :
                station.durable === undefined ? 'log position unknown' :
                `log at byte ${exact(station.durable)}\n${ago(station.report_age_us)}`);
    setAttribute(where, 'title', copies ?
        '' : 'At its last report, the server had the log up to this byte');
  };
  return {node, update};
}

function createChain() {
  const name = element('h3', {});
  const note = element('p', {class: 'dim'});
  const stations = element('ol', {class: 'stations'});
  const node = element('li', {class: 'chain'},
                       element('div', {class: 'label'}, name, note), stations);
  const update = ({shard, stations: list, growth, stuck, chosen}) => {
    node.classList.toggle('chosen', chosen);
    setText(name, `Shard ${shard.shard}`);
    setText(note, !shard.active ? (stuck ? 'waits' : 'pauses') :
                growth === undefined ? 'measuring' :
                growth > 0 ? `writes ${bytes(growth)}/s` : 'no writes');
    node.classList.toggle('paused', !shard.active);
    // Packets move only while data does, and faster if there is more of it.
    node.classList.toggle('flows', growth > 0);
    const seconds = 3 / (1 + Math.log10(1 + (growth ?? 0) / 1024));
    node.style.setProperty('--pace', `${seconds.toFixed(1)}s`);
    showList(stations, list, (s) => `${s.server} ${s.progress === undefined}`,
             createStation);
  };
  return {node, update};
}

function createTile(choose) {
  const number = element('b', {});
  const members = element('span', {class: 'members'});
  const button = element('button', {type: 'button'}, number, members);
  const node = element('li', {}, button);
  const createMember = () => {
    const member = element('span', {});
    return {
      node: member,
      update: (station) => {
        setAttribute(member, 'data-server', String(station.server));
        setAttribute(member, 'class', `${station.role}${
            station.trouble || station.role === 'unreachable' ? ' away' : ''}`);
        setText(member, String(station.server));
      },
    };
  };
  const update = ({shard, stations, chosen, troubled}) => {
    button.onclick = () => choose(shard.shard);
    setText(number, String(shard.shard));
    button.classList.toggle('troubled', troubled);
    setAttribute(button, 'aria-pressed', String(chosen));
    setAttribute(button, 'aria-label', `Shard ${shard.shard}${
        troubled ? ', in trouble' : ''}: ${
        stations.map((s) => `${s.role} server ${s.server}`).join(', ')}`);
    showList(members, stations, (s) => s.server, createMember);
  };
  return {node, update};
}

export class Chains {
  #chosen = 0;
  #redraw = () => {};

  constructor(chains, tiles) {
    this.chains = chains;
    this.tiles = tiles;
  }

  update(status, rates) {
    this.#redraw = () => this.update(status, rates);
    const alive =
        new Set(status.servers.filter((s) => s.alive).map((s) => s.server));
    const shards = status.shards.map((shard) => {
      const stations = stationsOf(shard, status, alive);
      return {
        shard,
        stations,
        growth: rates.logGrowth(shard.shard),
        stuck: status.stuck_shards.includes(shard.shard),
        chosen: shard.shard === this.#chosen,
        troubled: !shard.active ||
            stations.some((s) => s.trouble !== '' || s.progress !== undefined),
      };
    });
    const few = shards.length <= MOST_CHAINS;
    const troubled = shards.filter((s) => s.troubled).slice(0, MOST_TROUBLED);
    const shown =
        few ? shards : shards.filter((s) => s.chosen || troubled.includes(s));
    this.chains.classList.toggle('many', shown.length > 3);
    showList(this.chains, shown, (s) => s.shard.shard, createChain);
    showList(this.tiles, few ? [] : shards, (s) => s.shard.shard,
             () => createTile((shard) => {
               this.#chosen = shard;
               this.#redraw();
               this.chains.querySelector('.chosen').scrollIntoView({block: 'nearest'});
             }));
  }
}
