/** The hints that nodes hold for replicas that could not take a write (hinted handoff). */
import type { HeldForNode } from "../../quorum/administration.ts";
import { useLive } from "../live/live.ts";
import { Waiting } from "../overview/overview-view.tsx";
import { formatAge, formatBytes, formatCount } from "../parts/format.ts";
import { NodeState } from "../parts/node-state.tsx";
import { type Column, Table, column, numbers } from "../parts/table.tsx";

export function HintsView() {
  const { sample } = useLive();
  if (sample === undefined) return <Waiting />;
  const { hints, nodes, atMs } = sample;
  const stateOf = (id: string) => nodes.find((node) => node.id === id)?.state ?? "left";
  const columns: readonly Column<HeldForNode>[] = [
    column("For", ({ node }) => node),
    column("It is", ({ node }) => <NodeState state={stateOf(node)} />),
    numbers("Writes held", ({ count }) => formatCount(count)),
    numbers("Bytes", ({ bytes }) => formatBytes(bytes)),
    numbers("The oldest waits for", ({ oldestMs }) => formatAge(atMs - oldestMs)),
  ];
  return (
    <>
      <div class="page-head">
        <h1>Hints</h1>
        <p>
          A write that an owner could not take is kept by another node and delivered when the owner
          is back. Until then it is one copy less.
        </p>
      </div>
      <section class="card">
        {hints.length === 0 ? (
          <p class="empty">None: every owner has what was written for it.</p>
        ) : (
          <Table label="Hints" columns={columns} rows={hints} keyOf={({ node }) => node} />
        )}
      </section>
    </>
  );
}
