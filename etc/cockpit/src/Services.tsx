// SPDX-License-Identifier: GPL-2.0-or-later
//
// The list of the services, one page at a time. lvsd filters and sorts them.
import { Pagination, SearchInput } from "@patternfly/react-core";
import { useState } from "react";
import { linkToService } from "./browser";
import { ERRORS, LATENCY, OPEN } from "./columns";
import { DataTable } from "./DataTable";
import type { Column } from "./DataTable";
import { number } from "./format";
import { OLD_US, useLive } from "./live";
import { Choice, Failure, Remark, Section, Since, StateLabel } from "./parts";
import { SERVICES_PER_PAGE, useOverview } from "./queries";
import type { Service, SortOrder } from "./status";

// The workers report once a second, so the rate of a single step would jump.
const RATE_STEPS = 5;

const SORT_ORDERS: Record<SortOrder, string> = {
  health: "Worst first",
  connections: "Most connections",
  bytes: "Most traffic",
  name: "By name",
};

export function rateOf({ mode, traffic, recent_rates }: Service): string {
  if (mode !== "http") return `${number(traffic.connection_rate)} conn/s`;

  const sum = recent_rates.slice(-RATE_STEPS).reduce((total, rate) => total + rate, 0);
  return `${number(sum / RATE_STEPS)} req/s`;
}

export function addressOf({ addresses: [first], protocol, fwmark }: Service): string {
  return first ? `${protocol} ${first}` : `fwmark ${fwmark}`;
}

// lvsd reads the kernel's counters less often if that takes long.
function Rate({ service }: { service: Service }) {
  const { overview, now } = useLive();
  const isOld = service.mode === "ipvs" && now - overview.daemon.ipvs.counted_us > OLD_US;
  return <span className={isOld ? "subtle whole" : "whole"}>{rateOf(service)}</span>;
}

function Sparkline({ rates }: { rates: number[] }) {
  if (!rates.length) return null;

  const highest = Math.max(1, ...rates);
  const points = rates.map((rate, index) => `${index},${1 - rate / highest}`);
  return (
    <svg
      className="sparkline"
      viewBox={`0 0 ${rates.length} 1`}
      preserveAspectRatio="none"
      role="img"
      aria-label={`up to ${highest} a second`}
    >
      <polyline points={points.join(" ")} />
    </svg>
  );
}

const COLUMNS: Column<Service>[] = [
  {
    title: "Service",
    cell: (service) => (
      <>
        <a href={linkToService(service.name)}>{service.name}</a>
        <Remark>{addressOf(service)}</Remark>
      </>
    ),
  },
  {
    title: "State",
    cell: ({ state, since_us, reason }) => (
      <>
        <StateLabel state={state} /> <Since time={since_us} />
        <Remark>{state !== "up" && reason}</Remark>
      </>
    ),
  },
  { title: "Served by", cell: (service) => service.served_by.join(", ") },
  {
    title: "Servers",
    cell: ({ servers_up, servers_total }) => servers_total > 0 && `${servers_up} of ${servers_total} up`,
  },
  OPEN,
  ERRORS,
  LATENCY,
  { title: "Rate", cell: (service) => <Rate service={service} /> },
  { title: "Last minute", cell: (service) => <Sparkline rates={service.recent_rates} /> },
];

export function Services() {
  const { overview } = useLive();
  const [{ filter, order, page }, select] = useState({ filter: "", order: "health" as SortOrder, page: 1 });

  // lvsd takes the filter as a shell pattern, so only the characters of names and addresses pass.
  // The "[" of an IPv6 address is dropped, too, because it has a meaning in a pattern.
  const plainFilter = filter.replace(/[^\w.:\]-]/g, "").slice(0, 60);
  const { data, error } = useOverview(plainFilter, order, (page - 1) * SERVICES_PER_PAGE);
  const { services, matching } = data ?? overview;
  const { totals } = overview.daemon;

  const controls = (
    <>
      <SearchInput
        id="filter"
        aria-label="Filter"
        placeholder="Name or address"
        value={filter}
        onChange={(_, filter) => select({ filter, order, page: 1 })}
      />
      <Choice
        aria-label="Order"
        choices={SORT_ORDERS}
        value={order}
        onChange={(_, order) => select({ filter, order: order as SortOrder, page: 1 })}
      />
    </>
  );

  return (
    <Section id="services" title="Services" actions={controls}>
      <Remark>
        {totals.services_up} of {totals.services} services and {totals.servers_up} of {totals.servers} servers are up.
      </Remark>
      <Failure error={error} />
      <DataTable
        label="Services"
        columns={COLUMNS}
        items={services}
        keyOf={(service) => service.name}
        emptyText={totals.services ? "No service matches." : "No service is configured."}
      />
      {(matching > SERVICES_PER_PAGE || page > 1) && (
        <Pagination
          id="pages"
          itemCount={matching}
          page={page}
          perPage={SERVICES_PER_PAGE}
          perPageOptions={[{ title: String(SERVICES_PER_PAGE), value: SERVICES_PER_PAGE }]}
          onSetPage={(_, page) => select({ filter, order, page })}
        />
      )}
    </Section>
  );
}
