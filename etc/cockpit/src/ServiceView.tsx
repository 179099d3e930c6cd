// SPDX-License-Identifier: GPL-2.0-or-later
//
// One service, at an address of its own.
import { Alert, Spinner, Title } from "@patternfly/react-core";
import { Alerts } from "./Alerts";
import { Charts } from "./Charts";
import { join, list, span } from "./format";
import { OLD_US, useLive } from "./live";
import { Failure, Remark, Since, StateLabel } from "./parts";
import { useService } from "./queries";
import { Pools, Routes } from "./Routes";
import { Servers } from "./Servers";
import { addressOf } from "./Services";

export function ServiceView({ name }: { name: string }) {
  const { overview, now } = useLive();
  const { data, error, isPending } = useService(name);
  if (isPending) return <Spinner aria-label="Asking lvsd" />;

  if (!data) return <Failure error={error} />;

  const service = data.services[0];
  if (!service) return <Alert isInline component="p" variant="warning" title={`There is no service ${name}.`} />;

  // A large service is read seldom.
  const age = now - data.taken_us;
  const asOf = age > OLD_US && `as of ${span(age)} ago`;

  const servedBy = `served by ${list(service.served_by) || "no member"}`;
  const needsServers = !service.routes.length || service.routes.some((route) => route.pool);

  return (
    <>
      <Failure error={error} />
      <div id="service">
        <Title headingLevel="h2" size="xl">
          {service.name} <StateLabel state={service.state} /> <Since time={service.since_us} />
        </Title>
        <Remark>{join(", ", addressOf(service), servedBy, service.state !== "up" && service.reason, asOf)}</Remark>
      </div>
      <Alerts alerts={overview.daemon.alerts.filter((alert) => alert.service === service.name)} />
      <Charts service={service.name} servers={service.servers} />
      {(needsServers || service.servers.length > 0) && <Servers service={service} />}
      <Routes service={service} />
      <Pools service={service} />
    </>
  );
}
