// SPDX-License-Identifier: GPL-2.0-or-later
//
// The first screen. It answers whether clients are served, by whom, and why by that director.
import { Alert, Icon } from "@patternfly/react-core";
import { CheckCircleIcon, ExclamationCircleIcon } from "@patternfly/react-icons";
import { Alerts } from "./Alerts";
import { Charts } from "./Charts";
import { servingNames, whyMaster } from "./directors";
import { list } from "./format";
import { useLive } from "./live";
import { Section } from "./parts";
import { Picture } from "./Picture";
import type { Overview } from "./status";

// The view of the cluster has all routers.
const ROUTERS_EXPLAINED = 2;

function verdictOf(overview: Overview): { isGood: boolean; text: string } {
  const names = list(servingNames(overview));
  if (!names) return { isGood: false, text: "No director serves clients" };

  const doClientsFail = overview.daemon.alerts.some((alert) => alert.affects_clients);
  if (doClientsFail) return { isGood: false, text: `Clients reach ${names}, but some or all of them fail` };

  return { isGood: true, text: `Clients are served by ${names}` };
}

function Verdict() {
  const { isGood, text } = verdictOf(useLive().overview);

  return (
    <span id="verdict" role="status">
      <Icon isInline status={isGood ? "success" : "danger"}>
        {isGood ? <CheckCircleIcon /> : <ExclamationCircleIcon />}
      </Icon>{" "}
      {text}
    </span>
  );
}

export function OverviewView() {
  const { cluster, routers, daemon } = useLive().overview;

  return (
    <>
      <Section id="directors" title={<Verdict />}>
        {routers.slice(0, ROUTERS_EXPLAINED).map((router) => (
          <p key={router.name}>{whyMaster(router, cluster.name)}</p>
        ))}
        <Picture />
      </Section>
      <div id="alerts">
        <Alerts alerts={daemon.alerts} />
        {!daemon.alerts.length && <Alert isInline isPlain component="p" variant="success" title="No alerts." />}
      </div>
      <Charts service="" />
    </>
  );
}
