// SPDX-License-Identifier: GPL-2.0-or-later
//
// The small parts of the page. Texts from lvsd only ever become text nodes. A button carries its order in `data-` attributes.
// All times are lvsd's: microseconds, since 1970 or as a span.

export const OLD = 5e6;  // anything older is grey

export function element(name, attributes, ...children) {
    const isDrawing = ["svg", "path", "rect", "title"].includes(name);
    const out = isDrawing ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name);
    for (const [key, value] of Object.entries(attributes)) out.setAttribute(key, value);
    out.append(...children);
    return out;
}

// Changes only what differs, so the focus, a selection and a click that has begun survive.
export function update(parent, nodes) {
    nodes.forEach((node, index) => {
        const old = parent.childNodes[index];
        if (!old) parent.append(node);
        else if (old.cloneNode().isEqualNode(node.cloneNode())) update(old, [...node.childNodes]);
        else old.replaceWith(node);
    });
    while (parent.childNodes.length > nodes.length) parent.lastChild.remove();
}

export const byId = id => document.getElementById(id);
export const toned = (tone, text) => element("span", {class: tone}, text);
export const badge = (tone, text = tone) => toned(`badge ${tone}`, text);
export const strong = text => element("strong", {}, text);
export const line = (...children) => element("p", {}, ...children);
export const remark = (text, tone = "dim") => text ? element("p", {class: `remark ${tone}`}, text) : "";
export const button = (label, action, target, more = {}) => element("button", {"data-action": action, "data-target": target, ...more}, label);
export const order = (label, action, target) => button(label, action, target, {class: "order"});

// A column is {title, style, of(item)}; `of` returns a node, a text or a list of them. `below(item)` may return more rows.
// On a phone the style sheet turns each row into a card, and takes the labels from `data-title`.
export function table(columns, items, below = () => []) {
    const head = element("tr", {}, ...columns.map(({title, style = ""}) => element("th", {class: style}, title)));
    const rowOf = item => element("tr", {}, ...columns.map(({title, style = "", of}) =>
        element("td", {class: style, "data-title": title}, ...[of(item)].flat())));
    return element("table", {}, element("thead", {}, head), element("tbody", {}, ...items.flatMap(item => [rowOf(item), ...below(item)])));
}

// ---- numbers

export function span(microseconds) {
    const seconds = Math.max(0, microseconds / 1e6);
    const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) ?? [1, "s"];
    return `${Math.floor(seconds / size)} ${unit}`;
}

export function byteRate(bytes) {
    const [size, unit] = [[1e9, "GB"], [1e6, "MB"], [1e3, "kB"]].find(([size]) => bytes >= size) ?? [1, "B"];
    return `${number(bytes / size)} ${unit}/s`;
}

export const number = value => value.toLocaleString("en", {maximumFractionDigits: value < 10 ? 1 : 0});
export const percent = share => `${Math.ceil(100 * share - 1e-9) || 0} %`;  // one error in a thousand is not 0 %
export const latency = microseconds => microseconds < 1e6 ? `${number(microseconds / 1e3)} ms` : `${number(microseconds / 1e6)} s`;
export const since = (time, now) => time ? span(now - time) : "-";

// In the time zone of the browser; with the day unless that is today.
export function clock(time, now = time) {
    const [then, today] = [time, now].map(each => new Date(each / 1e3));
    const day = then.toDateString() === today.toDateString() ? "" : `${then.toLocaleDateString("en", {month: "short", day: "numeric"})} `;
    return day + then.toLocaleTimeString("en-GB");
}
