// Builds and updates elements. Everything that a server says becomes a text
// node or an attribute, never HTML.

export function byId(id) {
  return document.getElementById(id);
}

export function element(tag, attributes, ...children) {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes ?? {})) {
    node.setAttribute(name, value);
  }
  node.append(...children);
  return node;
}

// Touches the page only if the text is new, so that a selection stays.
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

export function setAttribute(node, name, value) {
  if (node.getAttribute(name) !== value) node.setAttribute(name, value);
}

// A gauge is full at 1.
export function createGauge() {
  const fill = element('span', {});
  const node = element('span', {class: 'gauge', 'aria-hidden': 'true'}, fill);
  return {node, set: (part) => fill.style.width = `${part * 100}%`};
}

// Text in which `backquotes` mark commands.
export function setProse(node, text) {
  if (node.prose === text) return;
  node.prose = text;
  node.replaceChildren(...text.split('`').map(
      (part, i) => i % 2 === 1 ? element('code', {}, part) : part));
}

// Makes the children of `parent` show `items`, in this order. An item with a
// known key keeps its element, and with it focus and animation. `create` returns
// {node, update}, and update(item) brings the element up to date.
export function showList(parent, items, keyOf, create) {
  const old = parent.parts ?? new Map();
  parent.parts = new Map();
  items.forEach((item, i) => {
    const key = keyOf(item, i);
    const part = old.get(key) ?? create(item);
    old.delete(key);
    parent.parts.set(key, part);
    part.update(item);
    if (parent.children[i] !== part.node) {
      parent.insertBefore(part.node, parent.children[i] ?? null);
    }
  });
  for (const part of old.values()) part.node.remove();
}
