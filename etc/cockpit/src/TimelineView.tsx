// SPDX-License-Identifier: GPL-2.0-or-later
//
// The events of all members, the newest first.
import { Alert, Button, Label } from "@patternfly/react-core";
import { useState } from "react";
import type { TimelineEvent } from "./answers";
import { DataTable } from "./DataTable";
import type { Column } from "./DataTable";
import { clock, join } from "./format";
import { useLive } from "./live";
import { Section } from "./parts";
import { useTimeline } from "./queries";

const FIRST_COUNT = 50;
const LAST_COUNT = 800;

// The message of an event sometimes has its service and its reason already.
function textOf({ message, to, reason, details }: TimelineEvent): string {
  const shortReason = reason.startsWith(`${to}: `) ? reason.slice(`${to}: `.length) : reason;
  const isNew = (part = "") => !message.includes(part) && part;
  return join(": ", isNew(details.service), message, isNew(details.explanation ?? shortReason));
}

function Severity({ severity }: { severity: string }) {
  if (severity === "notice") return null;
  return (
    <Label isCompact color={severity === "warning" ? "yellow" : "red"}>
      {severity}
    </Label>
  );
}

export function TimelineView() {
  const { now } = useLive();
  const [count, setCount] = useState(FIRST_COUNT);
  const { data, error } = useTimeline(0, count);

  const notes = error ? [error.message] : data?.notes;
  const events = data?.events.filter((event) => !event.details.repeat).reverse() ?? [];
  const columns: Column<TimelineEvent>[] = [
    { title: "Time", cell: (event) => <span className="whole">{clock(event.time_us, now)}</span> },
    { title: "Director", cell: (event) => event.director },
    { title: "User", cell: (event) => event.details.user },
    {
      title: "Event",
      width: 70,
      cell: (event) => (
        <>
          <Severity severity={event.severity} /> {textOf(event)}
        </>
      ),
    },
  ];

  return (
    <Section id="events" title="Timeline">
      {notes?.map((note) => (
        <Alert key={note} isInline isPlain component="p" variant="warning" title={note} />
      ))}
      <DataTable
        label="Timeline"
        columns={columns}
        items={events}
        keyOf={(event) => `${event.run} ${event.sequence}`}
      />
      {data?.earlier && count < LAST_COUNT && (
        <Button variant="link" onClick={() => setCount(4 * count)}>
          Show earlier events
        </Button>
      )}
    </Section>
  );
}
