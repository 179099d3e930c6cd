// SPDX-License-Identifier: GPL-2.0-or-later
//
// The question before a change. It shows lvsd's plan, and makes the change only while that plan is still the same.
import { Alert, Button, Form, Modal, ModalBody, ModalFooter, ModalHeader } from "@patternfly/react-core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useRef, useState } from "react";
import type { SubmitEvent } from "react";
import type { Outcome, Plan } from "./answers";
import { errorText } from "./bus";
import { membersOf } from "./directors";
import { join } from "./format";
import { useLive } from "./live";
import type { Question } from "./OrderButton";
import { DEFAULT_VALUES, OrderField, isMissing } from "./OrderFields";
import type { Field } from "./OrderFields";
import { ORDERS } from "./orders";
import type { Order } from "./orders";
import { queryClient } from "./queries";

function textsOf({ notice, lines, refusals }: Plan) {
  const hasNotice = lines.some((line) => line.includes(notice));
  return {
    details: join("\n", !hasNotice && notice, ...lines) || "Nothing would change.",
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

export function OrderDialog({ action, target, onClose }: Question & { onClose: () => void }) {
  const { cluster } = useLive().overview;
  const order: Order = ORDERS[action];
  const [values, setValues] = useState(DEFAULT_VALUES);
  const [hasPlanChanged, setPlanChanged] = useState(false);
  const [remarks, setRemarks] = useState("");
  const isClosed = useRef(false);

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

  function close() {
    if (isClosed.current) return;
    isClosed.current = true;
    onClose();
  }

  async function carryOut() {
    if (!order.effect) {
      const { data: current } = await plan.refetch({ throwOnError: true });
      const isSame = current?.details === shown?.details && current?.refusal === shown?.refusal;
      setPlanChanged(!isSame);
      if (!isSame || isClosed.current) return;
    }

    const outcome = await order.send<Outcome>(target, values, { force: Boolean(shown?.refusal) });
    queryClient.invalidateQueries();

    const text = remarksOn(outcome);
    setRemarks(text);
    if (!text) close();
  }

  const change = useMutation({ mutationFn: carryOut });

  function submit(event: SubmitEvent) {
    event.preventDefault();
    change.mutate();
  }

  function edit(field: Field, value: string) {
    setValues({ ...values, [field]: value });
    setPlanChanged(false);
    change.reset();
  }

  const question = order.question?.(target) ?? `${order.label}: ${target}?`;
  const details = remarks || (order.effect?.(cluster) ?? shown?.details);
  const error = change.error ?? plan.error;
  const refusal = error ? errorText(error) : shown?.refusal;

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
            variant={shown?.refusal ? "danger" : "primary"}
            isDisabled={!isComplete || plan.isFetching || change.isPending}
          >
            {shown?.refusal ? `${order.label} anyway` : order.label}
          </Button>
        )}
        <Button id="cancel" variant="link" onClick={close}>
          Close
        </Button>
      </ModalFooter>
    </Modal>
  );
}
