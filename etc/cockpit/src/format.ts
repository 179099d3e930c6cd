// SPDX-License-Identifier: GPL-2.0-or-later
//
// Turns numbers into texts. All times and spans are microseconds.

type Unit = [size: number, name: string];

// prettier-ignore
const TIME_UNITS: Unit[] = [[86400, "d"], [3600, "h"], [60, "min"]];
// prettier-ignore
const BYTE_UNITS: Unit[] = [[1e9, "GB"], [1e6, "MB"], [1e3, "kB"]];

const SMALL_NUMBER = new Intl.NumberFormat("en", { maximumSignificantDigits: 2 });
const WHOLE_NUMBER = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });

export function number(value: number): string {
  return value < 10 ? SMALL_NUMBER.format(value) : WHOLE_NUMBER.format(value);
}

export function counted(count: number, noun: string): string {
  return count === 1 ? `1 ${noun}` : `${number(count)} ${noun}s`;
}

// It rounds up, because one error in a thousand is not 0 %.
export function percent(share: number): string {
  const exact = Number((100 * share).toFixed(6));
  return `${Math.ceil(exact)} %`;
}

export function bytes(count: number): string {
  const [size, unit] = BYTE_UNITS.find(([size]) => count >= size) ?? [1, "B"];
  return `${number(count / size)} ${unit}`;
}

export function byteRate(count: number): string {
  return `${bytes(count)}/s`;
}

export function latency(time: number): string {
  return time < 1e6 ? `${number(time / 1e3)} ms` : `${number(time / 1e6)} s`;
}

export function span(time: number): string {
  const seconds = Math.max(0, time / 1e6);
  const [size, unit] = TIME_UNITS.find(([size]) => seconds >= 2 * size) ?? [1, "s"];
  return `${Math.floor(seconds / size)} ${unit}`;
}

// Returns the time in the zone of the browser, with the day unless that is today.
export function clock(time: number, now = time): string {
  const date = new Date(time / 1e3);
  const timeOfDay = date.toLocaleTimeString("en-GB");

  const isToday = date.toDateString() === new Date(now / 1e3).toDateString();
  return isToday ? timeOfDay : `${date.toLocaleDateString("en", { month: "short", day: "numeric" })} ${timeOfDay}`;
}

// Joins the parts that are texts and not empty.
export function join(separator: string, ...parts: unknown[]): string {
  return parts.filter((part) => typeof part === "string" && part).join(separator);
}

// Returns "a", "a and b" or "a, b and c".
export function list(names: string[]): string {
  return new Intl.ListFormat("en-GB").format(names);
}
