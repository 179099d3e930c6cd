// SPDX-License-Identifier: GPL-2.0-or-later
//
// Graphs of Trend() and of `recent_rates` (lvsd/api/dbus/api.md).
import {byteRate, clock, element, latency, number, percent, remark, strong, toned} from "./elements.js";

const SIDE = 100;  // a drawing is a square, which the style sheet stretches
const LONGEST = 900e6;

// `of` gives NaN where there is nothing to measure. The axis reaches at least `least`.
const OF_REQUESTS = [
    {title: "Requests a second", text: number, least: 1, of: point => 1e6 * point.requests / (point.to_us - point.from_us)},
    {title: "Errors (5xx)", text: percent, least: 0.05, tone: "bad", of: point => point.errors / point.requests},
    {title: "Mean latency", text: latency, least: 1e3, of: point => point.requests ? point.time_us : NaN},
];
const OF_CONNECTIONS = [
    {title: "New connections a second", text: number, least: 1, of: point => point.connection_rate},
    {title: "Open connections", text: number, least: 1, of: point => point.active_connections},
    {title: "Traffic", text: byteRate, least: 1e3, of: point => point.byte_rate},
];

// The next of 1, 2, 5, 10, 20 and so on.
function roundUp(value) {
    const power = 10 ** Math.floor(Math.log10(value));
    return [1, 2, 5, 10].map(each => each * power).find(each => each >= value);
}

// A step is {from, to, height, tip}, each number from 0 to 1.
function drawing(steps, label) {
    let outline = "", area = "", end = NaN;
    const tips = [];
    for (const {from, to, height, tip} of steps) {
        const [left, right, top] = [from, to, 1 - height].map(each => (SIDE * each).toFixed(2));
        outline += `${from === end ? "L" : "M"}${left} ${top}H${right}`;
        area += `M${left} ${SIDE}V${top}H${right}V${SIDE}Z`;
        end = to;
        if (tip) tips.push(element("rect", {x: left, width: right - left, height: SIDE}, element("title", {}, tip)));
    }
    return element("svg", {viewBox: `0 0 ${SIDE} ${SIDE}`, preserveAspectRatio: "none", role: "img", "aria-label": label},
        element("path", {class: "area", d: area}), element("path", {class: "outline", d: outline}), ...tips);
}

function chart({title, text, least, tone = "", of}, trend) {
    const last = trend.at(-1), start = Math.max(trend[0].from_us, last.to_us - LONGEST);
    const place = time => Math.max(0, time - start) / (last.to_us - start);
    const known = trend.filter(point => !Number.isNaN(of(point)));
    const highest = Math.max(0, ...known.map(of)), top = roundUp(Math.max(least, highest));
    const steps = known.map(point => ({from: place(point.from_us), to: place(point.to_us), height: of(point) / top,
        tip: `${clock(point.to_us)}: ${text(of(point))}`}));
    return element("figure", {class: highest ? tone : ""},
        element("figcaption", {}, title, strong(known.includes(last) ? text(of(last)) : "-")),
        remark(text(top)), drawing(steps, `${title}: at most ${text(highest)}`),
        element("footer", {}, toned("dim", clock(start)), toned("dim", clock(last.to_us))));
}

// `isBrief`: one row of graphs.
export function charts(trend, isBrief = false) {
    const hasRequests = trend.some(point => point.requests);
    if (!hasRequests && !trend.some(point => OF_CONNECTIONS.some(({of}) => of(point))))
        return remark("This director has recorded no traffic in the last 15 minutes.");
    const ofConnections = hasRequests && isBrief ? OF_CONNECTIONS.slice(-1) : OF_CONNECTIONS;
    const kinds = [...hasRequests ? OF_REQUESTS : [], ...ofConnections];
    return element("div", {class: isBrief ? "charts brief" : "charts"}, ...kinds.map(kind => chart(kind, trend)));
}

export function sparkline(rates) {
    if (!rates.length) return "";
    const highest = Math.max(...rates);
    const steps = rates.map((rate, index) => ({from: index / rates.length, to: (index + 1) / rates.length, height: rate / highest}));
    return drawing(steps, `up to ${highest} a second`);
}
