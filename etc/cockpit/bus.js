// SPDX-License-Identifier: GPL-2.0-or-later
//
// Calls lvsd on the system bus, through Cockpit (lvsd/api/dbus/api.md).

const NAME = "org.linuxvirtualserver.Lvsd1", PATH = "/org/linuxvirtualserver/Lvsd1", MANAGER = `${NAME}.Manager`;

export const events = new EventTarget();  // "change": lvsd has had an event
let reader = null;

function connect() {
    const made = cockpit.dbus(NAME, {bus: "system"});
    made.subscribe({path: PATH, interface: MANAGER, member: "Event"}, () => events.dispatchEvent(new Event("change")));
    made.addEventListener("close", () => { reader = null; });
    return made;
}

const call = async (client, method, type, ...values) => JSON.parse((await client.call(PATH, MANAGER, method, values, {type}))[0]);
const read = (...words) => call(reader ??= connect(), ...words);

export const overview = (filter, order, first, count) => read("Overview", "ssuub", `*${filter}*`, order, first, count, false);
export const service = name => read("Overview", "ssuub", name, "name", 0, 1, true);
export const trend = name => read("Trend", "s", name);
export const timeline = count => read("Timeline", "tttu", 0, 0, 0, count);

// A connection keeps the rights that it was opened with. So each command has its own, with the access that Cockpit gives now.
export async function command(...words) {
    const client = cockpit.dbus(NAME, {bus: "system", superuser: "try"});
    try {
        await client.call(PATH, MANAGER, "SetUser", [(await cockpit.user()).name], {type: "s"});
        return await call(client, ...words);
    } finally {
        client.close();
    }
}
