// SPDX-License-Identifier: GPL-2.0-or-later
//
// The answers of lvsd that are not in the list of fields, so status.d.ts lacks them. See lvsd/api/dbus/api.md.

export type Plan = {
  notice: string;
  lines: string[];
  refusals: { director: string; text: string }[];

  // Only the plan of a configuration has these.
  changes?: boolean;
  warnings?: string[];
  directors?: { name: string; changes: boolean; notes: string[] }[];
};

// Each command answers with some of these members.
export type Outcome = {
  stored?: boolean;
  notes?: string[];
  directors?: { name: string; arrived?: boolean; result?: string; notes?: string[] }[];
  address?: string;
  token?: string;
};

export type TimelineEvent = {
  time_us: number;
  director: string;
  run: string;
  sequence: number;
  event: string;
  severity: string;
  message: string;
  to: string;
  reason: string;
  details: Record<string, string>;
};

export type Timeline = { events: TimelineEvent[]; notes: string[]; earlier: object | null };

export type Client = {
  client: string;
  service: string;
  open: number;
  connections: number;
  requests: number;
  bytes: number;
  limited: number;
  denied: number;
};

export type Block = { client: string; left_us: number | null; reason: string; user: string; director: string };

export type ClientLists = {
  directors: string[];
  span_us: number;
  complete: boolean;
  heaviest: Client[];
  limited: Client[];
  blocked: Block[];
};
