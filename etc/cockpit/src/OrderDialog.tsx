// SPDX-License-Identifier: GPL-2.0-or-later
//
// The question before a change. It shows lvsd's plan, and makes the change only while that plan is still the same.
import { Alert, Button, Form, Modal, ModalBody, ModalFooter, ModalHeader } from "@patternfly/react-core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { MouseEvent, SubmitEvent } from "react";
import type { Outcome, Plan } from "./answers";
import { errorText, isGuarded } from "./bus";
import { membersOf } from "./directors";
import { join } from "./format";
import { useLive } from "./live";
import type { Question } from "./OrderButton";
import { DEFAULT_VALUES, OrderField, isMissing } from "./OrderFields";
import type { Field } from "./OrderFields";
import { ORDERS } from "./orders";
import type { Order } from "./orders";
import { queryClient } from "./queries";

// The lines of a plan concern only this director. The others can have another configuration.
function linesOnDirectors({ changes, directors = [] }: Plan): string[] {
  return directors.flatMap((director) => {
    const notes = director.notes.map((note) => `${director.name}: ${note}`);
    const differs = director.changes && !changes;
    return differs ? [`${director.name} has another configuration, and would change.`, ...notes] : notes;
  });
}

function textsOf(plan: Plan) {
  const { notice, lines, warnings = [], refusals } = plan;
  const hasNotice = lines.some((line) => line.includes(notice));
  const changes = join("\n", !hasNotice && notice, ...lines, ...linesOnDirectors(plan)) || "Nothing would change.";

  return {
    details: join("\n", changes, ...warnings.map((warning) => `Warning: ${warning}`)),
    refusal: refusals.map(({ director, text }) => `${director}: ${text}`).join("\n"),
  };
}

// Returns what the user must know although the order has succeeded. Mostly that is nothing.
function remarksOn({ stored, notes = [], directors = [], address, token }: Outcome): string {
  const remarks = [...notes];
  if (stored === false) remarks.push("But lvsd could not store it: it ends when lvsd stops.");

  if (token) {
    remarks.push("Run this on the new director within 15 minutes:", `lvsctl cluster join ${address}`);
    remarks.push("It asks for this token, which works once:", token);
  }

  for (const { name, arrived = true, result = "applied", notes = [] } of directors) {
    if (!arrived || result !== "applied") remarks.push(`${name} does not have it yet.`);
    remarks.push(...notes.map((note) => `${name}: ${note}`));
  }
  return remarks.join("\n");
}

// A refusal can arrive between the two clicks, and the second one would override it unread.
function ignoreDoubleClick(event: MouseEvent) {
  if (event.detail > 1) event.preventDefault();
}

export function OrderDialog({ action, target, onClose }: Question & { onClose: () => void }) {
  const { cluster } = useLive().overview;
  const order: Order = ORDERS[action];
  const [values, setValues] = useState(DEFAULT_VALUES);
  const [hasPlanChanged, setPlanChanged] = useState(false);
  const [remarks, setRemarks] = useState("");

  function isNeeded(field: Field): boolean {
    if (field === "scope") return membersOf(cluster).length > 0;
    if (field === "client") return !target;
    return true;
  }

  const fields = order.fields?.filter(isNeeded) ?? [];
  const isComplete = !fields.some((field) => isMissing(field, values));

  // The plan on the screen must never change by itself, or the user would confirm one that they have not read.
  const plan = useQuery({
    queryKey: ["plan", action, target, values],
    queryFn: () => order.send<Plan>(target, values, { dry_run: true }).then(textsOf),
    enabled: isComplete && !order.effect,
    staleTime: "static",
    refetchInterval: false,
  });
  const shown = plan.isSuccess ? plan.data : undefined;

  async function carryOut(force: boolean) {
    if (!order.effect) {
      const { data: current } = await plan.refetch({ throwOnError: true });
      const isSame = current?.details === shown?.details && current?.refusal === shown?.refusal;
      setPlanChanged(!isSame);
      if (!isSame) return;
    }

    const outcome = await order.send<Outcome>(target, values, { force });
    queryClient.invalidateQueries();

    const text = remarksOn(outcome);
    setRemarks(text);
    if (!text) onClose();
  }

  const change = useMutation({ mutationFn: carryOut });

  // An order without a dry run shows lvsd's objection only when it is tried.
  const needsForce = order.effect ? isGuarded(change.error) : Boolean(shown?.refusal);

  function submit(event: SubmitEvent) {
    event.preventDefault();
    change.mutate(needsForce);
  }

  // A change cannot be called back, and the user must learn how it has ended.
  function close() {
    if (!change.isPending) onClose();
  }

  function edit(field: Field, value: string) {
    setValues({ ...values, [field]: value });
    setPlanChanged(false);
    change.reset();
  }

  const question = order.question?.(target) ?? `${order.label}: ${target}?`;
  const details = remarks || (order.effect?.(cluster) ?? shown?.details);
  const error = change.error ?? plan.error;
  const obstacle = order.obstacle?.(cluster, target);
  const refusal = obstacle || (error ? errorText(error) : shown?.refusal);

  return (
    <Modal isOpen variant="medium" position="top" aria-labelledby="question" onClose={close}>
      <ModalHeader labelId="question" title={remarks ? "Done" : question} />
      <ModalBody tabIndex={0}>
        <Form id="order" onSubmit={submit}>
          {!remarks &&
            fields.map((field) => (
              <OrderField
                key={field}
                field={field}
                value={values[field]}
                isDisabled={change.isPending}
                onChange={(value) => edit(field, value)}
              />
            ))}
          {hasPlanChanged && (
            <Alert
              isInline
              isLiveRegion
              component="p"
              variant="warning"
              title="Nothing was done yet. This is the plan now:"
            />
          )}
          {details && <pre id="details">{details}</pre>}
          {refusal && !remarks && (
            <Alert id="refusal" isInline isLiveRegion component="p" variant="danger" title={refusal} />
          )}
        </Form>
      </ModalBody>
      <ModalFooter>
        {!remarks && (
          <Button
            id="confirm"
            type="submit"
            form="order"
            variant={needsForce ? "danger" : "primary"}
            isDisabled={!isComplete || Boolean(obstacle) || plan.isFetching || change.isPending}
            onClick={ignoreDoubleClick}
          >
            {needsForce ? `${order.label} anyway` : order.label}
          </Button>
        )}
        <Button id="cancel" variant="link" isDisabled={change.isPending} onClick={close}>
          Close
        </Button>
      </ModalFooter>
    </Modal>
  );
}
