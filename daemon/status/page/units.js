// Numbers as people read them.

const grouped = new Intl.NumberFormat('en', {maximumFractionDigits: 0});

function inSteps(value, step, names) {
  let name = 0;
  while (value >= step && name + 1 < names.length) {
    value /= step;
    ++name;
  }
  const digits = Number.isInteger(value) || value >= 100 ? 0 : 1;
  return `${value.toFixed(digits)} ${names[name]}`;
}

// "12,345", exact.
export function exact(value) {
  return grouped.format(value);
}

// "12,345", "1.2 million".
export function count(value) {
  return value < 1e6 ? exact(value) :
                       inSteps(value / 1e6, 1000, ['million', 'billion']);
}

export function bytes(value) {
  return inSteps(value, 1024, ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']);
}

// "21 µs", "1.5 ms", "2.0 s".
export function duration(ns) {
  if (ns < 1e4) return `${(ns / 1e3).toFixed(1)} µs`;
  if (ns < 1e6) return `${(ns / 1e3).toFixed(0)} µs`;
  return ns < 1e9 ? `${(ns / 1e6).toFixed(1)} ms` : `${(ns / 1e9).toFixed(1)} s`;
}

// "12 s", "5 min", "3 h", "2 days".
export function roughly(seconds) {
  if (seconds < 100) return `${Math.round(seconds)} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

// "312.5 ms ago". Under load, milliseconds explain why replicas differ.
export function ago(us) {
  return `${us < 1e7 ? duration(us * 1e3) : roughly(us / 1e6)} ago`;
}

export function percent(ratio) {
  return `${Math.floor(ratio * 100)} %`;
}

// "1 shard", "3 shards".
export function plural(number, noun) {
  return `${exact(number)} ${noun}${number === 1 ? '' : 's'}`;
}

// "server 2", "servers 2, 3 and 5".
export function named(noun, ids) {
  const all = ids.map(String);
  if (all.length === 1) return `${noun} ${all[0]}`;
  return `${noun}s ${all.slice(0, -1).join(', ')} and ${all.at(-1)}`;
}

export function capitalized(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
