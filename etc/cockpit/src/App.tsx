// SPDX-License-Identifier: GPL-2.0-or-later
//
// The frame of the page: its title, its views, the age of its state, and the question of an order.
import { Alert, Flex, FlexItem, Nav, NavItem, NavList, Title } from "@patternfly/react-core";
import { useEffect, useReducer, useState } from "react";
import { usePath } from "./browser";
import { hasBus } from "./bus";
import { ClientsView } from "./ClientsView";
import { ClusterView } from "./ClusterView";
import { ConfigurationView } from "./ConfigurationView";
import { join, span } from "./format";
import { LiveContext, OLD_US } from "./live";
import { AskContext, OrderButton } from "./OrderButton";
import type { Question } from "./OrderButton";
import { OrderDialog } from "./OrderDialog";
import { OverviewView } from "./OverviewView";
import { useOverview } from "./queries";
import { Services } from "./Services";
import { ServiceView } from "./ServiceView";
import { TimelineView } from "./TimelineView";

const VIEWS = [
  { path: "", title: "Overview", View: OverviewView },
  { path: "services", title: "Services", View: Services },
  { path: "clients", title: "Clients", View: ClientsView, needsBus: true },
  { path: "timeline", title: "Timeline", View: TimelineView, needsBus: true },
  { path: "configuration", title: "Configuration", View: ConfigurationView },
  { path: "cluster", title: "Cluster", View: ClusterView },
].filter((view) => hasBus || !view.needsBus);

// Returns the microseconds since a time of the browser's clock. It renders again each second, also without an answer.
function useAge(timeMs: number): number {
  const [, tick] = useReducer((ticks) => ticks + 1, 0);
  useEffect(() => {
    const timer = setInterval(tick, 1000);
    return () => clearInterval(timer);
  }, []);

  return 1000 * (Date.now() - timeMs);
}

export function App() {
  const [path, service] = usePath();
  const view = VIEWS.find((each) => each.path === path) ?? VIEWS[0]!;
  const [question, setQuestion] = useState<Question>();

  const { data: overview, dataUpdatedAt, error } = useOverview();
  const [openedAt] = useState(Date.now);
  const age = useAge(dataUpdatedAt || openedAt);
  const isOld = error !== null || age > OLD_US;
  const oldText = join(" ", "lvsd does not answer.", overview && `This is its state of ${span(age)} ago.`);

  return (
    <AskContext value={setQuestion}>
      <Flex component="header" alignItems={{ default: "alignItemsCenter" }} gap={{ default: "gapMd" }}>
        <Title headingLevel="h1" size="xl">
          Load balancer
        </Title>
        <Nav variant="horizontal-subnav" aria-label="Views">
          <NavList>
            {VIEWS.map((each) => (
              <NavItem key={each.path} to={`#/${each.path}`} isActive={each === view}>
                {each.title}
              </NavItem>
            ))}
          </NavList>
        </Nav>
        <FlexItem align={{ md: "alignRight" }}>
          {hasBus ? (
            <OrderButton action="apply" variant="primary">
              Plan and apply
            </OrderButton>
          ) : (
            <span className="subtle">read-only</span>
          )}
        </FlexItem>
        {isOld && (
          <Alert id="age" isInline isLiveRegion component="p" variant="danger" title={oldText}>
            {error?.message}
          </Alert>
        )}
      </Flex>
      {overview && (
        <LiveContext value={{ overview, now: overview.taken_us + age }}>
          <main className={isOld ? "old" : ""}>
            {service ? <ServiceView key={service} name={service} /> : <view.View />}
          </main>
          {question && <OrderDialog {...question} onClose={() => setQuestion(undefined)} />}
        </LiveContext>
      )}
    </AskContext>
  );
}
