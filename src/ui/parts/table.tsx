/** A table that scrolls if the page is too narrow for it. */
import type { ComponentChildren, HTMLAttributes } from "preact";

/** A column of a table. The first column identifies the row. */
export interface Column<Row> {
  readonly name: string;
  readonly cell: (row: Row) => ComponentChildren;
  readonly hint: string | undefined;
  readonly class: string | undefined;
}

export function column<Row>(name: string, cell: Column<Row>["cell"]): Column<Row> {
  return { name, cell, hint: undefined, class: undefined };
}

/** A right-aligned column of numbers. */
export function numbers<Row>(name: string, cell: Column<Row>["cell"], hint?: string): Column<Row> {
  return { name, cell, hint, class: "number" };
}

export interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** Identifies a row when it has moved. */
  readonly keyOf: (row: Row) => string | number;
  readonly attributesOf?: (row: Row) => HTMLAttributes<HTMLTableRowElement>;
  /** On a phone each row is a card. */
  readonly hasCards?: boolean;
}

export function Table<Row>(props: TableProps<Row>) {
  const { label, columns, rows, keyOf, attributesOf, hasCards = false } = props;
  const [first, ...others] = columns;
  return (
    <div class="table-scroll" tabIndex={0} role="group" aria-label={label}>
      <table class={hasCards ? "table table-cards" : "table"}>
        <thead>
          <tr>
            {columns.map(({ name, hint, class: kind }) => (
              <th key={name} scope="col" class={kind} title={hint}>
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)} {...attributesOf?.(row)}>
              <th scope="row">{first?.cell(row)}</th>
              {others.map(({ name, cell, class: kind }) => (
                <td key={name} class={kind} data-label={name}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
