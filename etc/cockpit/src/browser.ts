// SPDX-License-Identifier: GPL-2.0-or-later
//
// Follows the address and the theme of the browser.
import { useSyncExternalStore } from "react";

function subscribeToHash(onChange: () => void) {
  window.addEventListener("hashchange", onChange);
  return () => window.removeEventListener("hashchange", onChange);
}

// A typed address can have a percent sign that encodes nothing.
function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

// Returns the parts of a path such as #/services/shop. Cockpit's shell copies this path into its own address.
export function usePath(): string[] {
  const hash = useSyncExternalStore(subscribeToHash, () => location.hash);
  return hash.split("/").slice(1).map(decode);
}

export function linkToService(name: string): string {
  return `#/services/${encodeURIComponent(name)}`;
}

// Cockpit's shell stores the user's choice: "light", "dark" or "auto".
export function followTheme() {
  const prefersDark = matchMedia("(prefers-color-scheme: dark)");

  function update() {
    const style = localStorage.getItem("shell:style") ?? "auto";
    const isDark = style === "auto" ? prefersDark.matches : style === "dark";
    document.documentElement.classList.toggle("pf-v6-theme-dark", isDark);
  }

  window.addEventListener("storage", update);
  prefersDark.addEventListener("change", update);
  update();
}
