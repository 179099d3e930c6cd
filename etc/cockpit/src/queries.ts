// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads lvsd's state again and again: from the bus in Cockpit, or else from the listener (lvsd/api/metrics/http.hpp).
import { QueryClient, focusManager, keepPreviousData, useQuery } from "@tanstack/react-query";
import type { ClientLists, Timeline } from "./answers";
import { command, hasBus, options, read, signals } from "./bus";
import type { Overview, SortOrder, TrendPoint } from "./status";

// The listener always answers with this many services, so the cost of the page does not depend on their number.
export const SERVICES_PER_PAGE = 50;
const CLIENTS_LISTED = 50;

const INTERVAL_MS = 1000;
const SLOW_INTERVAL_MS = 5000;
const SERVERS_PER_INTERVAL = 1000;
const EVENT_DELAY_MS = 150;

export const queryClient = new QueryClient({
  defaultOptions: {
    // The mode "always" asks also if the browser believes that it is offline, since lvsd can be on the loopback.
    queries: { networkMode: "always", retry: false, refetchInterval: INTERVAL_MS, gcTime: 0 },
    mutations: { networkMode: "always" },
  },
});

async function get<Answer>(path: string, query: Record<string, string>): Promise<Answer> {
  const response = await fetch(`${path}?${new URLSearchParams(query)}`, { signal: AbortSignal.timeout(10_000) });
  if (!response.ok) throw new Error(`status ${response.status}`);
  return response.json();
}

// `filter` is a part of a name or an address. The services have no servers.
export function useOverview(filter = "", order: SortOrder = "health", first = 0) {
  function readOverview(): Promise<Overview> {
    if (!hasBus) return get("overview.json", { filter, order, first: String(first) });
    return read("Overview", "ssuub", `*${filter}*`, order, first, SERVICES_PER_PAGE, false);
  }

  const queryKey = ["overview", filter, order, first];
  return useQuery({ queryKey, queryFn: readOverview, placeholderData: keepPreviousData });
}

// The answer has one service with its servers, or none. Each server costs lvsd time, so a large service is read seldom.
export function useService(name: string) {
  function readService(): Promise<Overview> {
    if (!hasBus) return get("service.json", { name });
    return read("Overview", "ssuub", name, "name", 0, 1, true);
  }

  function pauseAfter(answer?: Overview): number {
    const servers = answer?.services[0]?.servers.length ?? 0;
    return (INTERVAL_MS * servers) / SERVERS_PER_INTERVAL;
  }

  return useQuery({
    queryKey: ["service", name],
    queryFn: readService,
    staleTime: (query) => pauseAfter(query.state.data),
    refetchInterval: (query) => Math.max(INTERVAL_MS, pauseAfter(query.state.data)),
    structuralSharing: false,
  });
}

// An empty name means the sum of all services.
export function useTrend(name: string) {
  function readTrend(): Promise<TrendPoint[]> {
    return hasBus ? read("Trend", "s", name) : get("trend.json", { name });
  }

  return useQuery({ queryKey: ["trend", name], queryFn: readTrend });
}

// Only the bus has the timeline. Without it the query never gets data.
export function useTimeline(since: number, count: number) {
  return useQuery({
    queryKey: ["timeline", since, count],
    queryFn: () => read<Timeline>("Timeline", "tttu", since, 0, 0, count),
    enabled: hasBus,
    refetchInterval: SLOW_INTERVAL_MS,
    placeholderData: keepPreviousData,
  });
}

// All members go through their connections for this answer, so an event does not repeat the call.
export function useClients(sort: string) {
  return useQuery({
    queryKey: ["clients", sort],
    queryFn: () => command<ClientLists>("ListClients", "sa{sv}", "", options({ sort, count: CLIENTS_LISTED })),
    staleTime: SLOW_INTERVAL_MS,
    refetchInterval: SLOW_INTERVAL_MS,
    placeholderData: keepPreviousData,
  });
}

// Lets the queries follow lvsd's events, and pause while Cockpit shows another page.
export function followCockpit() {
  let timer: number | undefined;

  function refetch() {
    timer = undefined;
    if (!cockpit.hidden) queryClient.refetchQueries({ type: "active", stale: true }, { cancelRefetch: false });
  }

  // A burst of events costs one call, a moment later. By then lvsd has a new snapshot.
  signals.addEventListener("event", () => {
    timer ??= window.setTimeout(refetch, EVENT_DELAY_MS);
  });
  cockpit.addEventListener("visibilitychange", () => focusManager.setFocused(!cockpit.hidden));
}
