// SPDX-License-Identifier: GPL-2.0-or-later
//
// The page of lvsd. In Cockpit it uses the system bus; the listener of the metrics serves it read-only. It asks for the services
// on the screen after every event and once a second. So its cost does not depend on the number of services.
import {charts} from "./charts.js";
import {OLD, byId, span, update} from "./elements.js";
import {pages, services} from "./services.js";
import * as view from "./view.js";

const PAGE = 50, EVENTS = [15, 100, 500];

const lvsd = await import(window.cockpit ? "./bus.js" : "./http.js");
const orders = window.cockpit && await import("./orders.js");
const chosen = {first: 0, service: "", events: EVENTS[0]};
let shown = null, failure = "", isAsking = false, mustAskAgain = false;

async function readService(name) {
    const [{services: [service]}, trend] = await Promise.all([lvsd.service(name), lvsd.trend(name)]);
    return {service, trend};
}

// A burst of events costs one more call, a moment later: by then lvsd has a new snapshot.
async function refresh() {
    mustAskAgain = isAsking;
    if (isAsking) return;
    isAsking = true;
    try {
        const [overview, trend, opened, timeline] = await Promise.all([
            lvsd.overview(byId("filter").value.replace(/[^\w.:\]-]/g, ""), byId("order").value, chosen.first, PAGE), lvsd.trend(""),
            chosen.service && readService(chosen.service), lvsd.timeline?.(chosen.events).catch(error => ({events: [], notes: [error.message]}))]);
        shown = {overview, trend, opened, timeline, at: performance.now()};
        failure = "";
    } catch (error) {
        failure = error.message;
    }
    setTimeout(() => {
        isAsking = false;
        if (mustAskAgain) refresh();
    }, 150);
    draw();
}

function draw() {
    const age = shown ? 1000 * (performance.now() - shown.at) : Infinity;
    const isOld = Boolean(failure) || age > OLD;
    const when = shown ? `as of ${span(age)} ago` : "no state yet";
    byId("age").textContent = isOld ? `lvsd does not answer${failure && ` (${failure})`}; ${when}` : orders ? "live" : "live, read-only";
    byId("age").className = isOld ? "bad" : "dim";
    document.querySelector("main").className = isOld ? "old" : "";
    if (!shown) return;
    const {overview, trend, opened, timeline} = shown, now = overview.taken_us + age;  // the browser's clock may differ
    for (const part of ["directors", "alerts", "totals", "certificates", "history", "members"]) update(byId(part), view[part](overview, now));
    update(byId("traffic"), [charts(trend, true)]);
    update(byId("services"), services(overview, opened, now));
    update(byId("pages"), pages(overview, chosen.first, PAGE));
    if (timeline) update(byId("events"), view.events(timeline, EVENTS.find(each => each > chosen.events), now));
}

function choose(change) {
    Object.assign(chosen, change);
    refresh();
}

function onButton({action, target}, label) {
    if (action === "open") choose({service: chosen.service === target ? "" : target});
    else if (action === "page") choose({first: Number(target)});
    else if (action === "earlier") choose({events: Number(target)});
    else if (action && shown) orders.ask({action, target}, label, shown.overview.cluster);
}

// Cockpit's shell keeps the user's choice: "light", "dark" or "auto".
const prefersDark = matchMedia("(prefers-color-scheme: dark)");
function setTheme() {
    const style = localStorage.getItem("shell:style") ?? "auto";
    document.documentElement.classList.toggle("dark", style === "auto" ? prefersDark.matches : style === "dark");
}

window.onstorage = prefersDark.onchange = setTheme;
setTheme();
document.body.classList.toggle("read-only", !orders);
document.body.onclick = ({target}) => onButton(target.dataset, target.textContent);
byId("filter").oninput = byId("order").onchange = () => choose({first: 0});
lvsd.events?.addEventListener("change", () => cockpit.hidden || refresh());
setInterval(() => {
    if ((window.cockpit ?? document).hidden) return;
    draw();
    refresh();
}, 1000);
refresh();
