// The cluster in numbers, each with its last minute as a curve.

import {element, setAttribute, setText, showList} from './dom.js';
import {count, duration, percent} from './units.js';

const POINTS = 60;
const SVG = 'http://www.w3.org/2000/svg';

// The newest value is at the right. Each run of known values is an area of its
// own, so an unknown value leaves a gap, not a dip.
export function curveOf(values) {
  const max = Math.max(...values.map((value) => value ?? 0), Number.MIN_VALUE);
  const step = 100 / (POINTS - 1);
  const start = 100 - step * (values.length - 1);
  return values.map((value, i) => {
    if (value === undefined) return '';
    const x = (start + i * step).toFixed(1);
    const y = (28 - 26 * value / max).toFixed(1);
    const end = i === values.length - 1 ? 'H102 V32' : values[i + 1] === undefined ? 'V32' : '';
    return `${values[i - 1] === undefined ? `M${x},32` : ''}L${x},${y}${end}`;
  }).join('');
}

function createNumber({label, title}) {
  const value = element('b', {});
  const unit = element('span', {});
  const svg = document.createElementNS(SVG, 'svg');
  const line = document.createElementNS(SVG, 'path');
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
    history.push(amount);
    if (history.length > POINTS) history.shift();
    // "1.2 ms" is the number and its unit.
    const [number, ...rest] = amount === undefined ? ['–'] : text.split(' ');
    setText(value, number);
    setText(unit, rest.join(' '));
    setAttribute(line, 'd', curveOf(history));
  };
  return {node, update};
}

// Returns {label, amount, text, title} of each. An unknown amount is undefined.
export function numbersOf(status, rates) {
  // A shard of which no replica has reported may be the fullest.
  const ratios = status.shards.map(
      (s) => Math.max(...s.replicas.map((r) => r.live_ratio ?? -Infinity)));
  const full = ratios.every(Number.isFinite) ? Math.max(...ratios) : undefined;
  const within = 'Average time in the servers, from the arrival of a request ' +
      'to its answer, without the network of the clients';
  const number = (label, amount, text, title = '') =>
      ({label, amount, text: text(amount), title});
  return [
    number('Writes', rates.writes(), (n) => `${count(n)} /s`),
    number('Reads', rates.reads(), (n) => `${count(n)} /s`),
    number('Write latency', rates.writeTime(), duration, within),
    number('Read latency', rates.readTime(), duration, within),
    number('Keys', status.live_keys ?? undefined, count,
           'In all databases. Expired keys count until their space is needed'),
    number('Fullest replica', full, (n) => `${percent(n)} live data`,
           'Live data, as a part of what the replica can hold'),
  ];
}

export function showNumbers(list, status, rates) {
  // Another cluster gets new curves.
  showList(list, numbersOf(status, rates),
           (item) => `${status.cluster_uuid} ${item.label}`, createNumber);
}
