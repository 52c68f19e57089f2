// Words for the coordinator's verdict, and what to do. The page judges nothing.

import {bytes, capitalized, named, percent, plural, roughly} from './units.js';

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

function splitting({split}) {
  const copied = split.step !== 'copy' ? '' :
      ` It has copied ${bytes(split.copied_bytes)} of about ${
          bytes(split.total_bytes)}.`;
  return {
    title: `Splitting to ${plural(split.target_shards, 'shard')}`,
    text: `Shard ${split.child} takes half of shard ${split.parent}.${copied}`,
    cure: split.waits_for ? `The split waits: ${split.waits_for}.` : '',
  };
}

function forming(status) {
  // A cluster of an old version has its data, and waits for its servers to be raised.
  if (status.cluster_uuid !== '') return {title: 'The cluster does not serve yet', text: ''};
  const come = status.servers.filter((s) => s.alive).map((s) => s.server);
  return {
    title: 'The cluster is forming',
    text: come.length === 0 ? 'No server has come yet.' :
                              `${capitalized(named('server', come))} ${
                                  come.length === 1 ? 'is' : 'are'} there.`,
    cure: 'Start the others with `whale serve --id N`.',
  };
}

function areAway(servers) {
  return `${capitalized(named('server', servers))} ${
      servers.length === 1 ? 'is' : 'are'} unreachable`;
}

// For a cluster in which every shard serves.
function copiesLeft({shards}) {
  const fewer = shards.filter((s) => s.replicas.length < s.placed.length);
  if (fewer.length === 0) return 'All keys are served, and every shard has all its copies.';
  const min = Math.min(...fewer.map((s) => s.replicas.length));
  const worst = fewer.filter((s) => s.replicas.length === min);
  const names = named('shard', worst.map((s) => s.shard));
  if (min > 1) return `All keys are served, with ${min} copies of ${names}.`;
  const holders = [...new Set(worst.map((s) => s.replicas[0].server))];
  return `All keys are served, but only one copy of ${names} is left, on ${
      named('server', holders)}. If that copy is lost, so are the newest writes.`;
}

function plannedPause(status, {shards}) {
  const reasons = shards.map((shard) => status.shards[shard].why_not);
  const split = status.split && splitting(status);
  return {
    title: `${capitalized(named('shard', shards))} ${
        shards.length === 1 ? 'pauses' : 'pause'} as planned`,
    text: 'Clients wait, and continue by themselves.',
    ...split,
    cure: split?.cure || 'Nothing to do.',
    warnings: status.warnings.filter((warning) => !reasons.some((why) => warning.endsWith(why))),
  };
}

function paused(status, {servers: gone, advice}) {
  const shards = status.shards.filter((s) => !s.active);
  const verb = advice ? 'wait' : 'pause';
  const pause = shards.length === 1 ? `shard ${shards[0].shard} ${verb}s` :
      `${shards.length === status.shards.length ? 'all' : shards.length} shards ${verb}`;
  const title = gone.length > 0 ? `${areAway(gone)}, ${pause}` : capitalized(pause);
  if (advice) {
    return {title, text: 'Requests fail until you act.', cure: advice};
  }
  if (gone.length === 0 && status.split?.waits_for &&
      shards.every((s) => s.shard === status.split.child)) {
    return {...splitting(status), title};
  }
  const lease = roughly(Math.max(...shards.map((s) => s.policy.lease_us)) / 1e6);
  return {
    title,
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
function sick(status, {servers: [server]}) {
  const {cause, evidence, member_of, spared_in = [], rejoin_in_us} =
      status.suspicions.find((s) => s.server === server);
  if (rejoin_in_us > 0) {
    return {
      title: `Server ${server} has recovered`,
      text: `It may rejoin in ${roughly(rejoin_in_us / 1e6)}. ` +
          'All keys are served meanwhile.',
      cure: 'Nothing to do.',
    };
  }
  const hangs = cause === 'disk_hung';
  const held = member_of.filter((shard) => !spared_in.includes(shard));
  const holds = held.length > 0;
  return {
    title: hangs ? `The disk of server ${server} hangs` :
                   `Server ${server} is slow`,
    text: `${capitalized(evidence)}. ${
        holds ? `Writes to ${named('shard', held)} wait for it.` :
                copiesLeft(status)}`,
    cure: 'Check its machine. It rejoins by itself when it has recovered. To ' +
        `move its replicas, run \`whale admin drain ${server}\`.`,
  };
}

function away(status, {servers: gone}) {
  return {
    title: areAway(gone),
    text: copiesLeft(status) + evidenceAgainst(status, gone[0]),
    cure: `Start ${named('server', gone)}, unless that happens by itself. If a machine is ` +
        'lost, follow "Replace a lost host" in recovery.md, which keeps the id.',
  };
}

function catchingUp(status) {
  const {servers, copied, total, seconds} = copying(status);
  const done = total > 0 ? `${bytes(copied)} of ${bytes(total)}` : 'its shards';
  return {
    title: `${capitalized(named('server', servers))} ${
        servers.length === 1 ? 'is' : 'are'} catching up`,
    text: `Copied ${done}${
        seconds > 0 ? `, about ${roughly(seconds)} left` : ''}. ${copiesLeft(status)}`,
    cure: 'Nothing to do.',
  };
}

// No server has failed, or that would be the cause.
function incomplete(status) {
  const awaited = [...new Set(status.moves.filter((m) => !m.leaving).map((m) => m.server))];
  if (awaited.length === 0) {
    // Just before and after each change, the members of a shard are not in step. If corruption,
    // a link or a disk were the cause, there would be a warning.
    return status.warnings.length > 0 ?
        {title: 'Not all replicas are ready', text: copiesLeft(status)} :
        {level: 'wait', title: 'Replicas are completing a change', text: copiesLeft(status),
         cure: 'Nothing to do.'};
  }
  return {
    title: `Planned replicas wait for ${named('server', awaited)}`,
    text: copiesLeft(status),
    cure: '',
  };
}

function full(status, {cause, shards, advice}) {
  const {shard, server, live_ratio} =
      shards.flatMap((shard) => status.shards[shard].replicas.map((r) => ({shard, ...r})))
          .reduce((a, b) => (b.live_ratio ?? 0) > (a.live_ratio ?? 0) ? b : a);
  return {
    title: `${capitalized(named('shard', shards))} ${shards.length === 1 ? 'is' : 'are'} ${
        cause === 'pool_full' ? '' : 'nearly '}full`,
    text: `Shard ${shard} fills ${percent(live_ratio)} of its part of server ${
        server}. Puts that would pass 92 % are refused; reads and deletes work.`,
    cure: advice,
  };
}

function awayAndFull(status, {servers, shards, advice}) {
  return {
    title: `${areAway(servers)}, and ${named('shard', shards)} ${
        shards.length === 1 ? 'is' : 'are'} full`,
    text: `${copiesLeft(status)} Puts that need space are refused.` +
        evidenceAgainst(status, servers[0]),
    cure: advice,
  };
}

function missing(_, {shards}) {
  return {
    title: `${capitalized(named('shard', shards))} ${
        shards.length === 1 ? 'lacks' : 'lack'} values`,
    text: 'Keys with missing values answer "unavailable". All others are served.',
    cure: 'Start the servers that are unreachable, with their pools.',
  };
}

function well(status) {
  const least = Math.min(...status.shards.map((s) => s.replicas.length));
  return {
    title: 'All is well',
    text: `${plural(status.shards.length, 'shard')} on ${
        plural(status.servers.length, 'server')}. Every value is on ${
        plural(least, 'server')}.`,
    cure: '',
  };
}

// The verdict's summary and the warnings say the rest.
function titled(title, cure = '') {
  return () => ({title, text: '', cure});
}

// The gravest of the warnings that leave the cluster healthy.
function noticed({slow_replicas, lost_gateways, listed_gateways, backup, warnings}) {
  const silent = [...lost_gateways.map((g) => g.address), ...listed_gateways?.silent ?? []];
  if (silent.length > 0) {
    return {
      title: silent.length === 1 ? `The Redis gateway ${silent[0]} is silent` :
                                   `${silent.length} Redis gateways are silent`,
      text: 'All shards serve, but Redis clients need a running gateway.',
      cure: '',
    };
  }
  if (slow_replicas.length === 0) {
    return titled(backup?.overdue ? 'A backup is overdue' :
                      `All shards serve, with ${plural(warnings.length, 'warning')}`)();
  }
  const delaying = slow_replicas.filter((slow) => slow.delays_writes !== false);
  if (delaying.length === 0) {
    return {
      title: `The disk of server ${slow_replicas[0].server} is slow`,
      text: 'Writes do not wait for it. All keys are served.',
      cure: '',
    };
  }
  const {server, cause, shards} =
      delaying.reduce((a, b) => b.time_us > a.time_us ? b : a);
  return {
    title: `Writes wait for the ${cause === 'cpu' ? 'CPU' : cause} of server ${server}`,
    text: `It slows ${plural(shards.length, 'shard')}. All keys are served.`,
    cure: '',
  };
}

const BY_CAUSE = {
  forming,
  planned_pause: plannedPause,
  shards_stopped: paused,
  values_missing: missing,
  pool_full: full,
  server_unreachable_and_pool_full: awayAndFull,
  disk_hung: sick,
  writes_stalled: (_, {advice}) => ({title: 'Writes are stalled', text: '', cure: advice}),
  clients_refused: titled('New clients are refused',
                          'Disconnect some clients, or raise the limit.'),
  store_unusable: titled('The configuration store needs attention'),
  other_cluster: titled('The data may be in another cluster'),
  token_removed: titled('Servers use a token that was removed'),
  server_slow: sick,
  server_unreachable: away,
  server_recovered: sick,
  splitting,
  catching_up: catchingUp,
  replicas_missing: incomplete,
  pool_nearly_full: full,
  warnings: noticed,
  none: well,
};

// All other causes need attention. These are steps of normal work.
const CALM = {
  none: 'good',
  forming: 'wait',
  planned_pause: 'wait',
  splitting: 'wait',
  catching_up: 'note',
  server_recovered: 'note',
};

// What a power loss would cost. The operator has chosen it, so it is no warning.
function powerLoss({servers, shards}) {
  const members = new Set(shards.flatMap((s) => s.replicas.map((r) => r.server)));
  return [['process', 'all data'], ['interval', 'the last writes']].flatMap(([level, lost]) => {
    const ids = servers.filter((s) => s.survives === level && members.has(s.server))
                    .map((s) => s.server);
    return ids.length === 0 ? [] : `${capitalized(named('server', ids))} may lose ${
        lost} in a power loss.`;
  }).join(' ');
}

// Returns {level, title, line, text, cure, risk, warnings}; `level` is the style.
export function explain(status) {
  const {level, cause, summary, advice} = status.verdict;
  const words = BY_CAUSE[cause] ?? titled(capitalized(level));
  const view = {
    level: CALM[cause] ?? (level === 'unavailable' ? 'bad' : 'warn'),
    risk: powerLoss(status),
    // The words above repeat a warning that ends in the verdict's advice.
    warnings: status.warnings.filter((warning) => !advice || !warning.endsWith(advice)),
    ...words(status, status.verdict),
  };
  // The word "unavailable" or "degraded" would make a step of normal work sound like a failure.
  return {...view, line: ['wait', 'note'].includes(view.level) ? summary : `${level}: ${summary}`};
}

const SERVERS_UNKNOWN = 'This page cannot know whether the servers run. If they do, connected ' +
    'clients continue while nothing else fails.';
const NO_LEADER = `${SERVERS_UNKNOWN} New clients cannot connect.`;

const BY_STATE = {
  awaits_reports: () => ({
    level: 'wait',
    title: 'Waiting for reports',
    text: 'This coordinator has just begun to lead, and has not heard from all servers yet.',
  }),
  election: () => ({
    level: 'wait',
    title: 'A coordinator is taking over',
    text: 'This normally takes a few seconds.',
  }),
  stands_by: ({leader, leader_page}) => ({
    level: 'note',
    title: 'This coordinator stands by',
    text: `The coordinator at ${leader} leads, and shows the cluster.`,
    link: /^http:/.test(leader_page) ? leader_page : undefined,
  }),
  store_fails: ({error}) => ({
    level: 'bad',
    title: 'This coordinator cannot use its configuration store',
    text: `No coordinator can lead without the store. ${NO_LEADER}`,
    cure: 'Start the members of etcd that are down, or repair the access to the store. ' +
        'A coordinator then leads again by itself.',
    warnings: [error],
  }),
  hangs: ({error}) => ({
    level: 'bad',
    title: 'The coordinator hangs',
    text: NO_LEADER,
    cure: 'If this lasts, restart the coordinator.',
    warnings: [error],
  }),
};

// The same for the reply of a coordinator that has no status. Undefined if the
// reply is something else, such as the error of a proxy.
export function explainAbsence(reply) {
  return Object.hasOwn(BY_STATE, reply?.state) ? BY_STATE[reply.state](reply) : undefined;
}

// The same when no coordinator replies. `details`: what else is known.
export function explainSilence(details) {
  return {
    level: 'bad',
    title: 'No connection to the coordinator',
    text: `${SERVERS_UNKNOWN} ${details}`,
    cure: 'Check that the coordinator and the servers run. This page connects again by itself.',
  };
}
