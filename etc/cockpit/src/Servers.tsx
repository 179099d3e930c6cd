// SPDX-License-Identifier: GPL-2.0-or-later
//
// The servers of a service, with their orders.
import { SearchInput } from "@patternfly/react-core";
import { useState } from "react";
import { ERRORS, LATENCY, OPEN, REQUESTS } from "./columns";
import { LongTable } from "./DataTable";
import type { Column } from "./DataTable";
import { byteRate, join, span } from "./format";
import { useLive } from "./live";
import { OrderButton } from "./OrderButton";
import { Remark, Section, Since, StateLabel } from "./parts";
import type { Override, Server, Service } from "./status";

function overrideText({ kind, weight, reason, local, expires_us }: Override, now: number): string {
  const end = expires_us > 0 && `ends in ${span(expires_us - now)}`;
  return join(", ", kind === "weight" && `weight ${weight}`, reason, local && "only on this director", end);
}

function ServerName({ server: { name, address, added } }: { server: Server }) {
  return (
    <>
      <strong>{name || address}</strong>
      <Remark>{join(", ", name && address, added && "added at run time")}</Remark>
    </>
  );
}

function ServerState({ server: { state, since_us, reason, overrides } }: { server: Server }) {
  const { now } = useLive();

  // The reason of such a server only repeats its override.
  const isTakenOut = overrides.length > 0 && (state === "draining" || state === "drained");

  return (
    <>
      <StateLabel state={state} /> <Since time={since_us} />
      <Remark>{!isTakenOut && reason}</Remark>
      {overrides.map((override) => (
        <Remark key={override.kind}>{overrideText(override, now)}</Remark>
      ))}
    </>
  );
}

function ServerOrders({ service, server }: { service: Service; server: Server }) {
  if (server.sorry) return null;

  const target = `${service.name}/${server.address}`;
  const kinds = server.overrides.map((override) => override.kind);
  return (
    <>
      <OrderButton action={kinds.includes("draining") ? "enable" : "drain"} target={target} />
      <OrderButton action={kinds.includes("weight") ? "reset-weight" : "weight"} target={target} />
      {server.added && <OrderButton action="remove-server" target={target} />}
    </>
  );
}

const TRAFFIC: Column<Server> = {
  title: "Traffic",
  cell: ({ traffic }) => byteRate(traffic.in_byte_rate + traffic.out_byte_rate),
};

export function Servers({ service }: { service: Service }) {
  const [filter, setFilter] = useState("");
  const servers = service.servers.filter(({ name, address, state }) => `${name} ${address} ${state}`.includes(filter));

  const columns: Column<Server>[] = [
    { title: "Server", width: 15, cell: (server) => <ServerName server={server} /> },
    { title: "State", width: 25, cell: (server) => <ServerState server={server} /> },
    { title: "Weight", cell: (server) => server.effective_weight },
    OPEN,
    ...(service.mode === "http" ? [REQUESTS, ERRORS, LATENCY] : [TRAFFIC]),
    { width: 20, cell: (server) => <ServerOrders service={service} server={server} /> },
  ];

  const controls = (
    <>
      <SearchInput
        aria-label="Filter"
        placeholder="Name, address or state"
        value={filter}
        onChange={(_, text) => setFilter(text)}
      />
      <OrderButton action="add-server" target={service.name} />
    </>
  );

  // The sorry server can have the address of another server.
  const keyOf = (server: Server) => `${server.address} ${server.sorry}`;

  return (
    <Section id="servers" title="Servers" actions={controls}>
      <LongTable label="Servers" columns={columns} items={servers} keyOf={keyOf} emptyText="No server matches." />
    </Section>
  );
}
