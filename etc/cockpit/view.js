// SPDX-License-Identifier: GPL-2.0-or-later
//
// The state of lvsd as elements. Texts from lvsd only ever become text nodes. A button carries its order in `data-`
// attributes, and page.js carries it out. All times are lvsd's: microseconds since 1970.

export const OLD = 5e6;  // anything older is grey

function element(name, attributes, ...children) {
    const isDrawing = name === "svg" || name === "polyline";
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

export function span(microseconds) {
    const seconds = Math.max(0, microseconds / 1e6);
    const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) ?? [1, "s"];
    return `${Math.floor(seconds / size)} ${unit}`;
}

function rate(bytes) {
    const [size, unit] = [[1e9, "GB"], [1e6, "MB"], [1e3, "kB"]].find(([size]) => bytes >= size) ?? [1, "B"];
    return `${(bytes / size).toFixed(size === 1 ? 0 : 1)} ${unit}/s`;
}

const toned = (tone, text) => element("span", {class: tone}, text);
const line = (...children) => element("p", {}, ...children);
const cell = (...children) => element("td", {}, ...children);
const since = (time, now) => time ? span(now - time) : "-";
const button = (label, action, target, more = {}) => element("button", {"data-action": action, "data-target": target, ...more}, label);

function routerLine(router, instance, now) {
    const order = instance.held || instance.preempt_suspended ? button("Release", "release", router.name)
        : instance.state === "master" ? button("Fail over", "failover", router.name) : "";
    const addresses = instance.addresses.slice(0, 3).join(" ") + (instance.addresses.length > 3 ? " …" : "");
    const state = instance.state === "fault" ? "FAULT" : instance.state;
    return line(`${router.name} ${addresses} `, toned(instance.state, state), ` for ${since(instance.since_us, now)} `, order,
        element("br", {}), toned("dim", instance.explanation));
}

export const peersOf = cluster => cluster.directors.filter(each => each.state !== "unknown");
export const membersOf = cluster => cluster.directors.map(each => each.member).filter(Boolean);

function peerCard(peer, now) {
    const isFine = peer.ready && peer.same_config && !peer.contested.length;
    return element("section", {class: now - peer.last_seen_us > OLD ? "old" : ""},
        element("h2", {}, peer.name),
        line(toned(isFine ? "good" : "bad", peer.summary)),
        line(`${peer.servers_up} of ${peer.servers_total} servers are up`),
        line(toned("dim", `lvsd ${peer.version}, last seen ${since(peer.last_seen_us, now)} ago`)));
}

export function directors({daemon, cluster, routers}, now) {
    return [element("section", {},
        element("h2", {}, `${cluster.name} (this director)`),
        ...routers.flatMap(router => router.instances.map(instance => routerLine(router, instance, now))),
        line(toned("dim", `lvsd ${daemon.version}, up ${since(daemon.started_us, now)}`))),
    ...peersOf(cluster).map(peer => peerCard(peer, now))];
}

export function alerts({daemon}, now) {
    if (!daemon.alerts.length) return [line(toned("good", "No alerts."))];
    return daemon.alerts.map(each => line(
        toned(each.urgent ? "bad" : "warning", each.summary), each.detail && `: ${each.detail}`,
        toned("dim", each.since_us ? ` (${since(each.since_us, now)} ago)` : ""), element("code", {}, each.command)));
}

export function totals({daemon: {totals, ipvs}}, now) {
    return [toned("dim", `${totals.services_up} of ${totals.services} services and ${totals.servers_up} of ${totals.servers} servers are up` +
        (ipvs.counted_us ? `; traffic counted ${since(ipvs.counted_us, now)} ago` : ""))];
}

function curve(rates) {
    if (!rates.length) return "";
    const max = Math.max(...rates);
    const points = rates.map((value, index) => `${150 * index / (rates.length - 1)},${21 - 20 * value / max}`);
    return element("svg", {role: "img", "aria-label": `up to ${max} connections a second`}, element("polyline", {points: points.join(" ")}));
}

function trafficCells({active_connections, traffic}, isOld) {
    return [active_connections, traffic.connection_rate, rate(traffic.in_byte_rate), rate(traffic.out_byte_rate)]
        .map(text => element("td", {class: isOld ? "number old" : "number"}, text));
}

// The requests through routes: all of them, and how the recent ones have ended.
function responsesText({requests, recent_requests, recent_errors, recent_time_us}) {
    if (!recent_requests) return requests ? `${requests} requests` : "";
    const time = recent_time_us < 1e6 ? `${(recent_time_us / 1e3).toFixed(1)} ms` : `${(recent_time_us / 1e6).toFixed(2)} s`;
    return `${requests} requests, ${Math.ceil(100 * recent_errors / recent_requests)} % 5xx, ${time}`;
}

function routeRow(route) {
    const to = ["http", "tls"].includes(route.action) ? route.servers.join(" ") : route.respond ? `status ${route.respond}` : route.action;
    return element("tr", {class: "server route"}, cell(`route ${route.name}`), element("td", {colspan: 4}, toned("dim", to)),
        element("td", {colspan: 5}, responsesText(route.responses)));
}

function queueRow({pool, waiting, queued, rejected, abandoned}) {
    return element("tr", {class: "server route"}, cell(`queue ${pool}`),
        element("td", {colspan: 4}, toned(waiting ? "warning" : "dim", `${waiting} waiting`)),
        element("td", {colspan: 5}, `${queued} have waited, ${rejected} rejected, ${abandoned} abandoned`));
}

function serverRow(service, server, now, isOld) {
    const target = `${service.name}/${server.address}`;
    const orders = server.overrides.some(each => each.kind !== "weight") ? [button("Enable", "enable", target)]
        : [button("Drain", "drain", target), button("Maintenance", "maintenance", target)];
    orders.push(server.overrides.some(each => each.kind === "weight") ? button("Reset weight", "reset-weight", target)
        : button("Weight", "weight", target));
    if (server.added) orders.push(button("Remove", "remove-server", target));
    const overrides = server.overrides.map(each => line(toned("warning",
        [each.kind, each.local && "only on this director", each.reason, each.expires_us && `ends in ${span(each.expires_us - now)}`].filter(Boolean).join(", "))));
    return element("tr", {class: "server"}, cell(server.name ? `${server.name} ` : "", server.address, toned("dim", server.added ? " (added at run time)" : "")),
        cell(toned(server.pools.some(each => each.outlier || each.down) ? "warning" : "dim", server.reason),
            server.responses.requests ? line(responsesText(server.responses)) : "", ...overrides),
        cell(toned(server.state, server.state)), cell(since(server.since_us, now)), cell(`weight ${server.effective_weight}`),
        ...trafficCells(server, isOld), cell(...orders));
}

// `opened`: one service with its servers, if any.
export function services({services, daemon}, opened, now) {
    const isOld = now - daemon.ipvs.counted_us > OLD;
    return services.flatMap(service => {
        const isOpen = service.name === opened?.name;
        return [element("tr", {},
            cell(button(service.name, "open", service.name, {"aria-expanded": isOpen})),
            cell(service.addresses.length ? `${service.protocol} ${service.addresses[0]}` : `fwmark ${service.fwmark}`),
            cell(toned(service.state, service.state)), cell(since(service.since_us, now)),
            cell(`${service.servers_up}/${service.servers_total} up`), ...trafficCells(service, isOld), cell(curve(service.recent_rates))),
        ...(isOpen ? [...opened.servers.map(server => serverRow(service, server, now, isOld)), ...opened.routes.map(routeRow),
            ...opened.queues.map(queueRow),
            element("tr", {class: "server"}, element("td", {colspan: 10}, button("Add a server", "add-server", service.name)))] : [])];
    });
}

export function pages({matching}, first, size) {
    if (!first && matching <= size) return [];
    const turn = (label, to) => button(label, "page", to, to < 0 || (to > first && to >= matching) ? {disabled: ""} : {});
    return [line(turn("Previous", first - size), turn("Next", first + size), `${first + 1} to ${Math.min(first + size, matching)} of ${matching}`)];
}

export function certificates({certificates}, now) {
    if (!certificates.length) return [element("tr", {}, cell(toned("dim", "No service has a certificate.")))];
    return certificates.map(each => element("tr", {}, cell(each.names.join(" ")), cell(each.issuer),
        cell(each.expires_us > now ? `expires in ${span(each.expires_us - now)}` : toned("bad", each.expires_us ? "expired" : "none yet")),
        cell(toned("dim", [each.file || "ACME", each.director].filter(Boolean).join(" on "))), cell(toned("bad", each.error))));
}

// The newest first.
export function history({cluster}, now) {
    return cluster.history.map(each => {
        const state = !each.confirm_deadline_us ? toned("good", each.current ? "current" : "")
            : each.current ? toned("warning", `lvsd goes back in ${span(each.confirm_deadline_us - now)}`) : toned("dim", "not confirmed");
        const order = !each.current ? button("Roll back", "rollback", each.number) : each.confirm_deadline_us ? button("Confirm", "keep", each.number) : "";
        return element("tr", {}, cell(each.number), cell(toned("dim", `${since(each.applied_us, now)} ago`)),
            cell([each.user, each.director].filter(Boolean).join(" on ")), cell(each.summary), cell(state), cell(order));
    }).reverse();
}

export function members({cluster}) {
    const lines = membersOf(cluster).map(each => line(`${each.name} ${each.address} `,
        each.connected ? toned("good", "connected") : toned("bad", `unreachable: ${each.reason}`), " ", button("Remove", "remove-member", each.address)));
    return [...lines, line(button("Add a director", "invite", cluster.name), button("Join a cluster", "join", cluster.name),
        cluster.replicates ? button("Change the key", "rekey", "all members") : "")];
}

// As ReadEvents() has them, the newest first.
export function events(all, now) {
    return all.map(([, time, , severity, subject, , message, , , reason, details]) => {
        const why = details.explanation ?? reason;
        return element("tr", {}, cell(toned("dim", `${since(time, now)} ago`)),
            cell(subject === "server" ? `${details.service}: ` : "", toned(severity, message), message.includes(why) ? "" : `: ${why}`));
    });
}
