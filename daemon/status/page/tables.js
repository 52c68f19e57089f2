// Recent changes of the shards' servers, and all watermarks.

import {element, setText, showList} from './dom.js';
import {ago, bytes, capitalized, duration, exact, named, percent, roughly} from './units.js';

function wordsOf({shards, joined, excluded}) {
  const parts = [];
  if (excluded.length > 0) parts.push(`${named('server', excluded)} left`);
  if (joined.length > 0) parts.push(`${named('server', joined)} joined`);
  if (parts.length === 0) parts.push('same servers, new epoch');
  return capitalized(`${named('shard', shards)}: ${parts.join(', ')}`);
}

function createChange() {
  const age = element('span', {class: 'age'});
  const what = element('b', {});
  const why = element('span', {class: 'dim'});
  const node = element('li', {}, age, element('p', {}, what, ' ', why));
  const update = (change) => {
    setText(age, `${roughly(change.age_us / 1e6)} ago`);
    setText(what, wordsOf(change));
    setText(why, `because ${change.reason}; ${
        change.cause ? 'the failover took' : 'took'} ${
        duration((change.failover_us || change.duration_us) * 1e3)}`);
  };
  return {node, update};
}

export function showChanges(list, status) {
  // Counted from the oldest, so that a new change moves the others down.
  const total = status.changes.length;
  showList(list, status.changes, (_, i) => total - i, createChange);
}

function createRow() {
  const cells = Array.from({length: 11}, () => element('td', {}));
  return {
    node: element('tr', {}, ...cells),
    update: ({shard, replica}) => {
      const known = (value, text) => value === undefined ? '–' : text(value);
      const position = (value) => known(value, exact);
      const texts = [
        shard, replica.server, replica.role, position(replica.announced),
        position(replica.committed), position(replica.durable),
        position(replica.applied), known(replica.lag_bytes, bytes),
        position(replica.live_keys), known(replica.live_ratio, percent),
        known(replica.report_age_us, ago),
      ];
      texts.forEach((text, i) => setText(cells[i], String(text)));
    },
  };
}

export function showWatermarks(details, body, status) {
  if (!details.open) return;
  const rows = status.shards.flatMap(({shard, replicas}) => replicas.map(
      (replica) => ({shard, replica})));
  showList(body, rows, (row) => `${row.shard} ${row.replica.server}`,
           createRow);
}
