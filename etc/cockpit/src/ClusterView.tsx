// SPDX-License-Identifier: GPL-2.0-or-later
//
// The virtual routers with their ranking, the directors, and the members of the cluster.
import { Label } from "@patternfly/react-core";
import { DataTable } from "./DataTable";
import type { Column } from "./DataTable";
import { directorsOf, membersOf } from "./directors";
import type { Director } from "./directors";
import { join, span } from "./format";
import { useLive } from "./live";
import { OrderButton } from "./OrderButton";
import { Remark, Section, Since, StateLabel } from "./parts";
import type { Member, Router, RouterInstance } from "./status";

const ADDRESSES_SHOWN = 3;

// A router has one election for each address family.
type Election = Router & RouterInstance;

function addressesOf({ addresses }: Election): string {
  return join(" ", ...addresses.slice(0, ADDRESSES_SHOWN), addresses.length > ADDRESSES_SHOWN && "…");
}

function rankingOf({ ranking }: Election) {
  return ranking.map(({ director, priority, reason, not_ready_reason }, index) => (
    <div key={director}>
      {index + 1}. {director}{" "}
      <span className="subtle">{join(", ", `priority ${priority}`, reason, not_ready_reason)}</span>
    </div>
  ));
}

function orderOf({ name, state, held, preempt_suspended }: Election) {
  if (held || preempt_suspended) return <OrderButton action="release" target={name} />;
  return state === "master" && <OrderButton action="failover" target={name} />;
}

const ROUTER_COLUMNS: Column<Election>[] = [
  {
    title: "Router",
    cell: (election) => (
      <>
        <strong>{election.name}</strong>
        <Remark>{addressesOf(election)}</Remark>
      </>
    ),
  },
  {
    title: "This director",
    cell: ({ state, since_us, explanation }) => (
      <>
        <StateLabel state={state} /> <Since time={since_us} />
        <Remark>{explanation}</Remark>
      </>
    ),
  },
  { title: "Ranking", cell: rankingOf },
  { cell: orderOf },
];

function DirectorState({ director: { peer, report, isOld } }: { director: Director }) {
  const { overview, now } = useLive();
  if (!peer) return `this director, up for ${span(now - overview.daemon.started_us)}`;

  const isFine = !isOld && peer.ready && peer.same_config && !peer.contested.length;
  const lastAlerts = isOld ? report?.alerts : [];
  return (
    <>
      <Label isCompact color={isFine ? "green" : "red"}>
        {isFine ? "ready" : "needs attention"}
      </Label>{" "}
      {peer.summary}
      <Remark>{peer.last_seen_us > 0 && `seen ${span(now - peer.last_seen_us)} ago`}</Remark>
      {lastAlerts?.map((alert, index) => (
        <Remark key={index}>It last said: {alert.summary}</Remark>
      ))}
    </>
  );
}

function connectionOf({ connected, reason }: Member) {
  if (connected)
    return (
      <Label isCompact color="green">
        connected
      </Label>
    );
  return (
    <>
      <Label isCompact color="red">
        unreachable
      </Label>
      <Remark>{reason}</Remark>
    </>
  );
}

const MEMBER_COLUMNS: Column<Member>[] = [
  { title: "Member", cell: (member) => <strong>{member.name}</strong> },
  { title: "Address", cell: (member) => member.address },
  { title: "State", cell: connectionOf },
  { cell: (member) => <OrderButton action="remove-member" target={member.address} /> },
];

export function ClusterView() {
  const { cluster, routers, daemon } = useLive().overview;
  const elections = routers.flatMap((router) => router.instances.map((instance) => ({ ...router, ...instance })));

  const directorColumns: Column<Director>[] = [
    { title: "Director", cell: (director) => <strong>{director.name}</strong> },
    { title: "Version", cell: ({ peer }) => peer?.version ?? daemon.version },
    { title: "State", cell: (director) => <DirectorState director={director} /> },
  ];

  const memberOrders = (
    <>
      <OrderButton action="invite" />
      <OrderButton action="join" />
      {cluster.replicates && <OrderButton action="rekey" />}
    </>
  );

  return (
    <>
      <Section id="routers" title="Virtual routers">
        <DataTable
          label="Virtual routers"
          columns={ROUTER_COLUMNS}
          items={elections}
          keyOf={({ name, family }) => `${name} ${family}`}
          emptyText="No virtual router is configured."
        />
      </Section>
      <Section id="peers" title="Directors">
        <DataTable
          label="Directors"
          columns={directorColumns}
          items={directorsOf(cluster)}
          keyOf={(director) => director.name}
        />
      </Section>
      <Section id="members" title="Other members" actions={memberOrders}>
        <DataTable
          label="Members"
          columns={MEMBER_COLUMNS}
          items={membersOf(cluster)}
          keyOf={(member) => member.address}
          emptyText="No other director is a member."
        />
      </Section>
    </>
  );
}
