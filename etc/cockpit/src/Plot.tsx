// SPDX-License-Identifier: GPL-2.0-or-later
//
// One chart, drawn by uPlot. Its legend has the newest values, or those under the pointer.
import { useEffect, useEffectEvent, useRef } from "react";
import uPlot from "uplot";
import { clock } from "./format";
import { useLive } from "./live";
import type { Mark } from "./marks";
import type { TrendPoint } from "./status";

const HEIGHT_PX = 130;
const AXIS_FONT = "12px 'Red Hat Text', sans-serif";

// `color` is a hue of PatternFly's palette. `of` returns null if a point has nothing to measure.
export type Series = { label: string; color: string; of: (point: TrendPoint) => number | null };

// The axis reaches at least `least`, so that noise does not look like a peak.
export type Chart = { title: string; text: (value: number) => string; least: number; series: Series[] };

export const MARK_COLORS = { failover: "orange", apply: "teal", drain: "purple" } as const;

// A canvas knows no variables of CSS. uPlot calls this function for each drawing, so the colors follow the theme.
function token(name: string): () => string {
  return () => getComputedStyle(document.documentElement).getPropertyValue(`--pf-t--${name}`);
}

// This shade is visible in both themes.
function lineColor(color: string): () => string {
  return token(`color--${color}--40`);
}

function drawMarks(plot: uPlot, marks: Mark[]) {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.lineWidth = 2 * devicePixelRatio;
  ctx.setLineDash([ctx.lineWidth, ctx.lineWidth]);

  for (const { time, kind } of marks) {
    const x = plot.valToPos(time / 1e6, "x", true);
    ctx.strokeStyle = lineColor(MARK_COLORS[kind])();
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
  }
  ctx.restore();
}

function optionsOf({ text, least, series }: Chart, width: number, onDraw: (plot: uPlot) => void): uPlot.Options {
  function legendText(plot: uPlot, value: number | null, seriesIndex: number, pointIndex: number | null): string {
    const shown = pointIndex === null ? plot.data[seriesIndex]?.at(-1) : value;
    return typeof shown === "number" ? text(shown) : "-";
  }

  const axis = { font: AXIS_FONT, stroke: token("global--text--color--subtle"), ticks: { show: false } };
  const grid = { stroke: token("global--border--color--subtle"), width: 1 };

  return {
    width,
    height: HEIGHT_PX,
    cursor: { y: false, drag: { x: false } },
    scales: { y: { range: (_plot, _lowest, highest) => [0, 1.1 * Math.max(least, highest)] } },
    axes: [
      {
        ...axis,
        grid: { show: false },
        size: 24,
        space: 80,
        values: (_, ticks) => ticks.map((tick) => clock(tick * 1e6)),
      },
      { ...axis, grid, size: 60, values: (_, ticks) => ticks.map(text) },
    ],
    series: [
      {},
      ...series.map(({ label, color }) => ({
        label,
        stroke: lineColor(color),
        width: 2,
        points: { show: true, size: 3 }, // a point between two gaps has no line
        value: legendText,
      })),
    ],
    hooks: { draw: [onDraw] },
  };
}

export function Plot({ chart, trend, marks }: { chart: Chart; trend: TrendPoint[]; marks: Mark[] }) {
  const { now } = useLive();
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const onDraw = useEffectEvent((drawn: uPlot) => drawMarks(drawn, marks));

  useEffect(() => {
    const element = container.current!;
    const made = new uPlot(optionsOf(chart, element.clientWidth, onDraw), [[]], element);
    plot.current = made;

    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: HEIGHT_PX }));
    observer.observe(element);

    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [chart]);

  // This runs after each render, which is once a second. So the canvas also shows new marks and a new theme.
  useEffect(() => {
    const times = trend.map((point) => point.to_us / 1e6);
    const values = chart.series.map((series) => trend.map(series.of));
    plot.current?.setData([times, ...values]);

    // A mark can be newer than the last point, so the axis goes on until now.
    plot.current?.setScale("x", { min: times[0]!, max: now / 1e6 });
  });

  return (
    <figure>
      <figcaption>{chart.title}</figcaption>
      <div ref={container} />
    </figure>
  );
}
