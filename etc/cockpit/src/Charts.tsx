// SPDX-License-Identifier: GPL-2.0-or-later
//
// The charts of the last 15 minutes, for the whole cluster.
import { Gallery, Label, LabelGroup } from "@patternfly/react-core";
import { byteRate, clock, latency, number, percent } from "./format";
import { useMarks } from "./marks";
import { Failure, Remark, Section } from "./parts";
import { MARK_COLORS, Plot } from "./Plot";
import type { Chart, Series } from "./Plot";
import { useTrend } from "./queries";
import type { Server, TrendPoint } from "./status";

const MARKS_NAMED = 8;

function requestRate({ requests, from_us, to_us }: TrendPoint): number {
  return (1e6 * requests) / (to_us - from_us);
}

function errorShare({ requests, errors }: TrendPoint): number | null {
  return requests ? errors / requests : null;
}

function percentile(name: "p50" | "p90" | "p99", color: string): Series {
  return { label: name, color, of: (point) => (point.requests && point[`${name}_us`]) || null };
}

function simpleChart(title: string, label: string, text: Chart["text"], least: number, of: Series["of"]): Chart {
  return { title, text, least, series: [{ label, color: "blue", of }] };
}

const OF_REQUESTS: Chart[] = [
  simpleChart("Requests", "a second", number, 1, requestRate),
  { title: "Errors", text: percent, least: 0.05, series: [{ label: "5xx", color: "red", of: errorShare }] },
  {
    title: "Latency",
    text: latency,
    least: 1e3,
    series: [percentile("p50", "green"), percentile("p90", "blue"), percentile("p99", "red-orange")],
  },
];

const OF_CONNECTIONS: Chart[] = [
  simpleChart("New connections", "a second", number, 1, (point) => point.connection_rate),
  simpleChart("Open connections", "open", number, 1, (point) => point.active_connections),
  simpleChart("Traffic", "both directions", byteRate, 1e3, (point) => point.byte_rate),
];

// An empty `service` means the sum of all services.
type Props = { service: string; servers?: Server[] };

function MarkedPlots({ service, servers = [], trend }: Props & { trend: TrendPoint[] }) {
  const marks = useMarks(trend[0]!.to_us, service, servers);
  const hasRequests = trend.some((point) => point.requests);
  const charts = hasRequests ? [...OF_REQUESTS, ...OF_CONNECTIONS] : OF_CONNECTIONS;

  return (
    <>
      <LabelGroup id="marks" aria-label="Marks" numLabels={MARKS_NAMED}>
        {marks.map(({ time, kind, text }, index) => (
          <Label key={index} isCompact color={MARK_COLORS[kind]}>
            {clock(time)} {kind}: {text}
          </Label>
        ))}
      </LabelGroup>
      <Gallery hasGutter minWidths={{ default: "100%", md: "30%" }}>
        {charts.map((chart) => (
          <Plot key={chart.title} chart={chart} trend={trend} marks={marks} />
        ))}
      </Gallery>
    </>
  );
}

export function Charts(props: Props) {
  const { data: trend = [], error, isSuccess } = useTrend(props.service);
  const hasTraffic = trend.some(
    (point) => point.requests || point.active_connections || point.byte_rate || point.connection_rate,
  );

  return (
    <Section id="traffic" title="The last 15 minutes">
      <Failure error={error} />
      {hasTraffic ? (
        <MarkedPlots {...props} trend={trend} />
      ) : (
        <Remark>{isSuccess && "lvsd has recorded no traffic."}</Remark>
      )}
    </Section>
  );
}
