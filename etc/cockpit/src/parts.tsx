// SPDX-License-Identifier: GPL-2.0-or-later
//
// The small components that several views use.
import {
  Alert,
  Card,
  CardBody,
  CardHeader,
  CardTitle,
  FormSelect,
  FormSelectOption,
  Label,
} from "@patternfly/react-core";
import type { FormSelectProps, LabelProps } from "@patternfly/react-core";
import type { ReactNode } from "react";
import { errorText } from "./bus";
import { span } from "./format";
import { useLive } from "./live";
import type { RouterState, ServerState, ServiceState } from "./status";

export type State = RouterState | ServerState | ServiceState | "ejected";

const COLORS: Record<State, LabelProps["color"]> = {
  up: "green",
  master: "green",
  backup: "blue",
  standby: "blue",
  draining: "purple",
  drained: "purple",
  degraded: "yellow",
  ejected: "yellow",
  sorry: "yellow",
  failing: "red",
  down: "red",
  fault: "red",
  initialize: "grey",
  starting: "grey",
  stopped: "grey",
};

// A label in the color of the state. Its text is the state, unless it has children.
export function StateLabel({ state, children = state }: { state: State; children?: ReactNode }) {
  return (
    <Label isCompact color={COLORS[state]}>
      {children}
    </Label>
  );
}

// Shows how long something has lasted. A time of 0 is unknown.
export function Since({ time }: { time: number }) {
  const { now } = useLive();
  return time ? <span className="subtle whole">for {span(now - time)}</span> : null;
}

// A line of small text. It takes no room without children.
export function Remark({ children }: { children: ReactNode }) {
  return children ? <div className="subtle">{children}</div> : null;
}

// Says why a query has failed. It takes no room without an error.
export function Failure({ error }: { error: Error | null }) {
  return error && <Alert isInline component="p" variant="danger" title={errorText(error)} />;
}

type SectionProps = { id: string; title: ReactNode; actions?: ReactNode; children: ReactNode };

export function Section({ id, title, actions, children }: SectionProps) {
  return (
    <Card id={id} isCompact>
      <CardHeader hasWrap actions={{ actions, hasNoOffset: true }}>
        <CardTitle component="h2">{title}</CardTitle>
      </CardHeader>
      <CardBody>{children}</CardBody>
    </Card>
  );
}

// `choices` has the text for each value.
export function Choice({
  choices,
  ...props
}: { choices: Record<string, string> } & Omit<FormSelectProps, "children" | "ref">) {
  return (
    <FormSelect {...props}>
      {Object.entries(choices).map(([value, text]) => (
        <FormSelectOption key={value} value={value} label={text} />
      ))}
    </FormSelect>
  );
}
