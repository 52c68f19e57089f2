// Redis gateways: their clients, and the commands that they refuse.

import {element, setText, showList} from './dom.js';
import {count, exact, plural, roughly} from './units.js';

// A gateway reports once a second.
const SILENT_US = 3.5e6;

function createRefusal() {
  const node = element('li', {});
  const update = ({command, error, count: times}) => setText(
      node,
      `${command.toUpperCase() || 'unknown command'}: ${exact(times)} × ${error}`);
  return {node, update};
}

function createGateway() {
  const name = element('h3', {});
  const state = element('span', {class: 'state'});
  const host = element('p', {class: 'dim'});
  const load = element('p', {});
  const refused = element('p', {});
  const refusals = element('ul', {class: 'dim'});
  const node = element('li', {}, element('div', {class: 'head'}, name, state),
                       host, load, refused, refusals);
  const update = ({gateway, rate}) => {
    const silent = gateway.report_age_us > SILENT_US;
    const unready = !gateway.ready;
    node.classList.toggle('away', silent || unready);
    setText(name, gateway.address);
    setText(state, silent ? 'silent' : unready ? 'not ready' : 'alive');
    setText(host, `on ${gateway.host}, ${
        silent ? `last heard ${roughly(gateway.report_age_us / 1e6)} ago` :
                 `up ${roughly(gateway.uptime_us / 1e6)}`}`);
    setText(load, silent ? '' : plural(gateway.clients, 'client') +
                (rate === undefined ? '' : `, ${count(rate)} commands/s`));
    setText(refused,
            `Refused ${exact(gateway.refused_commands)} of ${
                plural(gateway.commands, 'command')}` +
                (gateway.refused_connections === 0 ? '' :
                     ` and ${plural(gateway.refused_connections, 'connection')}`));
    showList(refusals, gateway.refusals, (_, i) => i, createRefusal);
  };
  return {node, update};
}

function createSilent({address}) {
  const state = element('span', {class: 'state'});
  const node = element(
      'li', {class: 'away'},
      element('div', {class: 'head'}, element('h3', {}, address), state),
      element('p', {class: 'dim'}, 'listed in sentinel-peers'));
  return {node, update: () => setText(state, 'silent')};
}

export function showGateways(list, status, rates) {
  const items = [
    ...status.listed_gateways.silent.map((address) => ({address})),
    ...[...status.lost_gateways, ...status.gateways].map(
        (gateway) => ({gateway, rate: rates.commands(gateway.id)})),
  ];
  showList(list, items, (item) => item.address ?? item.gateway.id,
           (item) => item.gateway ? createGateway() : createSilent(item));
}
