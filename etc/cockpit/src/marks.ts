// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the failovers, applies and drains that the charts mark.
import type { TimelineEvent } from "./answers";
import { hasBus } from "./bus";
import { useLive } from "./live";
import { useTimeline } from "./queries";
import type { Overview, Server } from "./status";

const MINUTE_US = 60e6;
const MOST_EVENTS = 2000;

export type Mark = { time: number; kind: "failover" | "apply" | "drain"; text: string };

function marksOfEvent({ event, time_us: time, director, to, details }: TimelineEvent, service: string): Mark[] {
  if (event === "vrrp-state" && to === "master") return [{ time, kind: "failover", text: `${director} became master` }];

  const isDrain = event === "override-changed" && details.override === "drain" && details.server && !details.repeat;
  const isOfService = !service || details.service === service;
  return isDrain && isOfService ? [{ time, kind: "drain", text: details.server_name ?? details.server! }] : [];
}

// Without the timeline, only the last change of each router and the drains in force are known.
function marksOfState({ routers, cluster }: Overview, servers: Server[]): Mark[] {
  const instances = routers.flatMap((router) => router.instances);
  const moved = instances.filter((instance) => instance.transitions > 0);
  const drained = servers.filter((server) => server.overrides.some((override) => override.kind === "draining"));

  return [
    ...moved.map(({ since_us, state }): Mark => ({
      time: since_us,
      kind: "failover",
      text: `${cluster.name} became ${state}`,
    })),
    ...drained.map(({ since_us, name, address }): Mark => ({ time: since_us, kind: "drain", text: name || address })),
  ];
}

// Returns the marks from the time `start` on, the newest first. An empty `service` means all.
export function useMarks(start: number, service: string, servers: Server[]): Mark[] {
  const { overview } = useLive();

  // The start moves with each point, but the query must not change that often.
  const events = useTimeline(start - (start % MINUTE_US), MOST_EVENTS).data?.events ?? [];

  const changes = hasBus ? events.flatMap((event) => marksOfEvent(event, service)) : marksOfState(overview, servers);
  const applies = overview.cluster.history.map(({ applied_us, number }): Mark => ({
    time: applied_us,
    kind: "apply",
    text: `configuration #${number}`,
  }));

  const marks = [...changes, ...applies].filter((mark) => mark.time >= start);
  return marks.sort((a, b) => b.time - a.time);
}
