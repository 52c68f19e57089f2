// The cluster in numbers, each with its last minute as a curve.

import {element, setAttribute, setText, showList} from './dom.js';
import {count, duration, percent} from './units.js';

const POINTS = 60;
const SVG = 'http://www.w3.org/2000/svg';

// The newest value is at the right. Closed below, so that the area is filled.
function curveOf(values) {
  if (values.length === 0) return '';
  const most = Math.max(...values, Number.MIN_VALUE);
  const step = 100 / (POINTS - 1);
  const start = 100 - step * (values.length - 1);
  const points = values.map((value, i) => `${(start + i * step).toFixed(1)},${
                                (28 - 26 * value / most).toFixed(1)}`);
  return [`${start},32`, ...points, '102,32'].join(' ');
}

function createNumber({label, title}) {
  const value = element('b', {});
  const unit = element('span', {});
  const svg = document.createElementNS(SVG, 'svg');
  const line = document.createElementNS(SVG, 'polygon');
  svg.append(line);
  for (const [name, text] of Object.entries(
           {viewBox: '0 0 100 30', preserveAspectRatio: 'none',
            'aria-hidden': 'true'})) {
    svg.setAttribute(name, text);
  }
  const node = element('li', {title}, element('span', {class: 'dim'}, label),
                       element('p', {}, value, ' ', unit), svg);
  const history = [];
  const update = ({amount, text}) => {
    // The curve begins with the first measurement.
    if (amount !== undefined || history.length > 0) history.push(amount ?? 0);
    if (history.length > POINTS) history.shift();
    // "1.2 ms" is the number and its unit.
    const [number, ...rest] = amount === undefined ? ['–'] : text.split(' ');
    setText(value, number);
    setText(unit, rest.join(' '));
    setAttribute(line, 'points', curveOf(history));
  };
  return {node, update};
}

export function showNumbers(list, status, rates) {
  const primaries = status.shards.map((s) => s.replicas[0] ?? {});
  const keys = primaries.reduce((sum, p) => sum + (p.live_keys ?? 0), 0);
  const full = Math.max(...status.shards.flatMap(
      (s) => s.replicas.map((r) => r.live_ratio ?? 0)));
  const within = 'Average time in the servers, from the arrival of a request ' +
      'to its answer, without the network of the clients';
  const number = (label, amount, text, title = '') =>
      ({label, amount, text: text(amount), title});
  showList(list, [
    number('Writes', rates.writes(), (n) => `${count(n)} /s`),
    number('Reads', rates.reads(), (n) => `${count(n)} /s`),
    number('Write latency', rates.writeTime(), duration, within),
    number('Read latency', rates.readTime(), duration, within),
    number('Keys', keys, count,
           'Expired keys count until their space is needed'),
    number('Fullest replica', full, (n) => `${percent(n)} live data`,
           'Live data, as a part of what the replica can hold'),
  ], (item) => item.label, createNumber);
}
