// One sentence about the state of the cluster, and what to do.

import {bytes, capitalized, named, percent, plural, roughly} from './units.js';

// From these on, the coordinator warns, and puts are refused.
const NEARLY_FULL = 0.8;
const FULL = 0.92;

// Shards that delete old keys by themselves never refuse new ones.
function fullest(status) {
  const replicas = status.shards.filter((s) => !s.policy.evicts).flatMap(
      (shard) => shard.replicas.map((r) => ({...r, shard: shard.shard})));
  return replicas.reduce(
      (a, b) => (b.live_ratio ?? 0) > (a.live_ratio ?? 0) ? b : a, {});
}

// All copies under way, taken together. Servers copy side by side.
function copying(status) {
  const moves = status.moves.filter((m) => !m.leaving && !m.waits_for);
  const sum = (list, field) => list.reduce((total, m) => total + m[field], 0);
  const servers = [...new Set(moves.map((m) => m.server))];
  const left = servers.map((server) => {
    const own = moves.filter((m) => m.server === server);
    return (sum(own, 'total_bytes') - sum(own, 'copied_bytes')) /
        sum(own, 'bytes_per_second');
  });
  return {
    servers,
    copied: sum(moves, 'copied_bytes'),
    total: sum(moves, 'total_bytes'),
    seconds: Math.max(0, ...left.filter(Number.isFinite)),
  };
}

function splitting(split) {
  const copied = split.step !== 'copy' ? '' :
      ` It has copied ${bytes(split.copied_bytes)} of about ${
          bytes(split.total_bytes)}.`;
  return {
    level: 'wait',
    title: `Splitting to ${plural(split.target_shards, 'shard')}`,
    text: `Shard ${split.child} takes half of shard ${split.parent}.${copied}`,
    cure: split.waits_for ? `The split waits: ${split.waits_for}.` : '',
  };
}

function forming(status) {
  const come = status.servers.filter((s) => s.alive).map((s) => s.server);
  return {
    level: 'wait',
    title: 'The cluster is forming',
    text: come.length === 0 ? 'No server has come yet.' :
                              `${capitalized(named('server', come))} ${
                                  come.length === 1 ? 'is' : 'are'} there.`,
    cure: 'Start the others with `whale serve --id N`.',
  };
}

function areAway(servers) {
  return `${capitalized(named('server', servers.map((s) => s.server)))} ${
      servers.length === 1 ? 'is' : 'are'} away`;
}

function paused(status, shards, gone) {
  const pause = shards.length === 1 ? `shard ${shards[0].shard} pauses` :
      shards.length === status.shards.length ?
                                      'all shards pause' :
                                      `${shards.length} shards pause`;
  const lease = roughly(Math.max(...shards.map((s) => s.policy.lease_us)) / 1e6);
  return {
    level: 'bad',
    title: gone.length > 0 ? `${areAway(gone)}, ${pause}` : capitalized(pause),
    text: 'Clients wait, and try again by themselves.',
    cure: `After a failure, shards continue by themselves within about ${
        lease}. If they do not, the reason below says what they need.`,
  };
}

function evidenceAgainst(status, server) {
  const found = status.suspicions.find(
      (s) => s.server === server && s.cause.endsWith('_gone'));
  return found ? ` Evidence: ${found.evidence}.` : '';
}

// A server that reports, and would hold the others up.
function sick({server, cause, evidence, member_of, rejoin_in_us}) {
  if (rejoin_in_us > 0) {
    return {
      level: 'note',
      title: `Server ${server} has recovered`,
      text: `It may rejoin in ${roughly(rejoin_in_us / 1e6)}. ` +
          'All keys are served meanwhile.',
      cure: 'Nothing to do.',
    };
  }
  const hangs = cause === 'disk_hung';
  const holds = member_of.length > 0;
  return {
    level: hangs && holds ? 'bad' : 'warn',
    title: hangs ? `The disk of server ${server} hangs` :
                   `Server ${server} is slow`,
    text: `${capitalized(evidence)}. ${
        holds ? `Writes to ${named('shard', member_of)} wait for it.` :
                'All keys are served, from fewer copies.'}`,
    cure: 'Check its machine. It rejoins by itself when it has recovered. To ' +
        `move its replicas, run \`whale admin drain ${server}\`.`,
  };
}

function away(status, gone) {
  const fewer = status.shards.some((s) => s.replicas.length < s.placed.length);
  return {
    level: 'warn',
    title: areAway(gone),
    text: (fewer ? 'All keys are served, from fewer copies.' :
                   'All keys are served, and every shard has all its copies.') +
        evidenceAgainst(status, gone[0].server),
    cure: 'Nothing to do if the process restarts by itself. If its machine is ' +
        `lost, run \`whale admin replace-server ${gone[0].server} NEW\`.`,
  };
}

function catchingUp({servers, copied, total, seconds}) {
  const done = total > 0 ? `${bytes(copied)} of ${bytes(total)}` : 'its shards';
  return {
    level: 'note',
    title: `${capitalized(named('server', servers))} ${
        servers.length === 1 ? 'is' : 'are'} catching up`,
    text: `Copied ${done}${
        seconds > 0 ? `, about ${roughly(seconds)} left` : ''}. ` +
        'All keys are served meanwhile.',
    cure: 'Nothing to do.',
  };
}

function full({shard, server, live_ratio}) {
  const refuses = live_ratio >= FULL;
  return {
    level: refuses ? 'bad' : 'warn',
    title: `Shard ${shard} is ${refuses ? '' : 'nearly '}full`,
    text: `Live data fills ${percent(live_ratio)} of its part of server ${
        server}. ${refuses ? 'New values are refused' :
                             `From ${percent(FULL)} on, new values are refused`
        }; reads and deletes work.`,
    cure: `Delete keys, or restart server ${server} with a larger ` +
        '`--pool-bytes`. See "Capacity" for other ways.',
  };
}

function missing(shards) {
  return {
    level: 'bad',
    title: `${capitalized(named('shard', shards.map((s) => s.shard)))} ${
        shards.length === 1 ? 'lacks' : 'lack'} values`,
    text: 'Keys with missing values answer "unavailable". All others are served.',
    cure: 'Start the servers that are away, with their pools.',
  };
}

function well(status) {
  const least = Math.min(...status.shards.map((s) => s.replicas.length));
  return {
    level: 'good',
    title: 'All is well',
    text: `${plural(status.shards.length, 'shard')} on ${
        plural(status.servers.length, 'server')}. Every value is on ${
        plural(least, 'server')}.`,
    cure: '',
  };
}

// {level, title, text, cure} for the worst that is wrong. Levels: "good",
// "note" (nothing to do), "wait", "warn", "bad".
export function judge(status) {
  if (status.shards.length === 0) return forming(status);
  const gone = status.servers.filter((s) => !s.alive);
  const waiting = status.shards.filter((s) => !s.active);
  if (waiting.length > 0) return paused(status, waiting, gone);
  const lacking = status.shards.filter((s) => s.missing_values > 0);
  if (lacking.length > 0) return missing(lacking);
  const most = fullest(status);
  if (most.live_ratio >= FULL) return full(most);
  const ill = status.suspicions.find(
      (s) => ['disk_hung', 'slow'].includes(s.cause) &&
          (s.rejoin_in_us === 0 || s.excluded_from.length > 0));
  if (ill && ill.rejoin_in_us === 0) return sick(ill);
  if (gone.length > 0) return away(status, gone);
  if (ill) return sick(ill);
  if (status.split) return splitting(status.split);
  const copies = copying(status);
  if (copies.servers.length > 0) return catchingUp(copies);
  if (most.live_ratio >= NEARLY_FULL) return full(most);
  if (status.warnings.length === 0) return well(status);
  return {
    level: 'warn',
    title: 'All shards serve',
    text: 'The coordinator warns:',
    cure: '',
  };
}
