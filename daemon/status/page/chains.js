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

// Sessions and the shard's time need small records even if all values are large.
const MAX_BOOKKEEPING_BYTES_PER_SECOND = 1024;

// If a write does not wait for every disk, all backups are mirrors.
function mirrorsOf({disks_per_write, replicas, policy}) {
  const backups = replicas.length - 1;
  return disks_per_write < replicas.length ? backups : Math.min(backups, policy.mirrors);
}

// What the primary has lately sent to the backups that are no mirrors: small
// values, or the metadata of large ones. If it relays, it sends them nothing.
function trafficOf(shard, rates) {
  const growth = (field) => shard.active ? rates.growth(shard.shard, field) : 0;
  const writes = growth('announced') > 0;
  const relays = writes && shard.route === 'relayed';
  const large = !relays && growth('metadata_records') > 0;
  const small = writes && !relays &&
      (!large || growth('direct_bytes') > MAX_BOOKKEEPING_BYTES_PER_SECOND);
  return {writes, relays, small, large};
}

function routeText(shard, {relays}) {
  const backups = shard.replicas.length - 1;
  if (backups === 0) return 'There is no backup to which values could go.';
  if (mirrorsOf(shard) === backups) return 'All values go straight to every backup.';
  if (relays) return 'At present, all values go along the chain, which spares the primary\'s link.';
  // A primary may raise the limit of the policy (primary/host_route.h).
  const limit = shard.route === 'by_value' ? 4096 : shard.policy.by_value_max_bytes;
  return `Writes of up to ${bytes(limit)} go straight to every backup, ` +
      'and larger ones go along the chain.';
}

// How the replica at `position` is fed: by the link from the one before it, and
// by the wire, on which the primary reaches the others. `wire` is the part of
// the wire below this replica, and `carries` is what arrives there now.
function feedOf(position, shard, {writes, relays, small, large}) {
  const mirrors = mirrorsOf(shard);
  const last = shard.replicas.length - 1;
  const is_mirror = position > 0 && position <= mirrors;
  const is_wired = position > (mirrors === 0 ? 0 : 1);
  const has_wire = last > (mirrors === 0 ? 0 : 1);
  return {
    has_before_answer: is_mirror && position === 1,
    link_flows: position <= Math.min(mirrors, 1) ? writes : !is_mirror && (large || relays),
    wire: !has_wire ? '' : position === 0 ? 'sends' : !is_wired ? 'passes' :
        position < last ? 'gets' : 'gets last',
    wire_flows: small || large || (relays && mirrors > 1 && position <= mirrors),
    carries: !is_wired ? '' : is_mirror ? (writes ? 'values' : '') :
        [small && 'values', large && 'metadata'].filter(Boolean).join(', '),
  };
}

// The servers of a shard: its replicas, then those that are to become replicas.
function stationsOf(shard, status, alive, traffic, is_planned) {
  const stations = shard.replicas.map((replica, i) => ({
    ...replica,
    ...feedOf(i, shard, traffic),
    trouble: !alive.has(replica.server) ? 'unreachable' :
        replica.damaged                 ? 'damaged' :
        is_planned                      ? '' :
                                          STATES[replica.state] ?? '',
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

// All that is drawn of each shard.
export function chainsOf(status, rates) {
  const alive = new Set(status.servers.filter((s) => s.alive).map((s) => s.server));
  return status.shards.map((shard) => {
    const is_planned = status.verdict.cause === 'planned_pause';
    const stopped = !shard.active && !is_planned;
    const traffic = trafficOf(shard, rates);
    const stations = stationsOf(shard, status, alive, traffic, is_planned);
    const growth = rates.growth(shard.shard, 'announced');
    return {
      shard: shard.shard,
      stations,
      growth,
      note: !shard.active ? (status.stuck_shards.includes(shard.shard) ? 'waits' : 'pauses') :
          growth === undefined ? 'measuring' :
          growth > 0 ? `writes ${bytes(growth)}/s` : 'no writes',
      route: routeText(shard, traffic),
      stopped,
      troubled: stopped || stations.some((s) => s.trouble !== '' || s.progress !== undefined),
    };
  });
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
    link.classList.toggle('flows', Boolean(station.link_flows) && !away);
    setAttribute(wire, 'class', `wire ${station.wire ?? ''}${station.wire_flows ? ' flows' : ''}`);
    setAttribute(wire, 'data-carries', station.carries ?? '');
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
  const way = element('p', {class: 'route dim'});
  const node = element('li', {class: 'chain'},
                       element('div', {class: 'label'}, name, note), stations, way);
  const update = ({shard, stations: list, growth, note: text, route, stopped, chosen}) => {
    node.classList.toggle('chosen', chosen);
    setText(name, `Shard ${shard}`);
    setText(note, text);
    setText(way, route);
    node.classList.toggle('paused', stopped);
    // Packets move faster if there is more data.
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
    button.onclick = () => choose(shard);
    setText(number, String(shard));
    button.classList.toggle('troubled', troubled);
    setAttribute(button, 'aria-pressed', String(chosen));
    setAttribute(button, 'aria-label', `Shard ${shard}${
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
    const shards = chainsOf(status, rates).map((s) => ({...s, chosen: s.shard === this.#chosen}));
    const few = shards.length <= MOST_CHAINS;
    const troubled = shards.filter((s) => s.troubled).slice(0, MOST_TROUBLED);
    const shown =
        few ? shards : shards.filter((s) => s.chosen || troubled.includes(s));
    this.chains.classList.toggle('many', shown.length > 3);
    showList(this.chains, shown, (s) => s.shard, createChain);
    showList(this.tiles, few ? [] : shards, (s) => s.shard,
             () => createTile((shard) => {
               this.#chosen = shard;
               this.#redraw();
               this.chains.querySelector('.chosen').scrollIntoView({block: 'nearest'});
             }));
  }
}
