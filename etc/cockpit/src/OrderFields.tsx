// SPDX-License-Identifier: GPL-2.0-or-later
//
// The fields that the question of an order can have.
import { FormGroup, TextInput } from "@patternfly/react-core";
import type { TextInputProps } from "@patternfly/react-core";
import { Choice } from "./parts";

// A field has either `choices` or the attributes of a text input.
type FieldSpec = { label: string; choices?: Record<string, string>; input?: Omit<TextInputProps, "ref"> };

const FIELDS = {
  scope: {
    label: "On",
    choices: {
      cluster: "all directors",
      partial: "the directors that can be reached; the others catch up",
      local: "this director only",
    },
  },
  within: {
    label: "Go back unless it is confirmed",
    choices: { 0: "never", 120: "within 2 minutes", 600: "within 10 minutes" },
  },
  seconds: {
    label: "Ends",
    choices: {
      0: "when somebody ends it",
      900: "in 15 minutes",
      3600: "in an hour",
      28800: "in 8 hours",
      86400: "in a day",
    },
  },
  weight: { label: "Weight", input: { type: "number", min: 0, max: 65535, isRequired: true } },
  reason: { label: "Reason", input: { maxLength: 200 } },
  address: { label: "Address", input: { isRequired: true } },
  client: { label: "Address or network", input: { isRequired: true } },
  route: { label: "Route, if they have different servers", input: { placeholder: "example.org/api/" } },
  token: { label: "Token", input: { autoComplete: "off", isRequired: true } },
} satisfies Record<string, FieldSpec>;

export type Field = keyof typeof FIELDS;
export type Values = Record<Field, string>;

export const DEFAULT_VALUES: Values = {
  scope: "cluster",
  within: "0",
  seconds: "0",
  weight: "",
  reason: "",
  address: "",
  client: "",
  route: "",
  token: "",
};

export function isMissing(field: Field, values: Values): boolean {
  const { input }: FieldSpec = FIELDS[field];
  return Boolean(input?.isRequired) && !values[field];
}

type Props = { field: Field; value: string; isDisabled: boolean; onChange: (value: string) => void };

export function OrderField({ field, value, isDisabled, onChange }: Props) {
  const { label, choices, input }: FieldSpec = FIELDS[field];
  const id = `field-${field}`;
  const common = { id, name: field, value, isDisabled, onChange: (_: unknown, text: string) => onChange(text) };

  return (
    <FormGroup label={label} fieldId={id} isRequired={input?.isRequired}>
      {choices ? <Choice choices={choices} {...common} /> : <TextInput {...input} {...common} />}
    </FormGroup>
  );
}
