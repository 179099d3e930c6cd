// SPDX-License-Identifier: GPL-2.0-or-later
//
// The routes of a service, and its pools with their queues.
import { Flex } from "@patternfly/react-core";
import { ERRORS, LATENCY, REQUESTS } from "./columns";
import { DataTable } from "./DataTable";
import type { Column } from "./DataTable";
import { join, number } from "./format";
import { Remark, Section, StateLabel } from "./parts";
import type { State } from "./parts";
import type { HttpRoute, Queue, Server, Service } from "./status";

const SERVERS_NAMED = 12;

// The pool of a service without routes has only a queue, and an empty name.
type Pool = { name: string; route?: HttpRoute; queue?: Queue };

function actionOf({ pool, respond, action }: HttpRoute): string {
  if (pool) return `pool ${pool}`;
  return respond ? `status ${respond}` : action;
}

export function Routes({ service }: { service: Service }) {
  if (!service.routes.length) return null;

  const columns: Column<HttpRoute>[] = [
    {
      title: "Route",
      cell: ({ name, failing, failure }) => (
        <>
          <strong>{name}</strong> {failing && <StateLabel state="failing" />}
          <Remark>{failing && failure}</Remark>
        </>
      ),
    },
    { title: "Action", cell: actionOf },
    ...(service.mode === "http" ? [REQUESTS, ERRORS, LATENCY] : []),
  ];

  return (
    <Section id="routes" title="Routes">
      <DataTable label="Routes" columns={columns} items={service.routes} keyOf={(route) => route.name} />
    </Section>
  );
}

// A server can be up, and yet get nothing from one of its pools.
function stateIn(pool: Pool, server: Server): State {
  const inPool = server.pools.find((each) => each.pool === pool.name);
  if (inPool?.down) return "down";
  if (inPool?.ejected) return "ejected";
  return pool.route?.standby.includes(server.address) ? "standby" : server.state;
}

function PoolServers({ pool, servers }: { pool: Pool; servers: Server[] }) {
  const addresses = pool.route && new Set(pool.route.servers);
  const own = servers.filter((server) => addresses?.has(server.address) ?? true);
  const members = own.map((server) => ({ name: server.name || server.address, state: stateIn(pool, server) }));

  // Only some servers of a large pool are named, so those with a problem come first.
  members.sort((a, b) => Number(a.state === "up") - Number(b.state === "up"));

  return (
    <Flex gap={{ default: "gapXs" }}>
      {members.slice(0, SERVERS_NAMED).map(({ name, state }, index) => (
        <StateLabel key={index} state={state}>
          {join(" ", name, state !== "up" && state)}
        </StateLabel>
      ))}
      <Remark>{members.length > SERVERS_NAMED && `and ${number(members.length - SERVERS_NAMED)} more`}</Remark>
    </Flex>
  );
}

const QUEUE_COLUMNS: Column<Pool>[] = [
  { title: "Waiting", cell: ({ queue }) => queue && number(queue.waiting) },
  { title: "Rejected", cell: ({ queue }) => queue && number(queue.rejected) },
  { title: "Abandoned", cell: ({ queue }) => queue && number(queue.abandoned) },
];

export function Pools({ service }: { service: Service }) {
  const routes = new Map(service.routes.filter((route) => route.pool).map((route) => [route.pool, route]));
  const queues = new Map(service.queues.map((queue) => [queue.pool, queue]));
  const names = new Set([...routes.keys(), ...queues.keys()]);
  if (!names.size) return null;

  const pools = [...names].map((name) => ({ name, route: routes.get(name), queue: queues.get(name) }));
  const columns: Column<Pool>[] = [
    { title: "Pool", cell: (pool) => <strong>{pool.name || service.name}</strong> },
    { title: "Servers", cell: (pool) => <PoolServers pool={pool} servers={service.servers} /> },
    ...(queues.size ? QUEUE_COLUMNS : []),
  ];

  return (
    <Section id="pools" title="Pools">
      <DataTable label="Pools" columns={columns} items={pools} keyOf={(pool) => pool.name} />
    </Section>
  );
}
