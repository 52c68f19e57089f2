// Asks the coordinator once a second, and shows what it says.

import {Chains} from './chains.js';
import {byId, element, setAttribute, setProse, setText, showList} from './dom.js';
import {showCoordinators} from './coordinators.js';
import {showGateways} from './gateways.js';
import {showNumbers} from './numbers.js';
import {Rates} from './rates.js';
import {lightServers, showServers} from './servers.js';
import {showChanges, showWatermarks} from './tables.js';
import {bytes, capitalized, named, roughly} from './units.js';
import {explain, explainAbsence, explainSilence} from './verdict.js';

const INTERVAL_MS = 1000;
const TIMEOUT_MS = 3000;
// An older picture is called old.
const OLD_MS = 3500;

const MARKS = {good: '✓', note: '↻', wait: '…', warn: '!', bad: '✕'};

let rates = new Rates();
const chains = new Chains(byId('chains'), byId('tiles'));
let cluster_uuid;
// When the last reply came; undefined: never. Unlike performance.now(), this
// clock runs while the computer sleeps.
let heard_at;
let trouble;  // why the last request has failed; undefined: it has not

function showVerdict({level, title, line = '', text, cure = '', risk = '', link, warnings = []}) {
  byId('verdict').className = level;
  setText(byId('verdict-mark'), MARKS[level]);
  setText(byId('verdict-title'), title);
  setText(byId('verdict-line'), line);
  setProse(byId('verdict-text'), text);
  setProse(byId('verdict-cure'), cure);
  setText(byId('verdict-risk'), risk);
  byId('verdict-link').hidden = link === undefined;
  setAttribute(byId('verdict-link'), 'href', link ?? '');
  setText(byId('verdict-link'), link ?? '');
  showList(byId('warnings'), warnings, (_, i) => i,
           () => {
             const node = element('li', {});
             return {node, update: (warning) => setProse(node, warning)};
           });
  document.title = level === 'good' ? 'Whale' : `${title} · Whale`;
}

function showCapacity(capacity) {
  byId('capacity').hidden = !capacity;
  if (!capacity) return;
  setText(byId('capacity-text'),
          `${bytes(capacity.live_bytes)} of live data, and space for ${
              bytes(capacity.free_bytes)} more. ${capitalized(capacity.limit)}.`);
  byId('capacity-advice').hidden = capacity.live_bytes < capacity.free_bytes;
  setProse(byId('capacity-advice'), `For more, ${capacity.advice}.`);
}

function showBackup(backup) {
  byId('backup').hidden = !backup;
  if (!backup) return;
  byId('backup').classList.toggle('overdue', backup.overdue);
  setText(byId('backup-text'), `Last backup: ${backup.summary}.`);
}

function show(status) {
  // Another cluster has taken the port.
  if (status.cluster_uuid !== cluster_uuid) rates = new Rates();
  cluster_uuid = status.cluster_uuid;
  rates.add(status, performance.now());
  showVerdict(explain(status));
  setText(byId('cluster'), status.cluster_uuid === '' ?
              status.coordinator :
              `cluster ${status.cluster_uuid.slice(0, 8)} · ${
                  status.coordinator}`);
  byId('picture').hidden = status.servers.length + status.unheard_servers.length === 0;
  const formed = status.shards.length > 0;
  for (const id of ['numbers', 'shards']) byId(id).hidden = !formed;
  byId('history').hidden = status.changes.length === 0;
  if (formed) {
    setText(byId('reads'), status.reads && `Reads are ${status.reads}.`);
    showNumbers(byId('numbers'), status, rates);
    chains.update(status, rates);
    showWatermarks(byId('watermarks'), byId('watermark-rows'), status);
    showChanges(byId('changes'), status);
  }
  showCapacity(status.capacity);
  showBackup(status.backup);
  showServers(byId('servers'), status, rates);
  setText(byId('stoppable'), !formed ? '' : status.stoppable_servers.length === 0 ?
              'No server may be stopped now: a shard would stop with it.' :
              `The shards can spare ${named('server', status.stoppable_servers)} now${
                  status.stoppable_servers.length === 1 ? '' : ', one at a time'}.`);
  showCoordinators(byId('host-loss'), byId('coordinators'), status);
  showGateways(byId('gateways'), status, rates);
  byId('redis').hidden = byId('gateways').childElementCount === 0;
}

// Marks a picture that is old, whether or not a request has failed yet. A hidden
// tab makes no requests, and one to a coordinator that hangs fails late.
function showAge() {
  const silent_ms = Date.now() - heard_at;
  const is_old = heard_at === undefined ? trouble !== undefined : silent_ms >= OLD_MS;
  if (!is_old || document.hidden) return;
  document.body.classList.add('old');
  const age = byId('picture').hidden ? '' :
      `What you see below is ${roughly(silent_ms / 1000)} old.`;
  if (trouble === undefined) {
    setText(byId('live'), 'connecting');
    showVerdict({level: 'wait', title: 'Asking the coordinator', text: age});
    return;
  }
  setText(byId('live'), 'not connected');
  showVerdict(explainSilence(`${trouble} ${age}`));
}

// Returns {status} or {absence}, or else {failure}.
async function ask() {
  let reply;
  try {
    reply = await fetch('status.json', {signal: AbortSignal.timeout(TIMEOUT_MS)});
  } catch {
    return {failure: ''};
  }
  const json = await reply.json().catch(() => undefined);
  if (reply.ok && json?.verdict) return {status: json};
  const absence = explainAbsence(json);
  return absence ? {absence} :
                   {failure: `The reply (HTTP ${reply.status}) is not a coordinator's.`};
}

async function turn() {
  const {status, absence, failure} = await ask();
  trouble = failure;
  if (failure !== undefined) return showAge();
  heard_at = Date.now();
  document.body.classList.remove('old');
  setText(byId('live'), 'live');
  if (status) return show(status);
  byId('picture').hidden = true;
  showVerdict(absence);
}

async function run() {
  lightServers(document.body);
  document.addEventListener('visibilitychange', showAge);
  setInterval(showAge, INTERVAL_MS / 2);
  while (true) {
    if (!document.hidden) await turn();
    await new Promise((resolve) => setTimeout(resolve, INTERVAL_MS));
  }
}

run();
