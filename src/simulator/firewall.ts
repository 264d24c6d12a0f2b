/** A firewall in front of one machine, which drops some of its traffic with some other machines. */
import type { Heal, SimNetwork } from "../simulated-world/network.ts";
import type { FirewallRule } from "./plan.ts";

export function raiseFirewall(
  network: SimNetwork,
  machine: string,
  peers: readonly string[],
  drops: readonly FirewallRule[],
): Heal {
  const heals = peers.flatMap((peer) =>
    drops.map((rule) => {
      const traffic = rule.startsWith("calls") ? "calls" : "datagrams";
      return rule.endsWith("in")
        ? network.filter(peer, machine, traffic)
        : network.filter(machine, peer, traffic);
    }),
  );
  return () => {
    for (const heal of heals) heal();
  };
}
