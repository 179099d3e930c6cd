// SPDX-License-Identifier: GPL-2.0-or-later
//
// The history of the configuration, and the certificates.
import { Label } from "@patternfly/react-core";
import { DataTable } from "./DataTable";
import type { Column } from "./DataTable";
import { clock, join, span } from "./format";
import { useLive } from "./live";
import { OrderButton } from "./OrderButton";
import { Remark, Section } from "./parts";
import type { Certificate, Revision } from "./status";

function RevisionState({ revision: { current, confirm_deadline_us: deadline } }: { revision: Revision }) {
  const { now } = useLive();
  if (current && deadline)
    return (
      <Label isCompact color="yellow">
        lvsd goes back in {span(deadline - now)}
      </Label>
    );
  if (current)
    return (
      <Label isCompact color="green">
        current
      </Label>
    );
  return deadline ? <Label isCompact>not confirmed</Label> : null;
}

function orderOf({ number, current, confirm_deadline_us }: Revision) {
  if (!current) return <OrderButton action="rollback" target={String(number)} />;
  return confirm_deadline_us ? <OrderButton action="keep" target={String(number)} /> : null;
}

function Expiry({ time }: { time: number }) {
  const { now } = useLive();
  if (time > now) return `expires in ${span(time - now)}`;
  return (
    <Label isCompact color="red">
      {time ? "expired" : "none yet"}
    </Label>
  );
}

const CERTIFICATE_COLUMNS: Column<Certificate>[] = [
  { title: "Names", cell: ({ names }) => <strong>{names.join(" ")}</strong> },
  { title: "Source", cell: ({ file, director }) => join(" on ", file || "ACME", director) },
  {
    title: "State",
    cell: ({ expires_us, error }) => (
      <>
        <Expiry time={expires_us} />
        <Remark>{error}</Remark>
      </>
    ),
  },
];

export function ConfigurationView() {
  const { overview, now } = useLive();

  const revisionColumns: Column<Revision>[] = [
    {
      title: "Applied",
      cell: ({ number, applied_us }) => (
        <span className="whole">
          <strong>#{number}</strong> {clock(applied_us, now)}
        </span>
      ),
    },
    { title: "By", cell: ({ user, director }) => join(" on ", user, director) },
    {
      title: "Change",
      width: 50,
      cell: (revision) => (
        <>
          {revision.summary} <RevisionState revision={revision} />
        </>
      ),
    },
    { cell: orderOf },
  ];

  return (
    <>
      <Section id="history" title="Configurations">
        <DataTable
          label="Configurations"
          columns={revisionColumns}
          items={overview.cluster.history.toReversed()}
          keyOf={(revision) => revision.number}
          emptyText="The history is empty."
        />
      </Section>
      <Section id="certificates" title="Certificates that expire next">
        <DataTable
          label="Certificates"
          columns={CERTIFICATE_COLUMNS}
          items={overview.certificates}
          keyOf={({ file, names }) => `${file} ${names}`}
          emptyText="No service has a certificate."
        />
      </Section>
    </>
  );
}
