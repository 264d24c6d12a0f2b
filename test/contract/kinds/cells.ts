/** All cells of the matrix, and how one is run. */
import { BUCKET_NAMES } from "./buckets.ts";
import { Cell } from "./cell.ts";
import type { Coordinates, OperationName } from "./differences.ts";
import type { Interface } from "./interface.ts";
import { INTERFACES, INTERFACE_NAMES } from "./interfaces.ts";
import { OPERATIONS } from "./operations.ts";
import type { Site } from "./site.ts";
import { CROSSINGS, VALUES, VALUE_NAMES, type ValueKind } from "./values.ts";

function offered(table: Record<string, { readonly needs: keyof Interface }>) {
  return INTERFACE_NAMES.flatMap((via) =>
    Object.entries(table)
      .filter(([, { needs }]) => needs in INTERFACES[via])
      .map(([name]) => ({ via, operation: name as OperationName })),
  );
}

export const CELLS: readonly Coordinates[] = BUCKET_NAMES.flatMap((bucket) => [
  ...offered(OPERATIONS).map((cell) => ({ ...cell, bucket })),
  ...VALUE_NAMES.filter((value) => (VALUES[value] as ValueKind).buckets.includes(bucket)).flatMap(
    (value) => offered(CROSSINGS).map((cell) => ({ ...cell, bucket, value })),
  ),
]);

export function outcomeAt(site: Site, coordinates: Coordinates, via = INTERFACES[coordinates.via]) {
  const { operation, value } = coordinates;
  const cell = new Cell(site.at, via, `k${CELLS.indexOf(coordinates)}`);
  if (value === undefined)
    return cell.outcomeOf(OPERATIONS[operation as keyof typeof OPERATIONS].run);
  return cell.outcomeOf(async () => {
    const before = await cell.arrange((origin) => VALUES[value].write(origin, cell.key));
    return CROSSINGS[operation as keyof typeof CROSSINGS].run(cell, before, VALUES[value]);
  });
}
