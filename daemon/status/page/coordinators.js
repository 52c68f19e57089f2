// Coordinators and the members of etcd, and whether a lost host is survived.

import {element, setText, showList} from './dom.js';

function createCard() {
  const name = element('h3', {});
  const state = element('span', {class: 'state'});
  const host = element('p', {class: 'dim'});
  const node =
      element('li', {}, element('div', {class: 'head'}, name, state), host);
  const update = (card) => {
    node.classList.toggle('away', !card.alive);
    setText(name, card.name);
    setText(state, card.alive ? card.role : 'unreachable');
    setText(host, card.host === '' ? '' : `on ${card.host}`);
  };
  return {node, update};
}

export function showCoordinators(line, list, status) {
  setText(line, status.survives_host_loss ?
              'The cluster survives the loss of any one host.' :
              `The cluster may not survive the loss of a host: ${
                  status.host_loss_risks.join('; ')}.`);
  const cards = [
    ...status.coordinators.map(({address, machine, alive, leads}) => (
        {name: address, host: machine, alive, role: leads ? 'leads' : 'standby'})),
    ...status.store_members.map(({name, host, alive}) => (
        {name: `etcd ${name}`, host, alive, role: 'alive'})),
  ];
  showList(list, cards, (_, i) => i, createCard);
}
