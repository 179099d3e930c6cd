// SPDX-License-Identifier: GPL-2.0-or-later
//
// The orders that change something: for each one its question, its fields and its call on the bus.
import type { Outcome, Plan } from "./answers";
import { command, options } from "./bus";
import { peersOf } from "./directors";
import type { Field, Values } from "./OrderFields";
import type { Cluster } from "./status";

type Mode = { dry_run: true } | { force: boolean };

export type Order = {
  label: string;
  fields?: Field[];

  // By default the question is the label and the target.
  question?: (target: string) => string;

  // Says what would happen. An order without it asks lvsd by a dry run.
  effect?: (cluster: Cluster) => string;

  // Says why the order makes no sense now, if lvsd would not refuse it.
  obstacle?: (cluster: Cluster, target: string) => string | false;

  // A dry run answers with a Plan, and any other call with an Outcome.
  send: <Answer extends Plan | Outcome>(target: string, values: Values, mode: Mode) => Promise<Answer>;
};

function rolloutOptions({ scope, within }: Values, mode: Mode) {
  return options({ scope, confirm_us: 1e6 * Number(within), ...mode });
}

function overrideOptions({ reason, seconds }: Values, mode: Mode) {
  return options({ reason, expires_us: 1e6 * Number(seconds), ...mode });
}

function serverOrder(label: string, action: string, ...fields: Field[]): Order {
  return {
    label,
    fields: ["scope", ...fields],
    send: (target, values, mode) => {
      const ofServer = options({ weight: Number(values.weight), local: values.scope === "local" });
      return command("OverrideServer", "ssa{sv}", target, action, { ...ofServer, ...overrideOptions(values, mode) });
    },
  };
}

function describePeers(cluster: Cluster): string {
  const summaries = peersOf(cluster).map((peer) => peer.summary);
  return summaries.join("\n") || "No other director is known.";
}

// If no other director is known, a router of another program may follow.
function lackOfSuccessor(cluster: Cluster): string | false {
  const peers = peersOf(cluster);
  const areAllAbsent = peers.length > 0 && peers.every((peer) => peer.state !== "present");
  return areAllAbsent && "No other director would take the addresses.";
}

// The action "switchover" first verifies that the successor is ready, and has the connections.
function handOver<Answer>(router: string, mode: Mode): Promise<Answer> {
  const isForced = "force" in mode && mode.force;
  return command("OverrideRouter", "ss", router, isForced ? "failover" : "switchover");
}

export const ORDERS = {
  apply: {
    label: "Apply",
    fields: ["scope", "within"],
    question: () => "Apply the configuration on disk?",
    send: (_, values, mode) => command("Apply", "sa{sv}", "", rolloutOptions(values, mode)),
  },
  rollback: {
    label: "Roll back",
    fields: ["scope", "within"],
    question: (target) => `Roll back to configuration #${target}?`,
    send: (target, values, mode) => command("Rollback", "ua{sv}", Number(target), rolloutOptions(values, mode)),
  },
  keep: {
    label: "Confirm",
    question: (target) => `Keep configuration #${target}?`,
    effect: () => "lvsd will not go back to the former configuration.",
    obstacle: ({ history }, target) =>
      history.find((revision) => revision.current)?.number !== Number(target) && "It is no longer in force.",
    send: () => command("Confirm", ""),
  },

  drain: serverOrder("Drain", "drain", "reason", "seconds"),
  enable: serverOrder("Enable", "enable"),
  weight: serverOrder("Weight", "weight", "weight", "reason", "seconds"),
  "reset-weight": serverOrder("Reset weight", "reset-weight"),
  "add-server": {
    label: "Add a server",
    fields: ["address", "route"],
    send: (target, { address, route }, mode) =>
      command("AddServer", "sa{sv}", `${target}/${address}`, options({ route, ...mode })),
  },
  "remove-server": {
    label: "Remove",
    send: (target, _, mode) => command("RemoveServer", "sa{sv}", target, options(mode)),
  },

  // Without a target, the user types the client.
  block: {
    label: "Block",
    fields: ["client", "reason", "seconds"],
    question: (target) => `Block ${target || "a client"}?`,
    send: (target, values, mode) =>
      command("BlockClient", "sa{sv}", target || values.client, overrideOptions(values, mode)),
  },
  unblock: {
    label: "Unblock",
    send: (target, _, mode) => command("UnblockClient", "sa{sv}", target, options("dry_run" in mode ? mode : {})),
  },

  failover: {
    label: "Fail over",
    effect: (cluster) =>
      `This director gives up the router, and any others of its sync group.\n${describePeers(cluster)}`,
    obstacle: lackOfSuccessor,
    send: (target, _, mode) => handOver(target, mode),
  },
  release: {
    label: "Release",
    effect: (cluster) => `This director may become master again.\n${describePeers(cluster)}`,
    send: (target) => command("OverrideRouter", "ss", target, "release"),
  },

  invite: {
    label: "Add a director",
    question: () => "Add a director?",
    effect: () => "lvsd makes a token with which one director can join. It makes the cluster's key if there is none.",
    send: () => command("ClusterInit", "s", ""),
  },
  join: {
    label: "Join a cluster",
    fields: ["address", "token"],
    question: () => "Join a cluster?",
    effect: () => "This director takes the key and the configuration of that cluster.",
    send: (_, { address, token }, mode) => command("ClusterJoin", "ssa{sv}", address, token, options(mode)),
  },
  "remove-member": {
    label: "Remove",
    effect: () => "That director leaves the cluster, and the other members get a new key.",
    send: (target) => command("ClusterRemove", "s", target),
  },
  rekey: {
    label: "Change the key",
    question: () => "Change the cluster's key?",
    effect: () => "All members get a new key.",
    send: () => command("ClusterRekey", ""),
  },
} satisfies Record<string, Order>;

export type Action = keyof typeof ORDERS;
