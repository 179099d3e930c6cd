// SPDX-License-Identifier: GPL-2.0-or-later
//
// Gives every component the newest overview and lvsd's time.
import { createContext, use } from "react";
import type { Overview } from "./status";

// A value that is older than this many microseconds is shown as old.
export const OLD_US = 5e6;

// `now` is on lvsd's clock, because the browser's clock may differ. Like all of lvsd's times it counts microseconds.
export const LiveContext = createContext<{ overview: Overview; now: number } | null>(null);

export function useLive() {
  const live = use(LiveContext);
  if (!live) throw new Error("useLive() needs a LiveContext");
  return live;
}
