// SPDX-License-Identifier: GPL-2.0-or-later
//
// Derives from the overview which directors exist, which of them get clients, and why.
import { join } from "./format";
import type { Cluster, DirectorReport, Member, Peer, Router } from "./status";

export type Director = {
  name: string;
  hasClients: boolean;

  // It is silent now, so `report` and `peer` are only its last words.
  isOld: boolean;

  // Only this director and the members have a report. This director has no `peer`.
  report?: DirectorReport;
  peer?: Peer;
};

// Returns the other directors that the cluster link knows.
export function peersOf(cluster: Cluster): Peer[] {
  return cluster.directors.filter((peer) => peer.state !== "unknown");
}

// Returns the other directors that have the cluster's key.
export function membersOf(cluster: Cluster): Member[] {
  return cluster.directors.flatMap((peer) => peer.member ?? []);
}

function directorOf(name: string, cluster: Cluster): Director {
  const report = cluster.reports.find((each) => each.director === name);
  const peer = cluster.directors.find((each) => each.name === name);
  if (report && !report.old) return { name, report, peer, isOld: false, hasClients: report.has_clients };

  // The cluster link can still hear a director that sends no reports.
  if (peer?.state === "present") return { name, peer, isOld: false, hasClients: peer.masters > 0 || peer.announcing };

  return { name, report, peer, isOld: true, hasClients: false };
}

// Returns all directors, sorted by name. So each one has the same place on every page, also after a failover.
export function directorsOf(cluster: Cluster): Director[] {
  const names = new Set([cluster.name, ...cluster.directors.map((peer) => peer.name)]);
  return [...names].sort().map((name) => directorOf(name, cluster));
}

// Returns the names of the directors that say that they get clients.
export function servingNames(cluster: Cluster): string[] {
  return directorsOf(cluster).flatMap((director) => (director.hasClients ? [director.name] : []));
}

// Returns the addresses of the masters whose adverts this director hears. An advert says nothing about the services.
export function advertisingMasters(routers: Router[]): string[] {
  const backups = routers.flatMap((router) => router.instances).filter((instance) => instance.state === "backup");
  return [...new Set(backups.flatMap((instance) => instance.master ?? []))];
}

// Returns sentences that say who is master of the router, and why. `ownName` is the name of this director.
export function whyMaster({ name, ranking, instances: [instance] }: Router, ownName: string): string {
  const own = instance && `${ownName} is ${instance.state} of ${name} (${instance.explanation}).`;

  const master = ranking.find((row) => row.master);
  const other = master && master.director !== ownName && `${master.director} is master of ${name}.`;

  const behind = ranking.filter((row) => row.reason).map((row) => `${row.director} ${row.reason}.`);
  return join(" ", other || own, ...behind);
}
