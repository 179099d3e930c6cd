// SPDX-License-Identifier: GPL-2.0-or-later
//
// Declares the part of cockpit.js that the page uses, and lets TypeScript accept the imports of style sheets.

interface DBusClient extends EventTarget {
  call(path: string, iface: string, method: string, values: unknown[], options: { type: string }): Promise<[string]>;
  subscribe(match: { path: string; interface: string; member: string }, handler: () => void): void;
  close(): void;
}

// It exists only inside Cockpit.
declare const cockpit: EventTarget & {
  hidden: boolean;
  dbus(name: string, options: { bus: "system"; superuser?: "try" }): DBusClient;
  user(): Promise<{ name: string }>;
};

declare module "*.css";
