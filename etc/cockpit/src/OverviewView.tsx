// SPDX-License-Identifier: GPL-2.0-or-later
//
// The first screen. It answers whether clients are served, by whom, and why by that director.
import { Alert, Icon } from "@patternfly/react-core";
import { CheckCircleIcon, ExclamationCircleIcon, QuestionCircleIcon } from "@patternfly/react-icons";
import { Alerts } from "./Alerts";
import { Charts } from "./Charts";
import { advertisingMasters, servingNames, whyMaster } from "./directors";
import { list } from "./format";
import { useLive } from "./live";
import { Section } from "./parts";
import { Picture } from "./Picture";
import type { Overview } from "./status";

// The view of the cluster has all routers.
const ROUTERS_EXPLAINED = 2;

const ICONS = { success: <CheckCircleIcon />, warning: <QuestionCircleIcon />, danger: <ExclamationCircleIcon /> };

function verdictOf({ cluster, routers, daemon }: Overview): { status: keyof typeof ICONS; text: string } {
  const doClientsFail = daemon.alerts.some((alert) => alert.affects_clients);

  const names = list(servingNames(cluster));
  if (names && doClientsFail) return { status: "danger", text: `Clients reach ${names}, but some or all of them fail` };
  if (names) return { status: "success", text: `Clients are served by ${names}` };

  const masters = list(advertisingMasters(routers));
  if (masters && !doClientsFail)
    return { status: "warning", text: `Clients reach ${masters}; whether they are served is not known` };

  return { status: "danger", text: "No director serves clients" };
}

function Verdict() {
  const { status, text } = verdictOf(useLive().overview);

  return (
    <span id="verdict" role="status">
      <Icon isInline status={status}>
        {ICONS[status]}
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
