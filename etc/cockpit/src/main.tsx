// SPDX-License-Identifier: GPL-2.0-or-later
//
// Starts the page of lvsd. In Cockpit it uses the system bus; lvsd-metrics serves it read-only.
import "@patternfly/react-core/dist/styles/base.css";
import "uplot/dist/uPlot.min.css";
import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { App } from "./App";
import { followTheme } from "./browser";
import { hasBus } from "./bus";
import { followCockpit, queryClient } from "./queries";
import "./page.css";

followTheme();
if (hasBus) followCockpit();

createRoot(document.getElementById("page")!).render(
  <QueryClientProvider client={queryClient}>
    <App />
  </QueryClientProvider>,
);
