// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads from the listener of lvsd's metrics (lvsd/api/metrics/http.hpp). The functions are those of bus.js.

async function get(path, query) {
    const response = await fetch(`${path}?${new URLSearchParams(query)}`, {signal: AbortSignal.timeout(10000)});
    if (!response.ok) throw new Error(`status ${response.status}`);
    return response.json();
}

export const overview = (filter, order, first) => get("overview.json", {filter, order, first});
export const service = name => get("service.json", {name});
export const trend = name => get("trend.json", {name});
