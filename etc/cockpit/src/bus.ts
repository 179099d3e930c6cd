// SPDX-License-Identifier: GPL-2.0-or-later
//
// Calls lvsd on the system bus, through Cockpit (lvsd/api/dbus/api.md).

const NAME = "org.linuxvirtualserver.Lvsd1";
const PATH = "/org/linuxvirtualserver/Lvsd1";
const MANAGER = `${NAME}.Manager`;

const OPTION_TYPES = {
  confirm_us: "t",
  count: "u",
  dry_run: "b",
  expires_us: "t",
  force: "b",
  local: "b",
  reason: "s",
  route: "s",
  scope: "s",
  sort: "s",
  weight: "u",
};
type OptionName = keyof typeof OPTION_TYPES;

// Without Cockpit there is no bus, and the page is read-only.
export const hasBus = "cockpit" in window;

// It sends "event" whenever lvsd has had one.
export const signals = new EventTarget();

let reader: DBusClient | undefined;

function connect(): DBusClient {
  const client = cockpit.dbus(NAME, { bus: "system" });
  const match = { path: PATH, interface: MANAGER, member: "Event" };
  client.subscribe(match, () => signals.dispatchEvent(new Event("event")));
  client.addEventListener("close", () => {
    reader = undefined;
  });
  return client;
}

// Calls a method that everybody may call. `type` is the D-Bus signature of the values.
export async function read<Answer>(method: string, type: string, ...values: unknown[]): Promise<Answer> {
  reader ??= connect();
  const [json] = await reader.call(PATH, MANAGER, method, values, { type });
  return JSON.parse(json);
}

// Calls a method that needs rights. A connection keeps the rights that it was opened with. So each call has its own
// connection, with the access that Cockpit gives now.
export async function command<Answer>(method: string, type: string, ...values: unknown[]): Promise<Answer> {
  const user = await cockpit.user();
  const client = cockpit.dbus(NAME, { bus: "system", superuser: "try" });
  try {
    await client.call(PATH, MANAGER, "SetUser", [user.name], { type: "s" });
    const [json] = await client.call(PATH, MANAGER, method, values, { type });
    return JSON.parse(json);
  } finally {
    client.close();
  }
}

// Returns the options of a method as an a{sv}.
export function options(values: Partial<Record<OptionName, string | number | boolean>>) {
  const variants = Object.entries(values).map(([name, v]) => [name, { t: OPTION_TYPES[name as OptionName], v }]);
  return Object.fromEntries(variants);
}

// Returns whether lvsd has refused an order that it would carry out with `force`.
export function isGuarded(error: Error | null): boolean {
  return error?.name.endsWith(".Guarded") ?? false;
}

export function errorText(error: Error): string {
  const lacksRights = /AccessDenied|NotAuthorized/.test(error.name);
  return lacksRights ? "This needs administrative access, or the group lvsd." : error.message;
}
