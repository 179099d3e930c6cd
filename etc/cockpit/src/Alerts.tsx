// SPDX-License-Identifier: GPL-2.0-or-later
//
// The alerts. Each outage has one box, and its secondary alerts are small lines in that box.
import { Alert } from "@patternfly/react-core";
import { list } from "./format";
import { Remark, Since } from "./parts";
import type * as status from "./status";

type Outage = { main: status.Alert; secondary: status.Alert[] };

// lvsd puts each secondary alert behind the alert that it belongs to.
function outagesOf(alerts: status.Alert[]): Outage[] {
  const outages: Outage[] = [];
  for (const alert of alerts) {
    const last = outages.at(-1);
    if (alert.secondary && last) {
      last.secondary.push(alert);
    } else {
      outages.push({ main: alert, secondary: [] });
    }
  }
  return outages;
}

// The summary of `no-standby` names the director that has the fault, which is not the one that has the alert.
function summaryOf({ summary, directors, kind, urgent, affects_clients, service }: status.Alert): string {
  if (!directors.length || kind === "no-standby") return summary;

  const isOnlyARisk = urgent && !affects_clients && service;
  return `${summary} (on ${list(directors)}${isOnlyARisk ? "; clients would notice it after a failover" : ""})`;
}

export function Alerts({ alerts }: { alerts: status.Alert[] }) {
  return outagesOf(alerts).map(({ main, secondary }, index) => (
    <Alert
      key={index}
      isInline
      component="p"
      variant={main.urgent ? "danger" : "warning"}
      title={
        <>
          {summaryOf(main)} <Since time={main.since_us} />
        </>
      }
    >
      <div>{main.detail}</div>
      <code>{main.command}</code>
      {secondary.map((alert, index) => (
        <Remark key={index}>
          {summaryOf(alert)} <code>{alert.command}</code>
        </Remark>
      ))}
    </Alert>
  ));
}
