// SPDX-License-Identifier: GPL-2.0-or-later
//
// A table that is made from a list of columns. On a phone PatternFly turns each row into a card.
import { Table, Tbody, Td, Th, Thead, Tr } from "@patternfly/react-table";
import type { ThProps } from "@patternfly/react-table";
import { useVirtualizer } from "@tanstack/react-virtual";
import { memo, useRef } from "react";
import type { ReactNode } from "react";
import { Remark } from "./parts";

const ESTIMATED_ROW_PX = 58;

// A column without a title has buttons. `width` is a percentage.
export type Column<Item> = { title?: string; width?: ThProps["width"]; cell: (item: Item) => ReactNode };

type TableProps<Item> = {
  label: string;
  columns: Column<Item>[];
  items: Item[];
  keyOf: (item: Item) => string | number;
  emptyText?: string;
};

function Head<Item>({ columns }: { columns: Column<Item>[] }) {
  return (
    <Thead>
      <Tr>
        {columns.map(({ title, width }, index) => (
          <Th key={index} width={width} modifier="nowrap" screenReaderText={title ? undefined : "Actions"}>
            {title}
          </Th>
        ))}
      </Tr>
    </Thead>
  );
}

function Cells<Item>({ columns, item }: { columns: Column<Item>[]; item: Item }): ReactNode {
  return columns.map(({ title, cell }, index) => (
    <Td key={index} dataLabel={title}>
      <div className={title ? "cell" : "buttons"}>{cell(item)}</div>
    </Td>
  ));
}

// Scrolling renders the table for each frame, but only the new rows need their cells rendered.
const UnchangedCells = memo(Cells) as typeof Cells;

export function DataTable<Item>({ label, columns, items, keyOf, emptyText }: TableProps<Item>) {
  if (!items.length) return <Remark>{emptyText}</Remark>;

  return (
    <Table aria-label={label} variant="compact">
      <Head columns={columns} />
      <Tbody>
        {items.map((item) => (
          <Tr key={keyOf(item)}>
            <Cells columns={columns} item={item} />
          </Tr>
        ))}
      </Tbody>
    </Table>
  );
}

// The same for any number of items. Only the rows in view exist, and two empty rows stand in for all others.
export function LongTable<Item>({ label, columns, items, keyOf, emptyText }: TableProps<Item>) {
  const scroller = useRef<HTMLDivElement>(null);
  const virtualizer = useVirtualizer({
    count: items.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => ESTIMATED_ROW_PX,
    overscan: 5,
  });

  if (!items.length) return <Remark>{emptyText}</Remark>;

  const rows = virtualizer.getVirtualItems();
  const heightAbove = rows[0]?.start ?? 0;
  const heightBelow = virtualizer.getTotalSize() - (rows.at(-1)?.end ?? 0);

  return (
    <div ref={scroller} className="long-table" role="region" aria-label={label} tabIndex={0}>
      <Table aria-label={label} aria-rowcount={items.length + 1} variant="compact" isStickyHeader>
        <Head columns={columns} />
        <Tbody>
          <tr aria-hidden style={{ height: heightAbove }} />
          {rows.map(({ index }) => (
            <Tr
              key={keyOf(items[index]!)}
              ref={virtualizer.measureElement}
              data-index={index}
              aria-rowindex={index + 2}
            >
              <UnchangedCells columns={columns} item={items[index]!} />
            </Tr>
          ))}
          <tr aria-hidden style={{ height: heightBelow }} />
        </Tbody>
      </Table>
    </div>
  );
}
