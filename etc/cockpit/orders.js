// SPDX-License-Identifier: GPL-2.0-or-later
//
// The buttons that change something. Each opens a question. If lvsd can plan the change, the question shows that plan, and the
// change is made only while the plan is still the same.
import {command} from "./bus.js";
import {byId} from "./elements.js";
import {membersOf, peersOf} from "./view.js";

const dialog = document.querySelector("dialog"), form = document.querySelector("form");
const values = () => Object.fromEntries(new FormData(form));

// The options of a method, as an a{sv}.
const TYPES = {force: "b", dry_run: "b", local: "b", weight: "u", confirm_us: "t", expires_us: "t"};
const options = all => Object.fromEntries(Object.entries(all).map(([name, v]) => [name, {t: TYPES[name] ?? "s", v}]));
const rollout = ({scope = "cluster", within}, mode) => options({scope, confirm_us: 1e6 * within, ...mode});

const override = (action, ...fields) => ({hasPlan: true, fields: ["where", ...fields],
    send: (target, {weight = 0, seconds = 0, reason = "", scope}, mode) => command("OverrideServer", "ssa{sv}", target, action,
        options({weight: Number(weight), expires_us: 1e6 * seconds, reason, local: scope === "local", ...mode}))});
const move = action => ({send: target => command("OverrideRouter", "ss", target, action),
    details: cluster => peersOf(cluster).map(peer => peer.summary).join("\n") || "No other director is reachable."});

// By action. `fields`: the fieldsets of the question. `send` gets the target, their values, and {dry_run, force}.
const ORDERS = {
    "apply": {hasPlan: true, fields: ["where", "lapse"], question: () => "Apply the configuration on disk?", label: "Apply",
        send: (_, given, mode) => command("Apply", "sa{sv}", "", rollout(given, mode))},
    "rollback": {hasPlan: true, fields: ["where", "lapse"], question: target => `Roll back to configuration #${target}?`,
        send: (target, given, mode) => command("Rollback", "ua{sv}", Number(target), rollout(given, mode))},
    "keep": {question: target => `Keep configuration #${target}?`, send: () => command("Confirm", "")},
    "drain": override("drain", "why"),
    "weight": override("weight", "weight", "why"),
    "enable": override("enable"),
    "reset-weight": override("reset-weight"),
    "add-server": {hasPlan: true, fields: ["address", "route"],
        send: (target, {address, route}, mode) => command("AddServer", "sa{sv}", `${target}/${address}`, options({route, ...mode}))},
    "remove-server": {hasPlan: true, send: (target, _, mode) => command("RemoveServer", "sa{sv}", target, options(mode))},
    "failover": move("failover"),
    "release": move("release"),
    "invite": {send: () => command("ClusterInit", "s", "")},
    "join": {fields: ["address", "token"], send: (_, {address, token}) => command("ClusterJoin", "ssa{sv}", address, token, {})},
    "remove-member": {send: target => command("ClusterRemove", "s", target)},
    "rekey": {send: () => command("ClusterRekey", "")},
};

function write(texts) {
    for (const [id, text] of Object.entries(texts)) byId(id).textContent = text;
}

// Without `confirm`, the label of its button, the dialog only informs.
function open({question, details = "", confirm = ""}, fields = []) {
    form.reset();
    write({question, details, confirm, refusal: ""});
    byId("confirm").className = "primary";
    byId("confirm").disabled = false;
    for (const each of form.querySelectorAll("fieldset")) each.disabled = !fields.includes(each.id);
    if (!dialog.open) dialog.showModal();
}

function errorText(error) {
    return /AccessDenied|NotAuthorized/.test(error.name) ? "This needs administrative access, or the group lvsd." : error.message;
}

function remarksOn({stored, directors = [], notes = [], address, token}) {
    const lacksIt = each => each.arrived === false || (each.result ?? "applied") !== "applied";
    return [stored === false && "But lvsd could not store it: it ends when lvsd stops.", ...notes,
        token && `Run this on the new director within 15 minutes:\nlvsctl cluster join ${address}\nIt asks for this token, which works once:\n${token}`,
        ...directors.filter(lacksIt).map(each => `${each.name} does not have it yet.`),
        ...directors.flatMap(each => (each.notes ?? []).map(note => `${each.name}: ${note}`))].filter(Boolean);
}

function planTexts({notice, lines, refusals}) {
    const details = [!lines.some(each => each.includes(notice)) && notice, ...lines].filter(Boolean).join("\n");
    return {details: details || "Nothing would change.", refusal: refusals.map(each => `${each.director}: ${each.text}`).join("\n")};
}

let steps = 0;  // only the last step may write into the dialog

// Runs `work`, which gets a function that says whether the dialog still waits for it. Meanwhile nothing can be confirmed.
async function step(work) {
    const own = ++steps, isAwaited = () => own === steps && dialog.open;
    byId("confirm").disabled = true;
    try {
        await work(isAwaited);
    } catch (error) {
        if (isAwaited()) write({refusal: errorText(error)});
    }
    if (isAwaited()) byId("confirm").disabled = false;
}

export function ask({action, target}, buttonLabel, cluster) {
    const {send, hasPlan, fields = [], details, question, label = buttonLabel} = ORDERS[action];
    let seen = null;  // the plan on the screen

    // Shows the plan. Returns whether the user has seen it before.
    async function plan(given, isAwaited) {
        const before = JSON.stringify(seen);
        seen = null;
        const texts = planTexts(await send(target, given, {dry_run: true}));
        if (!isAwaited()) return false;
        seen = texts;
        write({...texts, confirm: texts.refusal ? `${label} anyway` : label});
        byId("confirm").className = texts.refusal ? "danger" : "primary";
        return JSON.stringify(texts) === before;
    }

    async function carryOut(isAwaited) {
        const given = values();
        if (hasPlan && !await plan(given, isAwaited)) {
            if (isAwaited()) byId("details").prepend("Nothing was done yet. This is the plan now:\n");
            return;
        }
        const remarks = remarksOn(await send(target, given, {force: Boolean(seen?.refusal)}));
        if (!isAwaited()) return;
        if (remarks.length) open({question: "Done", details: remarks.join("\n")});
        else dialog.close();
    }

    open({question: question?.(target) ?? `${label}: ${target}?`, details: details?.(cluster), confirm: label},
        fields.filter(each => each !== "where" || membersOf(cluster).length));
    form.oninput = () => step(isAwaited => hasPlan && form.checkValidity() && plan(values(), isAwaited));
    form.onsubmit = event => {
        event.preventDefault();
        step(carryOut);
    };
    form.oninput();
}

byId("cancel").onclick = () => dialog.close();
