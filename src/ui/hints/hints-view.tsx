/** The hints that nodes hold for replicas that could not take a write (hinted handoff). */
import { formatBytes, formatSpanMs } from "../../base/text/rounded.ts";
import { uncountedIn } from "../../base/text/uncounted.ts";
import type { HeldForNode } from "../../administration/reports.ts";
import { useLive } from "../live/live.ts";
import { Waiting } from "../overview/overview-view.tsx";
import { formatCount } from "../parts/format.ts";
import { NodeState } from "../parts/node-state.tsx";
import { type Column, Table, column, numbers } from "../parts/table.tsx";
import { Uncounted } from "../parts/uncounted.tsx";

export function HintsView() {
  const { sample } = useLive();
  if (sample === undefined) return <Waiting />;
  const { hints, nodes, atMs } = sample;
  const stateOf = (id: string) => nodes.find((node) => node.id === id)?.state ?? "left";
  const columns: readonly Column<HeldForNode>[] = [
    column("Replica", ({ node }) => node),
    column("State", ({ node }) => <NodeState state={stateOf(node)} />),
    numbers("Hints", ({ count }) => formatCount(count)),
    numbers("Size", ({ bytes }) => formatBytes(bytes)),
    numbers("Age of the oldest", ({ oldestMs }) => formatSpanMs(atMs - oldestMs)),
  ];
  return (
    <>
      <div class="page-head">
        <h1>Hints</h1>
        <p>
          When a replica misses a write, another node keeps it as a hint and delivers it when the
          replica is back. Until then the write has one replica fewer.
        </p>
      </div>
      <section class="card">
        {hints.length === 0 ? (
          <p class="empty">
            {uncountedIn(nodes).length === 0
              ? "There are no pending hints."
              : "The nodes that responded hold no hints."}
          </p>
        ) : (
          <Table label="Hints" columns={columns} rows={hints} keyOf={({ node }) => node} hasCards />
        )}
        <Uncounted nodes={nodes} />
      </section>
    </>
  );
}
