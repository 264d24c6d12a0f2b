/**
 * The additional duties of a node that shares its machine with others. `hutch serve --cores` starts
 * it with `--shared`, and reads its reports from its standard output.
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import { hostOfAddress } from "../../base/machine/this-machine.ts";
import type { LayoutManager } from "../../cluster/membership/layout/layout-manager.ts";
import { shortageText, shortagesOf } from "../../cluster/membership/layout/space-estimate.ts";
import { type Config, SETTINGS } from "../../config.ts";
import { address, type Address, Complaint, formatAddress } from "../../config/setting-kinds.ts";
import type { Node } from "../../node.ts";
import type { Logger } from "../../ports/logger.ts";
import type { LayoutMember } from "../../ring/layout.ts";
import { LEFT_MARK, SHARING_MARK, print } from "../console/terminal.ts";
import type { ClientPort } from "./client-port.ts";
import type { Options } from "../console/option-values.ts";

const LOOK_EVERY_MS = 1000;
/** An estimate asks every node. While a new host name cannot fit, the pause between two doubles up to this. */
const SHORTAGE_PAUSE_MS_MAX = 300_000;
/**
 * A member that is not ready for so long may be all that is left of the cluster, so it serves the
 * data that it has.
 */
const PATIENCE_MS = 10_000;

/** The address that all nodes of the machine serve; `undefined` for a node that has it for itself. */
export function sharedAddress({ shared }: Options): Address | undefined {
  const read = shared === undefined ? undefined : address().read(shared);
  if (read instanceof Complaint) throw new HutchError("bad-config", `--shared: ${read.message}`);
  return read;
}

export class Neighbour {
  readonly #node: Node;
  readonly #config: Config;
  readonly #logger: Logger;

  constructor(node: Node, config: Config, logger: Logger) {
    this.#node = node;
    this.#config = config;
    this.#logger = logger;
    const name = `hutch ${config.nodeId}`;
    node.onGone(() => print(`${name}${LEFT_MARK}`));
  }

  /** Accepts clients on the shared address. Until the node is ready, the other nodes serve them better. */
  async share(server: ClientPort, shared: Address, ready: Promise<void>): Promise<void> {
    await Promise.race([ready, this.#patience()]);
    await server.share(shared);
    print(`hutch ${this.#config.nodeId}${SHARING_MARK}${formatAddress(shared)}`);
  }

  async #patience(): Promise<void> {
    do await Bun.sleep(PATIENCE_MS);
    while (!this.#node.inside.cluster.view.isMember);
  }

  /**
   * A node that was alone on its machine may be in the layout with the default host name. Its
   * neighbours have another name, so it would count as a separate machine. A name that the operator
   * has set is kept.
   */
  async tellHost(): Promise<void> {
    const { cluster } = this.#node.inside;
    const { id } = cluster.local;
    for (let pauseMs = LOOK_EVERY_MS; ; await Bun.sleep(pauseMs)) {
      const own = cluster.layouts.current.newest.members.find((member) => member.id === id);
      const { host } = this.#config;
      // A node that is about to join brings the correct name.
      if (own === undefined || own.zone.host !== SETTINGS.host.default || own.zone.host === host)
        return this.#lookAtNames(cluster.layouts.current.newest.members);
      if (isBusy(cluster.layouts, id)) continue;
      try {
        const changes = [{ kind: "update", node: id, zone: { ...own.zone, host } }] as const;
        const staged = cluster.layouts.current.stage(changes, {
          hlc: cluster.local.tick(),
          node: id,
        });
        const [shortage] = await shortagesOf(cluster.local, staged.next(this.#config.n));
        if (shortage !== undefined) {
          if (pauseMs === LOOK_EVERY_MS)
            this.#logger.warn("host_not_told", { host, reason: shortageText(shortage) });
          pauseMs = Math.min(2 * pauseMs, SHORTAGE_PAUSE_MS_MAX);
          continue;
        }
        pauseMs = LOOK_EVERY_MS;
        if (isBusy(cluster.layouts, id)) continue;
        await cluster.layouts.stage(changes);
        await cluster.layouts.apply(cluster.layouts.current.nextVersion);
        this.#logger.info("host_told", { host });
      } catch (thrown) {
        this.#logger.info("host_not_told", { host, reason: messageOf(thrown) });
      }
    }
  }

  /**
   * Machines with the same name count as one, so replicas may end up together on this one. One of
   * its nodes warns.
   */
  #lookAtNames(members: readonly LayoutMember[]): void {
    const { nodeId, host } = this.#config;
    if (members.find(({ zone }) => zone.host === host)?.name !== nodeId) return;
    for (const machines of commonNames(members))
      this.#logger.warn("machines_share_a_name", {
        machines,
        want: "a --host of its own for each",
      });
  }
}

/** Names of hosts that several machines have, by the addresses of their nodes: "host1: 10.0.0.1, 10.0.0.2". */
export function commonNames(members: readonly LayoutMember[]): string[] {
  const machines = new Map<string, Set<string>>();
  for (const { zone, peerAddress } of members) {
    const place = [zone.dc, zone.rack, zone.host].join(" ");
    const known = machines.get(place) ?? new Set();
    machines.set(place, known.add(hostOfAddress(peerAddress)));
  }
  return [...machines]
    .filter(([, addresses]) => addresses.size > 1)
    .map(([place, addresses]) => `${place.split(" ").at(-1)!}: ${[...addresses].join(", ")}`);
}

/** Another change is under way, or awaits the operator's decision. */
function isBusy(layouts: LayoutManager, own: string): boolean {
  const { staged } = layouts.current;
  return layouts.progress() !== undefined || [...staged.keys()].some((node) => node !== own);
}
