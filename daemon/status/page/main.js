// Asks the coordinator once a second, and shows what it says.

import {Chains} from './chains.js';
import {byId, element, setProse, setText, showList} from './dom.js';
import {showCoordinators} from './coordinators.js';
import {showGateways} from './gateways.js';
import {showNumbers} from './numbers.js';
import {Rates} from './rates.js';
import {lightServers, showServers} from './servers.js';
import {showChanges, showWatermarks} from './tables.js';
import {bytes, capitalized, roughly} from './units.js';
import {explain} from './verdict.js';

const INTERVAL_MS = 1000;
const TIMEOUT_MS = 3000;
// An older picture is called old.
const OLD_MS = 3500;

const MARKS = {good: '✓', note: '↻', wait: '…', warn: '!', bad: '✕'};

const rates = new Rates();
const chains = new Chains(byId('chains'), byId('tiles'));
let heard_at;  // when the last status came; undefined: never

function showVerdict({level, title, line = '', text, cure}, warnings = []) {
  byId('verdict').className = level;
  setText(byId('verdict-mark'), MARKS[level]);
  setText(byId('verdict-title'), title);
  setText(byId('verdict-line'), line);
  setProse(byId('verdict-text'), text);
  setProse(byId('verdict-cure'), cure);
  showList(byId('warnings'), warnings, (_, i) => i,
           () => {
             const node = element('li', {});
             return {node, update: (warning) => setProse(node, warning)};
           });
  document.title = level === 'good' ? 'Whale' : `${title} · Whale`;
}

function showStory(status) {
  const mirrors = status.shards[0].policy.mirrors;
  byId('story-answer').hidden = mirrors === 0;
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
  const now_ms = performance.now();
  heard_at = now_ms;
  document.body.classList.remove('old');
  rates.add(status, now_ms);
  showVerdict(explain(status), status.warnings);
  setText(byId('live'), 'live');
  setText(byId('cluster'), status.cluster_uuid === '' ?
              status.coordinator :
              `cluster ${status.cluster_uuid.slice(0, 8)} · ${
                  status.coordinator}`);
  byId('picture').hidden = status.servers.length === 0;
  const formed = status.shards.length > 0;
  for (const id of ['numbers', 'shards']) byId(id).hidden = !formed;
  byId('history').hidden = status.changes.length === 0;
  if (formed) {
    showStory(status);
    showNumbers(byId('numbers'), status, rates);
    chains.update(status, rates);
    showWatermarks(byId('watermarks'), byId('watermark-rows'), status);
    showChanges(byId('changes'), status);
  }
  showCapacity(status.capacity);
  showBackup(status.backup);
  showServers(byId('servers'), status, rates);
  showCoordinators(byId('host-loss'), byId('coordinators'), status);
  showGateways(byId('gateways'), status, rates);
  byId('redis').hidden = byId('gateways').childElementCount === 0;
}

// A coordinator that does not lead knows only who does.
function showStandby({error, leader, leader_page}) {
  byId('picture').hidden = true;
  setText(byId('live'), 'live');
  const known = leader !== '';
  showVerdict({
    level: known ? 'note' : 'wait',
    title: known ? 'This coordinator stands by' : 'No coordinator leads',
    text: known ? `The coordinator at ${leader} leads, and shows the cluster: ` :
                  error,
    cure: '',
  });
  if (/^http:/.test(leader_page)) {
    byId('verdict-cure').prose = undefined;
    byId('verdict-cure').replaceChildren(
        element('a', {href: leader_page}, leader_page));
  }
}

function showLost() {
  const silent_ms = performance.now() - (heard_at ?? 0);
  if (heard_at !== undefined && silent_ms < OLD_MS) return;
  document.body.classList.add('old');
  setText(byId('live'), 'not connected');
  showVerdict({
    level: 'bad',
    title: 'No connection to the coordinator',
    text: heard_at === undefined ? '' :
        `What you see below is ${roughly(silent_ms / 1000)} old.`,
    cure: 'Servers continue without a coordinator while nothing else fails. ' +
        'Check that its process runs. This page connects again by itself.',
  });
}

// Undefined if the coordinator gives no answer.
async function ask() {
  try {
    const answer = await fetch(
        'status.json', {signal: AbortSignal.timeout(TIMEOUT_MS)});
    return {leads: answer.ok, json: await answer.json()};
  } catch {
    return undefined;
  }
}

async function turn() {
  const answer = await ask();
  if (answer === undefined) {
    showLost();
  } else if (answer.leads) {
    show(answer.json);
  } else {
    showStandby(answer.json);
  }
}

async function run() {
  lightServers(document.body);
  while (true) {
    if (!document.hidden) await turn();
    await new Promise((resolve) => setTimeout(resolve, INTERVAL_MS));
  }
}

run();
