// SPDX-License-Identifier: GPL-2.0-or-later
//
// The live picture of clients, directors and pools. A moving line carries clients, so a failover moves the lines.
import { Label } from "@patternfly/react-core";
import type { ReactNode } from "react";
import { linkToService } from "./browser";
import { directorsOf } from "./directors";
import type { Director } from "./directors";
import { byteRate, counted, join, list, number, span } from "./format";
import { useLive } from "./live";
import { Remark, StateLabel } from "./parts";
import { rateOf } from "./Services";
import type { Service } from "./status";

// More would not fit on the first screen. The overview has the worst services first.
const SERVICES_SHOWN = 3;

// `from` and `to` are positions in the columns on both sides of the line.
type Line = { from: number; to: number; isUsed: boolean; label: string };

// The boxes of a column have equal heights. So a line finds the middle of its box without measuring it.
function Lines({ lines, left, right }: { lines: Line[]; left: number; right: number }) {
  function pathOf({ from, to }: Line): string {
    const start = (from + 0.5) / left;
    const end = (to + 0.5) / right;
    return `M 0 ${start} C 0.5 ${start} 0.5 ${end} 1 ${end}`;
  }

  return (
    <div className="lines">
      <svg viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden>
        {lines.map((line) => (
          <path key={line.label} data-line={line.label} d={pathOf(line)} className={line.isUsed ? "used" : ""} />
        ))}
      </svg>
    </div>
  );
}

function Column({ title, children }: { title: ReactNode; children: ReactNode }) {
  return (
    <>
      <h3 className="subtle">{title}</h3>
      <div className="boxes">{children}</div>
    </>
  );
}

function ClientsBox() {
  const { totals } = useLive().overview.daemon;

  return (
    <div className="box">
      <strong>{counted(totals.active_connections, "open connection")}</strong>
      <Remark>
        {number(totals.connection_rate)} new a second, {byteRate(totals.in_byte_rate + totals.out_byte_rate)}
      </Remark>
    </div>
  );
}

function Role({ director: { isOld, hasClients, peer } }: { director: Director }) {
  if (isOld)
    return (
      <Label isCompact color="red">
        {peer?.state === "stopped" ? "stopped" : "silent"}
      </Label>
    );
  if (hasClients)
    return (
      <Label isCompact color="green">
        serves
      </Label>
    );
  if (peer?.state === "present" && !peer.ready)
    return (
      <Label isCompact color="yellow">
        not ready
      </Label>
    );
  return <Label isCompact>no clients</Label>;
}

function DirectorBox({ director }: { director: Director }) {
  const { now } = useLive();
  const { name, isOld, hasClients, report, peer } = director;

  const up = report?.totals.servers_up ?? peer?.servers_up;
  const total = report?.totals.servers ?? peer?.servers_total;
  const lastHeard = report?.taken_us ?? peer?.last_seen_us;
  const lastWords = lastHeard
    ? `${span(now - lastHeard)} ago, ${up} of ${total} servers were up`
    : "It has not reported yet.";

  return (
    <div className={join(" ", "box", hasClients && "serving", isOld && "silent")} data-director={name}>
      <strong>{name}</strong> {!peer && <span className="subtle">(this director)</span>} <Role director={director} />
      <Remark>{isOld ? lastWords : `${up} of ${total} servers are up`}</Remark>
    </div>
  );
}

function ServiceBox({ service }: { service: Service }) {
  const pools = [...new Set(service.routes.map((route) => route.pool))].filter(Boolean);
  const poolNames = pools.length > 0 && `${pools.length > 1 ? "pools" : "pool"} ${list(pools)}`;
  const servers = service.servers_total > 0 && `${service.servers_up} of ${service.servers_total} servers are up`;

  return (
    <div className="box">
      <a href={linkToService(service.name)}>
        <strong>{service.name}</strong>
      </a>{" "}
      <StateLabel state={service.state} /> <span className="subtle">{rateOf(service)}</span>
      <Remark>{join(": ", poolNames, servers)}</Remark>
    </div>
  );
}

// A director without a report does not say which services it serves, so all count.
function isServedBy(service: Service, director: Director): boolean {
  return director.report ? service.served_by.includes(director.name) : director.hasClients;
}

export function Picture() {
  const { overview } = useLive();
  const directors = directorsOf(overview.cluster);

  // The order of the overview follows the traffic, and the boxes must not swap places with it.
  const services = overview.services.slice(0, SERVICES_SHOWN).sort((a, b) => a.name.localeCompare(b.name));
  const hasMore = overview.matching > services.length;

  const toDirectors = directors.map(({ name, hasClients }, to) => ({
    from: 0,
    to,
    isUsed: hasClients,
    label: `clients ${name}`,
  }));
  const toServices = directors.flatMap((director, from) =>
    services.map((service, to) => ({
      from,
      to,
      isUsed: isServedBy(service, director),
      label: `${director.name} ${service.name}`,
    })),
  );

  return (
    <div id="picture">
      <Column title="Clients">
        <ClientsBox />
      </Column>
      <Lines lines={toDirectors} left={1} right={directors.length} />
      <Column title="Directors">
        {directors.map((director) => (
          <DirectorBox key={director.name} director={director} />
        ))}
      </Column>
      <Lines lines={toServices} left={directors.length} right={services.length} />
      <Column
        title={<>Services and their pools {hasMore && <a href="#/services">(all {number(overview.matching)})</a>}</>}
      >
        {services.map((service) => (
          <ServiceBox key={service.name} service={service} />
        ))}
        {!services.length && <Remark>No service is configured.</Remark>}
      </Column>
    </div>
  );
}
