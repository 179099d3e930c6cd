// SPDX-License-Identifier: GPL-2.0-or-later
//
// The Cockpit page of lvsd. It calls lvsd on the system bus (lvsd/dbus/api.md): one Overview() of the services on the
// screen, after every event and once a second. So its cost does not depend on the number of services.
import * as view from "./view.js";

const NAME = "org.linuxvirtualserver.Lvsd1", PATH = "/org/linuxvirtualserver/Lvsd1", MANAGER = `${NAME}.Manager`;
const PAGE = 50, EVENTS = 10, EVENTS_READ = 200;

const byId = id => document.getElementById(id);
const dialog = document.querySelector("dialog"), form = document.querySelector("form");
const chosen = {first: 0, service: ""};
let client = null, shown = null, failure = "", isAsking = false, mustAskAgain = false;

// ---- lvsd

function connect() {
    const made = cockpit.dbus(NAME, {bus: "system", superuser: "try"});
    made.subscribe({path: PATH, interface: MANAGER, member: "Event"}, refresh);
    made.addEventListener("close", () => { client = null; });
    return made;
}

function call(method, type, ...values) {
    client ??= connect();
    return client.call(PATH, MANAGER, method, values, {type});
}

const ask = async (...words) => JSON.parse((await call(...words))[0]);

async function lastEvents() {
    const [, , newest] = await call("ReadEvents", "tu", Number.MAX_SAFE_INTEGER, 0);
    const [, , , events] = await call("ReadEvents", "tu", Math.max(0, newest - EVENTS_READ), EVENTS_READ);
    return events.filter(([, , , severity]) => severity !== "debug" && severity !== "info").slice(-EVENTS).reverse();
}

// A burst of events costs one more call, a moment later: by then lvsd has a new snapshot.
async function refresh() {
    mustAskAgain = isAsking;
    if (isAsking) return;
    isAsking = true;
    try {
        const [overview, one, events] = await Promise.all([
            ask("Overview", "ssuub", `*${byId("filter").value}*`, byId("order").value, chosen.first, PAGE, false),
            chosen.service && ask("Overview", "ssuub", chosen.service, "name", 0, 1, true), lastEvents()]);
        shown = {overview, opened: one.services?.[0], events, at: performance.now()};
        failure = "";
        mustAskAgain ||= events[0]?.[1] > overview.taken_us;
    } catch (error) {
        failure = error.message;
    }
    draw();
    setTimeout(() => {
        isAsking = false;
        if (mustAskAgain) refresh();
    }, 150);
}

// ---- the screen

function draw() {
    const age = shown ? 1000 * (performance.now() - shown.at) : Infinity;
    const isOld = Boolean(failure) || age > view.OLD;
    const when = shown ? `as of ${view.span(age)} ago` : "no state yet";
    byId("age").textContent = isOld ? `lvsd does not answer${failure && ` (${failure})`}; ${when}. See: systemctl status lvsd` : when;
    byId("age").className = isOld ? "bad" : "dim";
    document.querySelector("main").className = isOld ? "old" : "";
    if (!shown) return;
    const {overview, opened, events} = shown, now = overview.taken_us + age;  // the browser's clock may differ
    for (const part of ["directors", "alerts", "totals", "certificates", "history", "members"]) view.update(byId(part), view[part](overview, now));
    view.update(byId("services"), view.services(overview, opened, now));
    view.update(byId("pages"), view.pages(overview, chosen.first, PAGE));
    view.update(byId("events"), view.events(events, now));
}

// ---- orders

// Every change has a question. If lvsd refuses, the question stays open with the reason. Without `label` it only informs.
function confirm({question, details = "", fields = [], label = "", order}) {
    form.reset();
    for (const [id, text] of Object.entries({question, details, refusal: "", confirm: label})) byId(id).textContent = text;
    for (const each of form.querySelectorAll("fieldset"))
        each.disabled = !fields.includes(each.id) || (each.id === "where" && !view.membersOf(shown.overview.cluster).length);
    byId("confirm").hidden = !label;
    form.onsubmit = async event => {
        event.preventDefault();
        try {
            const remarks = remarksOn(await order(Object.fromEntries(new FormData(form))));
            dialog.close();
            if (remarks.length) confirm({question: "Done", details: remarks.join("\n")});
        } catch (error) {
            byId("refusal").textContent = refusal(error);
        }
        refresh();
    };
    dialog.showModal();
}

function remarksOn({stored, directors = [], notes = [], address, token}) {
    const lacksIt = each => each.arrived === false || (each.result ?? "applied") !== "applied";
    return [stored === false && "But lvsd could not store it: it ends when lvsd stops.", ...notes,
        token && `Run this on the new director within 15 minutes:\nlvsctl cluster join ${address}\nIt asks for this token, which works once:\n${token}`,
        ...directors.filter(lacksIt).map(each => `${each.name} does not have it yet.`),
        ...directors.flatMap(each => (each.notes ?? []).map(note => `${each.name}: ${note}`))].filter(Boolean);
}

// The options of a method, as an a{sv}.
const TYPES = {force: "b", local: "b", weight: "u", confirm_us: "t", expires_us: "t"};
const options = values => Object.fromEntries(Object.entries(values).map(([name, v]) => [name, {t: TYPES[name] ?? "s", v}]));

const rollout = async ({scope = "cluster", within}, more = {}) => options({scope, confirm_us: 1e6 * within, user: (await cockpit.user()).name, ...more});

function refusal(error) {
    return /AccessDenied|NotAuthorized/.test(error.name) ? "This needs administrative access, or the group lvsd." : error.message;
}

async function planAndApply() {
    try {
        const plan = await ask("Plan", "s", "");
        const wordsOf = each => each.lines.join("\n");
        confirm({question: plan.changes ? "Apply the configuration on disk?" : "The configuration on disk changes nothing",
            details: wordsOf(plan), label: plan.guarded ? "Apply anyway" : "Apply", fields: ["where", "lapse"],
            order: async values => {
                if (wordsOf(await ask("Plan", "s", "")) !== wordsOf(plan)) throw new Error("The plan has changed. Close this and plan again.");
                return ask("Apply", "sa{sv}", "", await rollout(values, {force: plan.guarded}));
            }});
    } catch (error) {
        confirm({question: "The configuration on disk cannot be applied", details: refusal(error)});
    }
}

function choose(change) {
    Object.assign(chosen, change);
    refresh();
}

// By action: the fields of the question, and the order.
const ORDERS = {
    "rollback": [["where", "lapse"], async (target, values) => ask("Rollback", "ua{sv}", Number(target), await rollout(values))],
    "keep": [[], () => ask("Confirm", "")],
    "add-server": [["address", "route"], (target, {address, route}) => ask("AddServer", "sa{sv}", `${target}/${address}`, options({route}))],
    "remove-server": [[], target => ask("RemoveServer", "s", target)],
    "invite": [[], () => ask("ClusterInit", "s", "")],
    "join": [["address", "token"], (_, {address, token}) => ask("ClusterJoin", "ssa{sv}", address, token, {})],
    "remove-member": [[], target => ask("ClusterRemove", "s", target)],
    "rekey": [[], () => ask("ClusterRekey", "")],
};

function onButton({action, target}, label) {
    const question = `${label}: ${target}?`;
    if (action === "open") return choose({service: chosen.service === target ? "" : target});
    if (action === "page") return choose({first: Number(target)});
    if (action === "failover" || action === "release")
        return confirm({question, label, order: () => ask("OverrideRouter", "ss", target, action),
            details: view.peersOf(shown.overview.cluster).map(peer => peer.summary).join("\n") || "No other director is reachable."});
    if (action in ORDERS) return confirm({question, label, fields: ORDERS[action][0], order: values => ORDERS[action][1](target, values)});
    confirm({question, label, fields: ["where", ...{drain: ["why"], maintenance: ["why"], weight: ["weight", "why"]}[action] ?? []],
        order: ({weight = 0, seconds = 0, reason = "", scope}) =>
            ask("OverrideServer", "ssa{sv}", target, action, options({weight: Number(weight), expires_us: 1e6 * seconds, reason, local: scope === "local"}))});
}

document.querySelector("main").onclick = ({target}) => { if (target.dataset.action) onButton(target.dataset, target.textContent); };
byId("filter").oninput = byId("order").onchange = () => choose({first: 0});
byId("plan").onclick = planAndApply;
byId("cancel").onclick = () => dialog.close();
setInterval(() => {
    if (cockpit.hidden) return;
    draw();
    refresh();
}, 1000);
refresh();
