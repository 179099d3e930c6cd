// SPDX-License-Identifier: GPL-2.0-or-later
//
// The columns that the tables of services, servers and routes share.
import { Label } from "@patternfly/react-core";
import type { Column } from "./DataTable";
import { latency, number, percent } from "./format";
import type { Responses } from "./status";

const MANY_ERRORS = 0.05;

type Responding = { responses: Responses };

function errorsOf({ responses: { recent_requests, recent_errors } }: Responding) {
  if (!recent_requests) return null;
  if (!recent_errors) return percent(0);

  const share = recent_errors / recent_requests;
  return (
    <Label isCompact color={share < MANY_ERRORS ? "yellow" : "red"}>
      {percent(share)}
    </Label>
  );
}

// Outside HTTP lvsd counts connections as requests, and measures no time.
function latencyOf({ responses }: Responding) {
  return responses.recent_requests && responses.recent_time_us ? latency(responses.recent_time_us) : null;
}

export const OPEN: Column<{ active_connections: number }> = {
  title: "Open",
  cell: (item) => number(item.active_connections),
};
export const REQUESTS: Column<Responding> = { title: "Requests", cell: (item) => number(item.responses.requests) };
export const ERRORS: Column<Responding> = { title: "5xx", cell: errorsOf };
export const LATENCY: Column<Responding> = { title: "Latency", cell: latencyOf };
