// SPDX-License-Identifier: GPL-2.0-or-later
//
// The table of the services. An opened one shows its graphs, its servers, its routes and its pools.
import {charts, sparkline} from "./charts.js";
import {OLD, badge, button, byteRate, element, latency, line, number, order, percent, remark, since, span, strong, table, toned} from "./elements.js";

const MANY_ERRORS = 0.05, STEPS = 5;

function errors({recent_requests, recent_errors}) {
    if (!recent_requests) return "";
    const share = recent_errors / recent_requests;
    return share ? badge(share < MANY_ERRORS ? "warning" : "bad", percent(share)) : percent(0);
}

const REQUESTS = {title: "Requests", style: "number", of: ({responses}) => number(responses.requests)};
const RECENT = [
    {title: "5xx", style: "number", of: ({responses}) => errors(responses)},
    {title: "Latency", style: "number", of: ({responses}) => responses.recent_requests ? latency(responses.recent_time_us) : ""},
];
const ACTIVE = {title: "Open", style: "number", of: each => number(each.active_connections)};
const TRAFFIC = {title: "Traffic", style: "number", of: ({traffic}) => byteRate(traffic.in_byte_rate + traffic.out_byte_rate)};

const stateOf = (each, now) => [badge(each.state), " ", toned("dim whole", each.since_us ? `for ${since(each.since_us, now)}` : "")];
const nameOf = server => server.name || server.address;
const part = (title, columns, items, ...orders) => [element("header", {}, element("h3", {}, title), ...orders), table(columns, items)];

// ---- one service

function serverState(server, now) {
    const overrides = server.overrides.map(each => remark([each.kind === "weight" && `weight ${each.weight}`, each.reason,
        each.local && "only on this director", each.expires_us && `ends in ${span(each.expires_us - now)}`].filter(Boolean).join(", ")));
    const isTakenOut = ["draining", "drained"].includes(server.state) && server.overrides.length;
    const isTroubled = server.pools.some(each => each.outlier || each.down);
    return [...stateOf(server, now), isTakenOut ? "" : remark(server.reason, isTroubled ? "warning" : "dim"), ...overrides];
}

function serverOrders(service, {address, overrides, added, sorry}) {
    if (sorry) return [];
    const target = `${service.name}/${address}`;
    const out = overrides.some(each => each.kind !== "weight") ? [order("Enable", "enable", target)]
        : [order("Drain", "drain", target)];
    out.push(overrides.some(each => each.kind === "weight") ? order("Reset weight", "reset-weight", target) : order("Weight", "weight", target));
    return added ? [...out, order("Remove", "remove-server", target)] : out;
}

function servers(service, now) {
    if (!service.servers.length && service.routes.every(route => !route.pool) && service.routes.length) return [];
    return part("Servers", [
        {title: "Server", style: "name", of: each => [strong(nameOf(each)), remark(each.name && each.address), remark(each.added && "added at run time")]},
        {title: "State", style: "text", of: each => serverState(each, now)},
        {title: "Weight", style: "number", of: each => each.effective_weight},
        ACTIVE, ...service.mode === "http" ? [REQUESTS, ...RECENT] : [TRAFFIC],
        {title: "", style: "orders", of: each => serverOrders(service, each)},
    ], service.servers, order("Add a server", "add-server", service.name));
}

function routes(service) {
    if (!service.routes.length) return [];
    const actionOf = route => route.pool ? `pool ${route.pool}` : route.respond ? `status ${route.respond}` : route.action;
    return part("Routes", [
        {title: "Route", style: "name", of: route => [strong(route.name), " ", route.failing ? badge("failing") : ""]},
        {title: "Action", style: "text", of: actionOf}, ...service.mode === "http" ? [REQUESTS, ...RECENT] : [],
    ], service.routes);
}

// A server can be up, and yet get nothing from one of its pools.
function memberOf(pool, server) {
    const own = server.pools.find(each => each.pool === pool.pool);
    const state = own?.down ? "down" : own?.ejected ? "ejected" : pool.standby?.includes(server.address) ? "standby" : server.state;
    return [badge(state, state === "up" ? nameOf(server) : `${nameOf(server)} ${state}`), " "];
}

function pools(service) {
    const byName = new Map(service.routes.filter(route => route.pool).map(route => [route.pool, route]));
    for (const queue of service.queues) byName.set(queue.pool, {...byName.get(queue.pool), ...queue});
    if (!byName.size) return [];
    const membersOf = pool => service.servers.filter(server => pool.servers?.includes(server.address) ?? true);
    const ofQueue = (title, key) => ({title, style: "number", of: pool => key in pool ? toned(pool[key] ? "warning" : "", number(pool[key])) : ""});
    return part("Pools", [
        {title: "Pool", style: "name", of: pool => strong(pool.pool || service.name)},
        {title: "Servers", style: "text", of: pool => membersOf(pool).flatMap(server => memberOf(pool, server))},
        ...service.queues.length ? [ofQueue("Waiting", "waiting"), ofQueue("Rejected", "rejected"), ofQueue("Abandoned", "abandoned")] : [],
    ], [...byName.values()]);
}

// ---- all

// The workers report once a second, so a single step of the requests would jump.
function rateOf(service, isOld) {
    const requests = service.recent_rates.slice(-STEPS).reduce((sum, each) => sum + each, 0) / STEPS;
    const text = service.mode === "http" ? `${number(requests)} req/s` : `${number(service.traffic.connection_rate)} conn/s`;
    return toned(isOld && service.mode === "ipvs" ? "old" : "", text);
}

// `opened`: {service, trend} of one service, with its servers; or nothing.
export function services({services, daemon}, opened, now) {
    if (!services.length) return [remark(daemon.totals.services ? "No service matches." : "No service is configured.")];
    const isOpen = service => service.name === opened?.service?.name;
    const columns = [
        {title: "Service", style: "name", of: each => [button(each.name, "open", each.name, {"aria-expanded": isOpen(each)}),
            remark(each.addresses.length ? `${each.protocol} ${each.addresses[0]}` : `fwmark ${each.fwmark}`)]},
        {title: "State", style: "text", of: each => [...stateOf(each, now), remark(each.state !== "up" && each.reason)]},
        {title: "Servers", style: "number", of: each => each.servers_total ? `${each.servers_up} of ${each.servers_total} up` : ""},
        ACTIVE, ...RECENT,
        {title: "Rate", style: "number", of: each => rateOf(each, now - daemon.ipvs.counted_us > OLD)},
        {title: "Last minute", style: "spark", of: each => sparkline(each.recent_rates)},
    ];
    const details = ({service, trend}) => element("tr", {class: "details"},
        element("td", {colspan: columns.length}, ...servers(service, now), ...routes(service), ...pools(service), charts(trend)));
    return [table(columns, services, each => isOpen(each) ? [details(opened)] : [])];
}

export function pages({matching}, first, size) {
    if (!first && matching <= size) return [];
    const turn = (label, to) => button(label, "page", to, to < 0 || (to > first && to >= matching) ? {disabled: ""} : {});
    return [line(`${first + 1} to ${Math.min(first + size, matching)} of ${matching} `, turn("Previous", first - size), turn("Next", first + size))];
}
