/** Says which nodes the figures of a page lack. */
import { fewNames, uncountedIn } from "../../base/text/uncounted.ts";
import type { NodeSummary } from "../../administration/reports.ts";

export function Uncounted({ nodes }: { readonly nodes: readonly NodeSummary[] }) {
  const names = uncountedIn(nodes);
  if (names.length === 0) return null;
  return (
    <p class="soft">
      The figures are incomplete, because {fewNames(names)} did not respond. The hints held there
      are not counted.
    </p>
  );
}
