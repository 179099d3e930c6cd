// SPDX-License-Identifier: GPL-2.0-or-later
//
// The button of an order. It only opens the question.
import { Button } from "@patternfly/react-core";
import type { ButtonProps } from "@patternfly/react-core";
import { createContext, use } from "react";
import { hasBus } from "./bus";
import { ORDERS } from "./orders";
import type { Action } from "./orders";

export type Question = { action: Action; target: string };

// The dialog belongs to the page and not to the button, because a row can vanish while its question is open.
export const AskContext = createContext<(question: Question) => void>(() => {});

type Props = { action: Action; target?: string; variant?: ButtonProps["variant"]; children?: string };

export function OrderButton({ action, target = "", variant = "secondary", children = ORDERS[action].label }: Props) {
  const ask = use(AskContext);
  if (!hasBus) return null;

  return (
    <Button
      variant={variant}
      size="sm"
      data-action={action}
      data-target={target}
      onClick={() => ask({ action, target })}
    >
      {children}
    </Button>
  );
}
