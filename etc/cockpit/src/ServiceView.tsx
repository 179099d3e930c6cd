// SPDX-License-Identifier: GPL-2.0-or-later
//
// One service, at an address of its own.
import { Alert, Spinner, Title } from "@patternfly/react-core";
import { Alerts } from "./Alerts";
import { errorText } from "./bus";
import { Charts } from "./Charts";
import { join, list } from "./format";
import { useLive } from "./live";
import { Remark, Since, StateLabel } from "./parts";
import { useService } from "./queries";
import { Pools, Routes } from "./Routes";
import { Servers } from "./Servers";
import { addressOf } from "./Services";

export function ServiceView({ name }: { name: string }) {
  const { alerts } = useLive().overview.daemon;
  const { data, error, isPending } = useService(name);
  if (isPending) return <Spinner aria-label="Asking lvsd" />;

  const failure = error && <Alert isInline component="p" variant="danger" title={errorText(error)} />;
  const service = data?.services[0];
  if (!service)
    return failure ?? <Alert isInline component="p" variant="warning" title={`There is no service ${name}.`} />;

  const servedBy = `served by ${list(service.served_by) || "no member"}`;
  const needsServers = !service.routes.length || service.routes.some((route) => route.pool);

  return (
    <>
      {failure}
      <div id="service">
        <Title headingLevel="h2" size="xl">
          {service.name} <StateLabel state={service.state} /> <Since time={service.since_us} />
        </Title>
        <Remark>{join(", ", addressOf(service), servedBy, service.state !== "up" && service.reason)}</Remark>
      </div>
      <Alerts alerts={alerts.filter((alert) => alert.service === service.name)} />
      <Charts service={service.name} servers={service.servers} />
      {(needsServers || service.servers.length > 0) && <Servers service={service} />}
      <Routes service={service} />
      <Pools service={service} />
    </>
  );
}
