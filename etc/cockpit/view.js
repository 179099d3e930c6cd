// SPDX-License-Identifier: GPL-2.0-or-later
//
// The cards around the services. Each function returns the children of the element with its name.
import {OLD, badge, button, clock, element, line, order, remark, since, span, strong, table, toned} from "./elements.js";

export const peersOf = cluster => cluster.directors.filter(each => each.state !== "unknown");
export const membersOf = cluster => cluster.directors.map(each => each.member).filter(Boolean);

export function alerts({daemon}, now) {
    if (!daemon.alerts.length) return [element("div", {class: "alert good"}, strong("No alerts."))];
    return daemon.alerts.map(each => element("div", {class: each.urgent ? "alert bad" : "alert warning"},
        strong(each.summary), " ", toned("dim whole", each.since_us ? `for ${since(each.since_us, now)}` : ""),
        line(each.detail), element("code", {}, each.command)));
}

function routerLine(router, instance, now) {
    const move = instance.held || instance.preempt_suspended ? order("Release", "release", router.name)
        : instance.state === "master" ? order("Fail over", "failover", router.name) : "";
    const addresses = instance.addresses.slice(0, 3).join(" ") + (instance.addresses.length > 3 ? " …" : "");
    return element("div", {class: "item"},
        element("div", {}, badge(instance.state), " ", strong(router.name), ` ${addresses} `, toned("dim whole", `for ${since(instance.since_us, now)}`),
            remark(instance.explanation)), move);
}

function peerCard(peer, now) {
    const isFine = peer.ready && peer.same_config && !peer.contested.length;
    return element("section", {},
        element("header", {}, element("h2", {}, peer.name), toned("dim", `lvsd ${peer.version}, seen ${since(peer.last_seen_us, now)} ago`)),
        line(badge(isFine ? "good" : "bad", isFine ? "ready" : "needs attention"), ` ${peer.summary}`),
        remark(`${peer.servers_up} of ${peer.servers_total} servers are up`, now - peer.last_seen_us > OLD ? "old" : "dim"));
}

export function directors({daemon, cluster, routers}, now) {
    const own = element("section", {},
        element("header", {}, element("h2", {}, `${cluster.name} (this director)`), toned("dim", `lvsd ${daemon.version}, up ${since(daemon.started_us, now)}`)),
        ...routers.flatMap(router => router.instances.map(instance => routerLine(router, instance, now))));
    return [own, ...peersOf(cluster).map(peer => peerCard(peer, now))];
}

export function totals({daemon: {totals}}) {
    return [toned("dim", `${totals.services_up} of ${totals.services} services and ${totals.servers_up} of ${totals.servers} servers are up`)];
}

export function certificates({certificates}, now) {
    if (!certificates.length) return [remark("No service has a certificate.")];
    return certificates.map(each => element("div", {class: "item"},
        element("div", {}, strong(each.names.join(" ")), remark([each.file || "ACME", each.director].filter(Boolean).join(" on ")), remark(each.error, "bad")),
        each.expires_us > now ? toned("whole", `expires in ${span(each.expires_us - now)}`) : badge("bad", each.expires_us ? "expired" : "none yet")));
}

function revisionState({current, confirm_deadline_us}, now) {
    if (!confirm_deadline_us) return current ? badge("good", "current") : "";
    return current ? badge("warning", `lvsd goes back in ${span(confirm_deadline_us - now)}`) : badge("dim", "not confirmed");
}

// The newest first.
export function history({cluster}, now) {
    const orderOf = each => !each.current ? order("Roll back", "rollback", each.number) : each.confirm_deadline_us ? order("Confirm", "keep", each.number) : "";
    return [table([
        {title: "Applied", style: "whole", of: each => [strong(`#${each.number}`), " ", clock(each.applied_us, now)]},
        {title: "By", style: "whole", of: each => [each.user, each.director].filter(Boolean).join(" on ")},
        {title: "Change", style: "text rest", of: each => [each.summary, " ", revisionState(each, now)]},
        {title: "", style: "orders", of: orderOf},
    ], [...cluster.history].reverse())];
}

export function members({cluster}) {
    const lines = membersOf(cluster).map(each => element("div", {class: "item"},
        element("div", {}, strong(each.name), ` ${each.address} `, each.connected ? badge("good", "connected") : badge("bad", "unreachable"),
            remark(!each.connected && each.reason)), order("Remove", "remove-member", each.address)));
    return [...lines.length ? lines : [remark("No other director is a member.")],
        line(order("Add a director", "invite", cluster.name), order("Join a cluster", "join", cluster.name),
            cluster.replicates ? order("Change the key", "rekey", "all members") : "")];
}

function eventText({severity, message, to, reason, details}) {
    const why = details.explanation ?? (reason.startsWith(`${to}: `) ? reason.slice(to.length + 2) : reason);
    const service = details.service && !message.includes(details.service) ? `${details.service}: ` : "";
    return [service, toned(severity, message), message.includes(why) ? "" : `: ${why}`];
}

// Of Timeline(); the newest first. `more`: the number of events that a button asks for, or 0.
export function events({events, notes, earlier}, more, now) {
    const rows = table([
        {title: "Time", style: "whole dim", of: each => clock(each.time_us, now)},
        {title: "Director", style: "whole", of: each => each.director},
        {title: "User", style: "whole", of: each => each.details.user ?? ""},
        {title: "Event", style: "text rest", of: eventText},
    ], events.filter(each => !each.details.repeat).reverse());
    return [...notes.map(note => remark(note, "warning")), rows, line(earlier && more ? button("Show earlier events", "earlier", more) : "")];
}
