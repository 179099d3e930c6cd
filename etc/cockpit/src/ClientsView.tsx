// SPDX-License-Identifier: GPL-2.0-or-later
//
// The heaviest clients of all members, the limited ones, and the blocks.
import { Alert, Spinner } from "@patternfly/react-core";
import { useState } from "react";
import type { Block, Client } from "./answers";
import { errorText } from "./bus";
import { DataTable } from "./DataTable";
import type { Column } from "./DataTable";
import { bytes, join, list, number, span } from "./format";
import { OrderButton } from "./OrderButton";
import { Choice, Remark, Section } from "./parts";
import { useClients } from "./queries";

const SORT_ORDERS = {
  load: "Heaviest first",
  open: "Most open connections",
  connections: "Most new connections",
  requests: "Most requests",
  bytes: "Most traffic",
};

const CLIENT_COLUMNS: Column<Client>[] = [
  { title: "Client", cell: (row) => <strong>{row.client}</strong> },
  { title: "Service", cell: (row) => row.service },
  { title: "Open", cell: (row) => number(row.open) },
  { title: "Connections", cell: (row) => number(row.connections) },
  { title: "Requests", cell: (row) => number(row.requests) },
  { title: "Traffic", cell: (row) => bytes(row.bytes) },
  { title: "Limited", cell: (row) => number(row.limited) },
  { title: "Denied", cell: (row) => number(row.denied) },
  { cell: (row) => <OrderButton action="block" target={row.client} /> },
];

const BLOCK_COLUMNS: Column<Block>[] = [
  { title: "Client", cell: (block) => <strong>{block.client}</strong> },
  { title: "Reason", cell: (block) => block.reason },
  { title: "By", cell: (block) => join(" on ", block.user, block.director) },
  { title: "Ends", cell: (block) => (block.left_us === null ? "when somebody ends it" : `in ${span(block.left_us)}`) },
  { cell: (block) => <OrderButton action="unblock" target={block.client} /> },
];

function keyOf({ client, service }: Client): string {
  return `${client} ${service}`;
}

export function ClientsView() {
  const [sort, setSort] = useState("load");
  const { data, error } = useClients(sort);
  if (error) return <Alert isInline component="p" variant="warning" title={errorText(error)} />;
  if (!data) return <Spinner aria-label="Asking lvsd" />;

  const sortChoice = (
    <Choice aria-label="Order" choices={SORT_ORDERS} value={sort} onChange={(_, value) => setSort(value)} />
  );

  return (
    <>
      <Section id="blocks" title="Blocks" actions={<OrderButton action="block">Block a client</OrderButton>}>
        <DataTable
          label="Blocks"
          columns={BLOCK_COLUMNS}
          items={data.blocked}
          keyOf={(block) => block.client}
          emptyText="No client is blocked."
        />
      </Section>
      <Section id="clients" title="Clients" actions={sortChoice}>
        <Remark>
          Counted on {list(data.directors)} in the last {span(data.span_us)}.
          {!data.complete && " IPVS has more connections than lvsd has read."}
        </Remark>
        <DataTable
          label="Clients"
          columns={CLIENT_COLUMNS}
          items={data.heaviest}
          keyOf={keyOf}
          emptyText="There are no clients."
        />
      </Section>
      <Section id="limited" title="Limited clients">
        <DataTable
          label="Limited clients"
          columns={CLIENT_COLUMNS}
          items={data.limited}
          keyOf={keyOf}
          emptyText="No client was limited."
        />
      </Section>
    </>
  );
}
