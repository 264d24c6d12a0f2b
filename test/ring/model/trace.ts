/** A node's layout state in one line, for the trace of a run. */
import type { ModelNode } from "./model-node.ts";

/** Each member has its ack, sync and syncAck, and the version that has passed over it. */
export function describeState({ machine, view }: ModelNode): string {
  const { layouts, readLayout, trackers, absences } = view.state;
  const versions = layouts.map(({ version, members, copies }) => {
    const names = members.map(({ name }) => name).sort();
    return `v${version}(${names.join()}${copies ? ` n=${copies.n}` : ""})`;
  });
  const progress = [...trackers.nodes].map((id) => {
    const { ack, sync, syncAck } = trackers.of(id);
    const absence = absences.has(id) ? `!${absences.get(id)!.version}` : "";
    return `${view.planned.get(id)!.name}:${ack}/${sync}/${syncAck}${absence}`;
  });
  const reading = `reads v${readLayout.version} n=${machine.copies.n}`;
  return [machine.member.name, ...versions, reading, ...progress.sort()].join(" ");
}
